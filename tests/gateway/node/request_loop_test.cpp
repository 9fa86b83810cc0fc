#include "gateway/coordinator/request_loop.hpp"

#include <condition_variable>
#include <gtest/gtest.h>
#include <map>

#include "tests/gateway/client/fake_node.hpp"
#include "topology/codec.hpp"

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
    options_.router.submit = [this](const std::vector<rpc::Request>& requests, const auto& on_reply) {
      for (const rpc::Request& request : requests) on_reply(route(request));
    };
    options_.on_replies = [this](std::vector<rpc::Reply> replies) {
      const std::lock_guard lock(mutex_);
      for (rpc::Reply& reply : replies) replies_.emplace(reply.request_id, std::move(reply));
      came_.notify_all();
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
    ClusterRequest call{{}, std::chrono::steady_clock::now() + timeout, std::move(reserve_value)};
    call.request.request_id = id;
    call.request.operations = std::move(operations);
    loop_->submit({call});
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
  std::mutex mutex_;
  std::condition_variable came_;
  std::map<std::uint64_t, rpc::Reply> replies_;
  FakeNode own_;
  FakeNode other_;
  const Topology topology_ = test::topology_of({&own_, &other_});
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
  options_.max_pending_bytes = 1;
  submit(1, {remote_get_});
  submit(2, {local_get_});
  EXPECT_EQ(results(2).at(0).code, Errc::overloaded);
  loop_->stop();
  submit(3, {local_get_});
  EXPECT_EQ(results(3).at(0).code, Errc::overloaded);
}

}  // namespace
}  // namespace dkv
