#include "gateway/coordinator/forwarder.hpp"

#include <gtest/gtest.h>
#include <map>

#include "tests/gateway/client/fake_node.hpp"

namespace dkv {
namespace {

using namespace std::chrono_literals;
using test::FakeNode;

constexpr auto kForwardPatience = 60s;

class ForwarderTest : public ::testing::Test {
 protected:
  /// A request of one operation, owning its bytes.
  static rpc::Request request(std::uint64_t id, OpCode code, const std::string& key) {
    auto owned = std::make_shared<const std::string>(key);
    rpc::Request request;
    request.request_id = id;
    request.operations.push_back({code, *owned, code == OpCode::put ? std::string_view(*owned) : ""});
    request.owner = std::move(owned);
    return request;
  }
  void take(std::vector<rpc::Reply> replies) {
    const std::lock_guard lock(mutex_);
    for (rpc::Reply& reply : replies) replies_.emplace(reply.request_id, std::move(reply));
    came_.notify_all();
  }
  /// The results of requests 1 to `count`.
  std::vector<OperationResult> wait_for(std::size_t count) {
    std::unique_lock lock(mutex_);
    EXPECT_TRUE(came_.wait_for(lock, kForwardPatience, [&] { return replies_.size() >= count; }));
    std::vector<OperationResult> results;
    for (auto& [id, reply] : replies_) {
      if (auto* found = std::get_if<std::vector<OperationResult>>(&reply.body)) {
        results.push_back(found->at(0));
      } else {
        results.push_back(OperationResult::failed(std::get<Error>(reply.body).code, ""));
      }
    }
    return results;
  }

  // Before the forwarder, which uses them until it ends.
  std::mutex mutex_;
  std::condition_variable came_;
  std::map<std::uint64_t, rpc::Reply> replies_;
  FakeNode first_;
  FakeNode second_;
  Forwarder forwarder_{{.seeds = {first_.endpoint()}, .deadline = 1s},
                       [this](std::vector<rpc::Reply> replies) { take(std::move(replies)); }};
};

TEST_F(ForwarderTest, GivesEachRequestToItsKeysOwner) {
  const Topology topology = test::topology_of({&first_, &second_});
  for (FakeNode* node : {&first_, &second_}) node->set_topology(topology);
  std::vector<rpc::Request> writes;
  for (std::uint64_t id = 1; id <= 100; ++id)
    writes.push_back(request(id, OpCode::put, "key" + std::to_string(id)));
  forwarder_.pass_on(std::move(writes));
  for (const OperationResult& result : wait_for(100)) EXPECT_EQ(result.code, Errc::ok);
  EXPECT_GT(first_.requests(), 0);
  EXPECT_GT(second_.requests(), 0);
}

TEST_F(ForwarderTest, EndsWhatNobodyAnswersByItsDeadline) {
  first_.set_topology(test::topology_of({&first_}));
  first_.set_script([](const rpc::Request&) { return std::vector<std::string>(); });
  std::vector<rpc::Request> both;
  both.push_back(request(1, OpCode::get, "key"));
  both.push_back(request(2, OpCode::put, "key"));
  forwarder_.pass_on(std::move(both));
  const auto results = wait_for(2);
  ASSERT_EQ(results.size(), 2U);
  EXPECT_EQ(results[0].code, Errc::unavailable);
  EXPECT_EQ(results[1].code, Errc::unknown_outcome);
}

TEST_F(ForwarderTest, RefusesWhatComesAfterItsEnd) {
  forwarder_.stop();
  std::vector<rpc::Request> late;
  late.push_back(request(1, OpCode::put, "key"));
  forwarder_.pass_on(std::move(late));
  EXPECT_EQ(wait_for(1).at(0).code, Errc::overloaded);
}

}  // namespace
}  // namespace dkv
