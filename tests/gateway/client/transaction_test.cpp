// Atomic batches over several shards, and transact(), among scripted nodes: what is sent where, and again.
// tests/conformance has the cases that need real nodes.
#include <gtest/gtest.h>

#include "gateway/client/client.hpp"
#include "tests/gateway/client/fake_node.hpp"

namespace dkv::test {
namespace {

using namespace std::chrono_literals;

/// Two shards. Operations succeed, unless the test has queued other codes for the next requests.
class ClientTransaction : public ::testing::Test {
 protected:
  struct Sent {
    char node = 0;
    std::string operations;  // their names
    OnceId once;
    bool answers_early = false;
    bool operator==(const Sent&) const = default;
  };

  ClientTransaction() {
    set_topology(topology_of({&a_, &b_}));
    a_.set_script([this](const rpc::Request& request) { return answer('a', request); });
    b_.set_script([this](const rpc::Request& request) { return answer('b', request); });
  }
  ~ClientTransaction() override {
    a_.stop();
    b_.stop();
  }

  void set_topology(const Topology& topology) {
    a_.set_topology(topology);
    b_.set_topology(topology);
  }
  void queue(std::deque<std::vector<Errc>> codes) {
    const std::lock_guard lock(mutex_);
    queued_ = std::move(codes);
  }
  std::vector<Sent> sent() {
    const std::lock_guard lock(mutex_);
    return std::exchange(sent_, {});
  }

  /// Reads a key of the first shard, and writes one of the second.
  Result<int> copy(const CallOptions& options = {}) {
    const auto function = [&](dkv::Transaction& txn) -> Result<int> {
      ++runs_;
      const auto value = txn.get(key_a_);
      if (!value) return value.error();
      txn.put(key_b_, value->value());
      return runs_;
    };
    return client_.transact(function, options);
  }

  FakeNode a_;
  FakeNode b_;
  const std::string key_a_ = key_of_shard(0, 2);
  const std::string key_b_ = key_of_shard(1, 2);
  const Operation check_a_{OpCode::check, key_a_, {}, false, {Condition::Kind::exists}};
  const Operation put_a_{OpCode::put, key_a_, "v"};
  const Operation put_b_{OpCode::put, key_b_, "v"};
  Client client_{{.seeds = {a_.endpoint()}, .deadline = 20s}};
  int runs_ = 0;

 private:
  std::vector<std::string> answer(char node, const rpc::Request& request) {
    const std::lock_guard lock(mutex_);
    std::string names;
    std::vector<OperationResult> results(request.operations.size());
    for (std::size_t i = 0; i < results.size(); ++i) {
      names.append(i == 0 ? "" : " ").append(kind_of(request.operations[i].code).name);
      if (!queued_.empty()) results[i].code = queued_.front().at(i % queued_.front().size());
      results[i].version = {Epoch{1}, Seq{1}};
    }
    if (!queued_.empty()) queued_.pop_front();
    sent_.push_back({node, names, {request.client_id, request.number}, request.answers_early});
    const Position written{Epoch{1}, Seq{7}};
    const Session both{1, {{ShardId{1}, written}, {ShardId{2}, written}}};
    return {rpc::encode(rpc::Reply{request.request_id, std::move(results),
                                   request.session ? std::make_shared<Session>(both) : nullptr})};
  }

  std::mutex mutex_;
  std::deque<std::vector<Errc>> queued_;
  std::vector<Sent> sent_;
};

TEST_F(ClientTransaction, ABatchGoesWholeToItsFirstWriteOrElseToItsFirstKey) {
  client_.execute_atomically(std::vector{check_a_, put_b_, put_a_});
  client_.execute_atomically(std::vector<Operation>{check_a_, {OpCode::get, key_b_, {}}});
  EXPECT_EQ(sent(), (std::vector<Sent>{{'b', "check put put", {}}, {'a', "check get", {}}}));
}

TEST_F(ClientTransaction, ACheckBesideAWriteNeedsAnAtomicBatch) {
  for (const OnceId once : {OnceId{}, OnceId::of("order-17")}) {
    CallOptions options;
    options.once = once;
    const auto results = client_.execute(std::vector{check_a_, put_b_}, options);
    ASSERT_EQ(results.size(), 2U);
    for (const OperationResult& result : results) EXPECT_EQ(result.code, Errc::bad_request);
  }
  client_.execute(std::vector<Operation>{check_a_, {OpCode::get, key_a_, {}}});
  EXPECT_EQ(sent(), (std::vector<Sent>{{'a', "check get", {}}}));
}

TEST_F(ClientTransaction, AVolatileShardIsTheHomeOnlyOfVolatileWrites) {
  Topology topology = topology_of({&a_, &b_});
  topology.shards[0].store = StoreKind::memory;
  set_topology(topology);
  client_.execute_atomically(std::vector{put_a_, put_b_});
  client_.execute_atomically(std::vector<Operation>{{OpCode::get, key_b_, {}}, put_a_});
  EXPECT_EQ(sent(), (std::vector<Sent>{{'b', "put put", {}}, {'a', "get put", {}}}));
}

TEST_F(ClientTransaction, OnlyTheHomeGetsTheReleases) {
  for (int i = 0; i < 2; ++i) {
    ASSERT_TRUE(client_.transact([&](dkv::Transaction& txn) -> Result<void> {
      txn.put(key_b_, "v");
      for (int more = 0; more < 511; ++more) txn.put(key_a_, "v");
      return {};
    }));
  }
  EXPECT_TRUE(client_.get(key_b_));  // follows the releases on its connection
  EXPECT_EQ(b_.releases().size(), 2U);
  EXPECT_TRUE(a_.releases().empty());
}

TEST_F(ClientTransaction, AnUnknownCommitIsResentAndTheFunctionDoesNotRunAgain) {
  queue({{Errc::ok}, {Errc::unknown_outcome}, {Errc::unavailable}});
  EXPECT_EQ(*copy(), 1);
  const auto requests = sent();
  ASSERT_EQ(requests.size(), 4U);
  const Sent commit{'b', "check put", requests[1].once, true};
  EXPECT_TRUE(commit.once);
  EXPECT_EQ(requests, (std::vector<Sent>{{'a', "get", {}}, commit, commit, commit}));
}

TEST_F(ClientTransaction, ACommitThatBeginsWithACheckStaysUnknownAfterALaterRefusal) {
  queue({{Errc::ok}, {Errc::unknown_outcome}, {Errc::disk_full}});
  EXPECT_EQ(copy().error().code, Errc::unknown_outcome);
  EXPECT_EQ(runs_, 1);
}

TEST_F(ClientTransaction, ARerunCommitsUnderANewNumber) {
  queue({{Errc::ok}, {Errc::condition_failed, Errc::aborted}});
  EXPECT_EQ(*copy(), 2);
  const auto requests = sent();
  ASSERT_EQ(requests.size(), 4U);
  EXPECT_NE(requests[1].once, requests[3].once);
}

TEST_F(ClientTransaction, AFailedWriteIsTheCallersErrorOnlyIfTheReadsStillHold) {
  const std::vector<Errc> write_fails{Errc::aborted, Errc::condition_failed};
  queue({{Errc::ok}, write_fails, {Errc::condition_failed}, {Errc::ok}, write_fails, {Errc::ok}});
  EXPECT_EQ(copy().error().code, Errc::condition_failed);
  EXPECT_EQ(runs_, 2);
  EXPECT_EQ(sent().back().operations, "check");
}

TEST_F(ClientTransaction, ASessionCoversAllPartsAndIsNotAnsweredEarly) {
  CallOptions options;
  options.session = std::make_shared<Session>();
  ASSERT_TRUE(copy(options));
  EXPECT_FALSE(sent().back().answers_early);
  EXPECT_EQ(to_string(*options.session), "1;1:1-7,2:1-7");
}

TEST_F(ClientTransaction, RefusesAnIdempotencyKeyAndAnAddedGet) {
  CallOptions options;
  options.once = OnceId::of("order-17");
  EXPECT_EQ(copy(options).error().code, Errc::bad_request);
  const auto done = client_.transact([&](dkv::Transaction& txn) -> Result<void> {
    txn.add(put_a_);
    txn.add({OpCode::get, key_a_, {}});
    return {};
  });
  EXPECT_EQ(done.error().code, Errc::bad_request);
  EXPECT_TRUE(sent().empty());
}

TEST_F(ClientTransaction, SubmitCopiesTheValueOfACondition) {
  a_.set_script([](const rpc::Request& request) {
    const bool holds = request.operations.front().condition.value == "open";
    return std::vector{refuse_all(request, holds ? Errc::ok : Errc::condition_failed)};
  });
  std::string expected = "open";
  const Operation check{OpCode::check, key_a_, {}, false, {Condition::Kind::value, {}, expected}};
  const Ticket ticket = client_.submit({&check, 1});
  expected.assign("gone");
  EXPECT_EQ(client_.wait(ticket)->results.front().code, Errc::ok);
}

}  // namespace
}  // namespace dkv::test
