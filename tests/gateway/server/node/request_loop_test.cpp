#include "gateway/server/coordinator/request_loop.hpp"

#include <condition_variable>
#include <gtest/gtest.h>
#include <latch>
#include <map>

#include "messages/forwarding.hpp"
#include "tests/gateway/client/fake_node.hpp"
#include "topology/codec.hpp"
#include "topology/members.hpp"

namespace dkv {
namespace {

using namespace std::chrono_literals;
using test::FakeNode;

/// Two shards. The first is on the loop's own node, whose router finds a value for every key.
class RequestLoopTest : public ::testing::Test {
 protected:
  RequestLoopTest() {
    other_.set_topology(topology_);
    options_.client.seeds = {own_.endpoint()};
    options_.router.endpoint = own_.endpoint();
    options_.router.submit = [this](CallPtr call) {
      call->answer(route(call->request));
      return_call(std::move(call));
    };
  }

  rpc::Reply route(const rpc::Request& request) const {
    if (request.type == rpc::Type::topology)
      return {request.request_id, rpc::TopologyReply{topology_.version, encode(topology_)}};
    OperationResult found;
    found.value = "local";
    return {request.request_id, std::vector(request.operations.size(), found)};
  }

  void silence_other_node() {
    other_.set_script([](const rpc::Request&) { return std::vector<std::string>(); });
  }

  void submit(std::uint64_t id, std::vector<Operation> operations, std::chrono::milliseconds timeout = 10min,
              std::function<bool(std::size_t)> reserve_value = nullptr) {
    if (!loop_) loop_.emplace(options_);
    rpc::Request request;
    request.request_id = id;
    request.operations = std::move(operations);
    submit(std::move(request), timeout, std::move(reserve_value));
  }

  void submit(rpc::Request request, std::chrono::milliseconds timeout = 10min,
              std::function<bool(std::size_t)> reserve_value = nullptr) {
    const auto keep_reply = [this](CallPtr call) {
      const std::lock_guard lock(mutex_);
      replies_.emplace(call->reply.request_id, std::move(call->reply));
      came_.notify_all();
    };
    std::vector<ClusterRequest> requests;
    requests.push_back({make_call(std::move(request), keep_reply), std::chrono::steady_clock::now() + timeout,
                        std::move(reserve_value)});
    requests.back().fixed_order = fixed_order_;
    requests.back().call->origin.sender = sender_;
    requests.back().call->origin.abandoned = abandoned_;
    loop_->submit(std::move(requests));
  }

  std::vector<OperationResult> results(std::uint64_t id) {
    std::unique_lock lock(mutex_);
    EXPECT_TRUE(came_.wait_for(lock, 60s, [&] { return replies_.contains(id); }));
    return results_of(replies_[id].body, 1);
  }

  bool has_ended(std::uint64_t id) {
    const std::lock_guard lock(mutex_);
    return replies_.contains(id);
  }

  const std::string local_key_ = test::key_of_shard(0, 2);
  const std::string remote_key_ = test::key_of_shard(1, 2);
  const Operation local_get_{OpCode::get, local_key_, ""};
  const Operation remote_get_{OpCode::get, remote_key_, ""};
  const Operation remote_put_{OpCode::put, remote_key_, "v"};
  std::uint64_t sender_ = 0;
  bool fixed_order_ = true;
  std::shared_ptr<std::atomic<bool>> abandoned_;
  std::mutex mutex_;
  std::condition_variable came_;
  std::map<std::uint64_t, rpc::Reply> replies_;
  FakeNode own_;
  FakeNode other_;
  Topology topology_ = test::topology_of({&own_, &other_});
  RequestLoop::Options options_;
  std::optional<RequestLoop> loop_;
};

TEST_F(RequestLoopTest, SendsLocalKeysToTheRouterAndOthersToTheirOwner) {
  submit(1, {local_get_, remote_put_});
  const auto batch = results(1);
  EXPECT_EQ(batch.at(0).value, "local");
  EXPECT_EQ(batch.at(1).code, Errc::ok);
  EXPECT_EQ(own_.requests(), 0);
  EXPECT_EQ(other_.requests(), 1);
}

TEST_F(RequestLoopTest, SendsNoWriteToAPrimaryThatTheNodeKnowsToBeReplaced) {
  submit(1, {remote_put_});
  ASSERT_EQ(results(1).at(0).code, Errc::ok);
  silence_other_node();
  Topology later = topology_;
  ++later.version;
  later.shards[1].replicas = {later.shards[1].primary};
  later.shards[1].primary = later.shards[0].primary;
  loop_->learn(later, later.shards[0].primary);
  rpc::Request request;
  request.request_id = 2;
  request.session = std::make_shared<Session>();  // or it would bypass the client
  request.operations = {remote_put_};
  submit(request);
  EXPECT_EQ(results(2).at(0).code, Errc::ok);
  EXPECT_EQ(other_.requests(), 1);
}

TEST_F(RequestLoopTest, EndsEachRequestAtItsOwnDeadline) {
  silence_other_node();
  submit(1, {remote_put_});
  while (other_.requests() == 0) std::this_thread::sleep_for(1ms);
  submit(2, {remote_get_}, 20ms);
  EXPECT_EQ(results(2).at(0).code, Errc::unavailable);
  EXPECT_FALSE(has_ended(1));
  loop_->stop();
  EXPECT_EQ(results(1).at(0).code, Errc::unknown_outcome);
}

TEST_F(RequestLoopTest, AWriteThatNeverLeftEndsAsUnavailable) {
  other_.stop();
  submit(1, {remote_put_}, 50ms);
  EXPECT_EQ(results(1).at(0).code, Errc::unavailable);
}

TEST_F(RequestLoopTest, EndsAReadAtOnceIfItsValuesGetNoMemory) {
  silence_other_node();
  submit(1, {local_get_, remote_get_}, 10min, [](std::size_t) { return false; });
  EXPECT_EQ(results(1).at(0).code, Errc::overloaded);
}

TEST_F(RequestLoopTest, RefusesRequestsBeyondItsMemoryAndAfterItsEnd) {
  silence_other_node();
  options_.budget->set_limit(1);
  submit(1, {remote_get_});
  submit(2, {local_get_});
  EXPECT_EQ(results(2).at(0).code, Errc::overloaded);
  loop_->stop();
  submit(3, {local_get_});
  EXPECT_EQ(results(3).at(0).code, Errc::overloaded);
}

TEST_F(RequestLoopTest, ServesOthersWhileOneSendersWritesToADeadShardFillItsMemory) {
  silence_other_node();
  sender_ = 1;
  for (std::uint64_t id = 1; id <= 3; ++id) submit(id, {remote_put_});
  options_.budget->set_limit(options_.budget->used());
  submit(4, {local_get_});
  EXPECT_EQ(results(4).at(0).code, Errc::overloaded);
  sender_ = 2;
  submit(5, {local_get_});
  EXPECT_EQ(results(5).at(0).code, Errc::ok);
  EXPECT_FALSE(has_ended(3));
  loop_->stop();
  EXPECT_EQ(options_.budget->used(), 0U);
}

TEST_F(RequestLoopTest, EndsTheLargestHoldersNewestWaitForAnotherSender) {
  silence_other_node();
  loop_.emplace(options_);
  rpc::Request request;
  request.operations = {remote_get_};
  request.wait = std::make_shared<rpc::Wait>(rpc::Wait{.wait_ms = 600'000});
  sender_ = 1;
  for (request.request_id = 1; request.request_id <= 3; ++request.request_id) submit(request);
  options_.wait_budget->set_limit(options_.wait_budget->used());
  sender_ = 2;
  submit(request);
  EXPECT_EQ(results(3).at(0).code, Errc::unavailable);
  EXPECT_FALSE(has_ended(1) || has_ended(2) || has_ended(4));
}

TEST_F(RequestLoopTest, AsksForOrderOnlyAmongThePartsOfOneBatch) {
  std::vector<bool> needs_order;
  other_.set_script([&](const rpc::Request& request) {
    const std::lock_guard lock(mutex_);
    needs_order.push_back(!rpc::needs_no_order(request.request_id));
    return std::vector{
        rpc::encode(rpc::Reply{request.request_id, std::vector<OperationResult>(request.operations.size())})};
  });
  options_.client.is_among_nodes = true;
  for (NodeInfo& node : topology_.nodes)
    node.peer = "127.0.0.1:" + std::to_string(node.id.value);  // for its host
  for (const std::size_t count : {std::size_t{1}, kMaxOperations + 1, std::size_t{2}}) {
    submit(count, std::vector(count, remote_put_));
    EXPECT_EQ(results(count).back().code, Errc::ok);
  }
  EXPECT_EQ(needs_order, (std::vector{false, true, true, false}));
}

TEST_F(RequestLoopTest, StopsRetryingAnAbandonedRequest) {
  other_.set_script([](const rpc::Request& request) {
    return std::vector{rpc::encode(rpc::Reply{request.request_id, Error{Errc::overloaded, "later"}})};
  });
  abandoned_ = std::make_shared<std::atomic<bool>>(false);
  submit(1, {remote_get_});
  while (other_.requests() < 2) std::this_thread::sleep_for(1ms);
  *abandoned_ = true;
  EXPECT_NE(results(1).at(0).code, Errc::ok);
}

TEST_F(RequestLoopTest, DoesNotStartAnAbandonedWrite) {
  submit(1, {remote_put_});
  ASSERT_EQ(results(1).at(0).code, Errc::ok);
  abandoned_ = std::make_shared<std::atomic<bool>>(true);
  submit(2, {remote_put_});
  EXPECT_EQ(results(2).at(0).code, Errc::overloaded);
  EXPECT_EQ(other_.requests(), 1);
}

TEST_F(RequestLoopTest, DoesNotRepeatAWriteThatWasAbandonedJustBeforeItsRefusal) {
  abandoned_ = std::make_shared<std::atomic<bool>>(false);
  other_.set_script([abandoned = abandoned_](const rpc::Request& request) {
    *abandoned = true;
    return std::vector{test::refuse_all(request, Errc::overloaded)};
  });
  submit(1, {remote_put_});
  EXPECT_NE(results(1).at(0).code, Errc::ok);
  EXPECT_EQ(other_.requests(), 1);
}

TEST_F(RequestLoopTest, DoesNotRepeatAnAbandonedBatchWithoutItsTypes) {
  abandoned_ = std::make_shared<std::atomic<bool>>(false);
  other_.set_script([abandoned = abandoned_](const rpc::Request& request) {
    *abandoned = true;
    return std::vector{rpc::encode(rpc::Reply{request.request_id, Error{Errc::too_large, "too many"}})};
  });
  loop_.emplace(options_);
  rpc::Request request;
  request.request_id = 1;
  request.atomic = true;
  request.operations = {remote_get_, remote_put_};
  request.operations.front().tells_type = true;
  submit(request);
  EXPECT_NE(results(1).at(0).code, Errc::ok);
  EXPECT_EQ(other_.requests(), 1);
}

TEST_F(RequestLoopTest, DoesNotSendAWriteThatWasAbandonedJustBeforeItsNodeAnswered) {
  const auto thaws = std::make_shared<std::latch>(1);
  other_.set_script([this, thaws](const rpc::Request& request) {
    thaws->wait();
    return std::vector{other_.answer(request)};
  });
  submit(1, {remote_get_});
  while (other_.requests() == 0) std::this_thread::sleep_for(1ms);
  loop_.emplace(options_);  // it cannot confirm the frozen node
  abandoned_ = std::make_shared<std::atomic<bool>>(false);
  submit(2, {remote_put_});
  const auto abandoned = std::exchange(abandoned_, nullptr);
  submit(3, {{OpCode::put, remote_key_, "awaited"}});
  submit(4, {local_get_});
  EXPECT_EQ(results(4).at(0).code, Errc::ok);
  *abandoned = true;
  thaws->count_down();
  EXPECT_EQ(results(2).at(0).code, Errc::unavailable);
  EXPECT_EQ(results(3).at(0).code, Errc::ok);
}

TEST_F(RequestLoopTest, ServesAllRequestsOfSendersThatTakeTurns) {
  for (std::uint64_t id = 1; id <= 20; ++id) {
    sender_ = id % 10 == 1 ? 1 : 2;
    submit(id, std::vector(2048, local_get_));
  }
  for (std::uint64_t id = 1; id <= 20; ++id) EXPECT_EQ(results(id).back().value, "local");
}

/// The loop believes that every key is local. The test answers for the router what is sent directly.
class DirectBatch : public RequestLoopTest {
 protected:
  DirectBatch() {
    options_.router.submit = [this, test_thread = std::this_thread::get_id(),
                              for_client = options_.router.submit](CallPtr call) {
      if (std::this_thread::get_id() == test_thread) return direct_.push_back(std::move(call));
      if (call->request.type == rpc::Type::operations) {
        std::unique_lock lock(mutex_);
        retries_.push_back(call->request);
        retry_senders_.push_back(call->origin.sender);
        came_.notify_all();
        if (!answers_retries_) return;
        if (const auto code = retry_code_) {
          lock.unlock();
          return return_call(std::move(call), {0, Error{*code, ""}});
        }
      }
      for_client(std::move(call));
    };
  }
  ~DirectBatch() override { loop_.reset(); }

  /// Two puts. Only the first has its number, from which the client counts.
  rpc::Request puts(std::uint64_t id, bool atomic, std::uint64_t client_id) const {
    rpc::Request request;
    request.request_id = id;
    request.atomic = atomic;
    request.client_id = client_id;
    request.operations = {local_put_, local_put_};
    if (client_id != 0) (atomic ? request.number : request.operations.front().number) = 40;
    return request;
  }

  std::vector<Errc> codes(std::uint64_t id) {
    std::vector<Errc> all;
    for (const OperationResult& result : results(id)) all.push_back(result.code);
    return all;
  }

  std::vector<rpc::Request> retries(std::size_t at_least = 0) {
    std::unique_lock lock(mutex_);
    EXPECT_TRUE(came_.wait_for(lock, 60s, [&] { return retries_.size() >= at_least; }));
    return retries_;
  }

  void start() { loop_.emplace(options_).learn(test::topology_of({&own_}), topology_.shards[0].primary); }

  void answer(const std::vector<Errc>& codes) {
    std::vector<OperationResult> results;
    for (const Errc code : codes) {
      OperationResult& result = results.emplace_back(OperationResult::failed(code, ""));
      if (code == Errc::ok && !writes(direct_.back()->request.operations.at(results.size() - 1)))
        result.value = "direct";
    }
    return_call(std::move(direct_.back()), {0, std::move(results)});
  }

  const Operation local_put_{OpCode::put, local_key_, "v"};
  const std::vector<Errc> both_ok_{Errc::ok, Errc::ok};
  const std::vector<Errc> both_unknown_{Errc::unknown_outcome, Errc::unknown_outcome};
  std::vector<CallPtr> direct_;
  std::vector<rpc::Request> retries_;  // what the client has sent to the router
  std::vector<std::uint64_t> retry_senders_;
  bool answers_retries_ = true;
  std::optional<Errc> retry_code_;
};

TEST_F(DirectBatch, IsAnsweredOnTheRoutersThread) {
  start();
  submit(1, {local_put_, local_get_, local_get_});
  ASSERT_EQ(direct_.size(), 1U);
  EXPECT_NE(direct_[0]->request.read_charge, nullptr);
  answer({Errc::ok, Errc::ok, Errc::not_found});
  ASSERT_TRUE(has_ended(1));
  EXPECT_EQ(results(1).at(1).value, "direct");
  EXPECT_EQ(results(1).at(2).code, Errc::not_found);
}

TEST_F(DirectBatch, IsOnlyABatchOfLocalKeysThatNeedsNoStateOfTheClient) {
  start();
  loop_->learn(topology_, topology_.shards[0].primary);
  submit(1, {local_get_, remote_get_});
  submit(2, std::vector(1025, local_get_));
  std::vector<rpc::Request> requests(2);
  for (rpc::Request& request : requests) request.operations = {local_get_};
  requests[0].session = std::make_shared<Session>();
  requests[1].read = ReadMode::replica;
  for (const rpc::Request& request : requests) submit(request);
  EXPECT_TRUE(direct_.empty());
  submit(3, {local_get_});
  EXPECT_EQ(direct_.size(), 1U);
}

TEST_F(DirectBatch, LeavesTheClientOnlyWhatWasNotExecutedInItsOrder) {
  std::vector<std::string> forwarded;
  other_.set_script([&](const rpc::Request& request) {
    const std::lock_guard lock(mutex_);
    for (const Operation& operation : request.operations) forwarded.emplace_back(operation.value);
    return std::vector{rpc::encode(rpc::Reply{request.request_id, std::vector<OperationResult>(2)})};
  });
  start();
  const auto put = [&](std::string_view value) { return Operation{OpCode::put, remote_key_, value}; };
  submit(1, {put("unknown"), put("first"), local_get_, put("second"), local_get_, put("done")});
  answer({Errc::unknown_outcome, Errc::unavailable, Errc::ok, Errc::unavailable, Errc::overloaded, Errc::ok});
  const auto batch = results(1);
  ASSERT_EQ(batch.size(), 6U);
  EXPECT_EQ(batch[0].code, Errc::unknown_outcome);
  for (std::size_t i = 1; i < batch.size(); ++i) EXPECT_EQ(batch[i].code, Errc::ok) << i;
  EXPECT_EQ(batch[2].value, "direct");
  EXPECT_EQ(batch[4].value, "local");
  EXPECT_EQ(forwarded, (std::vector<std::string>{"first", "second"}));
}

TEST_F(DirectBatch, FollowsARedirectBeforeItsClientHasATopology) {
  start();
  submit(1, {remote_put_});
  OperationResult moved = OperationResult::failed(Errc::moved, "");
  moved.moved = std::make_shared<const Moved>(to_primary(topology_, topology_.shards[1]));
  return_call(std::move(direct_.back()), {0, std::vector{moved}});
  EXPECT_EQ(results(1).at(0).code, Errc::ok);
  EXPECT_EQ(other_.requests(), 1);
}

TEST_F(DirectBatch, MayBeAtomicOrIdempotent) {
  start();
  sender_ = 9;
  std::uint64_t id = 0;
  for (const auto& [atomic, client_id] : {std::pair(true, 0U), std::pair(true, 7U), std::pair(false, 7U)}) {
    submit(puts(++id, atomic, client_id));
    ASSERT_EQ(direct_.size(), id);
    EXPECT_EQ(direct_.back()->request.atomic, atomic);
    EXPECT_EQ(direct_.back()->request.client_id, client_id);
    EXPECT_EQ(direct_.back()->origin.sender, 9U);
    answer(both_ok_);
    EXPECT_EQ(codes(id), both_ok_);
  }
  EXPECT_TRUE(retries().empty());
  EXPECT_EQ(options_.budget->used(), 0U);
}

TEST_F(DirectBatch, IsNotOneThatMayComeAgainInAnotherOrder) {
  start();
  fixed_order_ = false;
  submit(puts(1, false, 7));
  EXPECT_TRUE(direct_.empty());
  EXPECT_EQ(codes(1), both_ok_);
  EXPECT_EQ(retries().at(0).operations.at(0).code, OpCode::remove) << "the guard";
  submit(puts(2, true, 7));
  EXPECT_EQ(direct_.size(), 1U);
}

TEST_F(DirectBatch, IsNotAnIdempotentOneWhoseShardsAnswerApart) {
  topology_.shards[1].primary = topology_.shards[0].primary;
  loop_.emplace(options_).learn(topology_, topology_.shards[0].primary);
  const auto submit_to_both_shards = [&](rpc::Request request) {
    request.operations.back() = remote_put_;
    submit(std::move(request));
  };
  submit_to_both_shards(puts(1, false, 7));
  ASSERT_TRUE(direct_.empty());
  EXPECT_EQ(codes(1), both_ok_);
  submit_to_both_shards(puts(2, true, 7));
  submit_to_both_shards(puts(3, false, 0));
  submit(puts(4, false, 7));
  EXPECT_EQ(direct_.size(), 3U);
}

TEST_F(DirectBatch, RepeatsOnlyTheUnknownWriteUnderItsIdentity) {
  start();
  sender_ = 9;
  submit(puts(1, false, 7));
  EXPECT_EQ(direct_.at(0)->request.operations.at(1).number, 41U);
  answer({Errc::ok, Errc::unknown_outcome});
  EXPECT_EQ(codes(1), both_ok_);
  const rpc::Request retry = retries().at(0);
  EXPECT_EQ(retry.client_id, 7U);
  ASSERT_EQ(retry.operations.size(), 1U);
  EXPECT_EQ(retry.operations[0].number, 41U);
  EXPECT_EQ(retry_senders_.at(0), 9U);
}

TEST_F(DirectBatch, RepeatsAnAtomicOneAfterAnUnknownOutcomeOnlyIfItIsIdempotent) {
  start();
  submit(puts(1, true, 0));
  answer(both_unknown_);
  EXPECT_EQ(codes(1), both_unknown_);
  EXPECT_TRUE(retries().empty());
  submit(puts(2, true, 7));
  answer(both_unknown_);
  EXPECT_EQ(codes(2), both_ok_);
  const rpc::Request retry = retries().at(0);
  EXPECT_TRUE(retry.atomic);
  EXPECT_EQ((OnceId{retry.client_id, retry.number}), (OnceId{7, 40}));
}

TEST_F(DirectBatch, RepeatsARefusedAtomicOneAsAWhole) {
  start();
  submit(puts(1, true, 0));
  answer({Errc::aborted, Errc::unavailable});
  EXPECT_EQ(codes(1), both_ok_);
  EXPECT_TRUE(retries().at(0).atomic);
  EXPECT_EQ(retries().at(0).operations.size(), 2U);
}

TEST_F(DirectBatch, TakesAFullQuotaAsTheResultUnlessAnEarlierAttemptMayHaveRun) {
  retry_code_ = Errc::disk_full;
  start();
  submit(puts(1, true, 7));
  answer({Errc::aborted, Errc::disk_full});
  EXPECT_EQ(codes(1), (std::vector{Errc::aborted, Errc::disk_full}));
  submit(puts(2, true, 7));
  answer(both_unknown_);
  EXPECT_EQ(codes(2), both_unknown_);
}

TEST_F(DirectBatch, AsksAgainWithoutContentTypesThatMayHaveMadeItTooLarge) {
  start();
  rpc::Request request = puts(1, true, 0);
  request.operations[0] = local_get_;
  request.operations[0].tells_type = true;
  submit(request);
  answer({Errc::bad_request, Errc::bad_request});
  EXPECT_EQ(codes(1), both_ok_);
  EXPECT_FALSE(retries().at(0).operations.at(0).tells_type);
}

TEST_F(DirectBatch, IsRepeatedAfterItsLossOnlyIfItIsIdempotent) {
  start();
  submit(puts(1, true, 0), 1500ms);
  submit(puts(2, true, 7));
  direct_.clear();
  EXPECT_EQ(codes(1), both_unknown_);
  EXPECT_EQ(codes(2), both_ok_);
  ASSERT_EQ(retries().size(), 1U);
  EXPECT_EQ(retries()[0].client_id, 7U);
}

TEST_F(DirectBatch, TakesItsLateReply) {
  answers_retries_ = false;
  start();
  submit(puts(1, true, 0));
  submit(puts(2, true, 7));
  retries(1);
  for (; !direct_.empty(); direct_.pop_back()) answer(both_ok_);
  EXPECT_EQ(codes(1), both_ok_);
  EXPECT_EQ(codes(2), both_ok_);
}

TEST_F(DirectBatch, FollowsTheShardIfItsOwnPrimaryHangs) {
  answers_retries_ = false;
  start();
  submit(puts(1, true, 7));
  retries(1);
  Topology later = topology_;
  ++later.version;
  later.shards[0].primary = later.shards[1].primary;
  loop_->learn(later, topology_.shards[0].primary);
  EXPECT_EQ(codes(1), both_ok_);
  EXPECT_EQ(other_.requests(), 1);
  answer(both_unknown_);  // nobody awaits it
}

TEST_F(DirectBatch, EndsIfItsCallerLeavesOrTheLoopStops) {
  start();
  abandoned_ = std::make_shared<std::atomic<bool>>(false);
  submit(puts(1, true, 0));
  *std::exchange(abandoned_, nullptr) = true;
  EXPECT_TRUE(direct_.at(0)->origin.is_abandoned());
  EXPECT_EQ(codes(1), both_unknown_);
  submit(puts(2, true, 0));
  loop_->stop();
  EXPECT_EQ(codes(2).at(0), Errc::unknown_outcome);
  answer(both_ok_);
  EXPECT_EQ(options_.budget->used(), 0U);
}

TEST_F(DirectBatch, GivesBackItsMemoryIfTheRouterLosesIt) {
  options_.budget->set_limit(1);
  start();
  submit(1, {local_put_});
  direct_.clear();
  submit(2, {local_put_});
  ASSERT_EQ(direct_.size(), 1U);
  loop_->stop();
  answer({Errc::unavailable});
  EXPECT_EQ(results(2).at(0).code, Errc::unknown_outcome);
}

TEST_F(DirectBatch, KeepsTheMemoryLimits) {
  options_.budget->set_limit(1);
  start();
  std::size_t asked = 0;
  submit(1, {local_get_, local_get_}, 10min, [&](std::size_t bytes) {
    asked = bytes;
    return false;
  });
  submit(2, {local_get_});
  EXPECT_EQ(results(2).at(0).code, Errc::overloaded);
  answer({Errc::ok, Errc::ok});
  EXPECT_EQ(asked, 12U);
  EXPECT_EQ(results(1).at(1).code, Errc::overloaded);
  submit(3, {local_get_});
  answer({Errc::ok});
  EXPECT_EQ(results(3).at(0).value, "direct");
}

}  // namespace
}  // namespace dkv
