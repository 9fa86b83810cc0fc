#include "actors/runtime/zmq/rpc/scan_guard.hpp"

#include <gtest/gtest.h>

#include "actors/runtime/zmq/rpc/return_address.hpp"

namespace dkv::runtime {
namespace {

class UncheckedScan : public testing::Test {
 protected:
  /// The only shard that is left has gained slots in version 9.
  void move_slots_to(ShardId shard) {
    Topology topology;
    topology.shards.emplace_back().id = shard;
    topology.shards.front().since = shard == ShardId{1} ? 0 : 5;
    topology.shards.front().gained = Epoch{9};
    guard_.learn(topology, newest_);
  }
  Errc scan(bool checks_coverage = false) {
    auto what = std::make_shared<rpc::Scan>();
    what->shard = ShardId{1};
    what->checks_coverage = checks_coverage;
    rpc::Request request;
    request.type = rpc::Type::scan;
    request.scan = what;
    newest_ = serial_of(client_);
    auto refusal = guard_.check(client_, request);
    if (!refusal) refusal = guard_.check(client_, {1, rpc::ScanReply{}}, now_);
    return refusal ? refusal->code : Errc::ok;
  }
  void fetch_topology(std::uint64_t version) {
    guard_.check(client_, {1, rpc::TopologyReply{version, ""}}, now_);
  }

  ScanGuard guard_;
  std::string client_{"\0\xff\xff\xff\xff", 5};  // the last routing id before libzmq's counter wraps
  std::optional<std::uint32_t> newest_;
  TimePoint now_{};
};

TEST_F(UncheckedScan, FailsOnceOnAConnectionThatIsOlderThanAMove) {
  EXPECT_EQ(scan(), Errc::ok);
  move_slots_to(ShardId{1});
  fetch_topology(8);
  EXPECT_EQ(scan(), Errc::unavailable);
  fetch_topology(9);
  EXPECT_EQ(scan(), Errc::wrong_version);
  EXPECT_EQ(scan(), Errc::ok);
}

TEST_F(UncheckedScan, IsOnlyDelayedOnANewConnection) {
  move_slots_to(ShardId{1});
  for (int i = 0; i < 3; ++i) EXPECT_EQ(scan(), Errc::unavailable);
  now_ += std::chrono::seconds(2);
  EXPECT_EQ(scan(), Errc::unavailable);
  EXPECT_EQ(scan(), Errc::ok);
}

TEST_F(UncheckedScan, TellsOldConnectionsFromNewByAnyRoutingId) {
  newest_ = serial_of(client_);
  guard_.check("old", rpc::Request{});
  move_slots_to(ShardId{1});
  for (const std::string& routing_id : {std::string(5, '\0'), std::string("new"), std::string("old")}) {
    client_ = routing_id;
    fetch_topology(9);
    EXPECT_EQ(scan(), client_ == "old" ? Errc::wrong_version : Errc::ok);
  }
}

TEST_F(UncheckedScan, NeedsTheTopologyAgainOnceItsStateIsEvicted) {
  move_slots_to(ShardId{1});
  fetch_topology(9);
  EXPECT_EQ(scan(), Errc::ok);
  for (std::size_t i = 0; i < ScanGuard::kMaxClients; ++i) guard_.check(std::to_string(i), rpc::Request{});
  EXPECT_EQ(scan(), Errc::unavailable);
}

TEST_F(UncheckedScan, FailsIfAllShardsOfTheClientMayBeGone) {
  move_slots_to(ShardId{2});
  EXPECT_EQ(scan(), Errc::wrong_version);
  EXPECT_EQ(scan(true), Errc::ok);
}

}  // namespace
}  // namespace dkv::runtime
