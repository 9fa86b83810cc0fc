#include "gateway/server/node/copy_placement.hpp"

#include <gtest/gtest.h>
#include <set>
#include <vector>

namespace dkv {
namespace {

constexpr NodeId kPlacingNode{2};

/// Three nodes take turns as the primary, and each has every shard.
Topology with_shards(std::uint32_t count) {
  Topology topology;
  for (std::uint32_t i = 0; i < count; ++i) {
    const std::vector replicas{NodeId{(i + 1) % 3 + 1}, NodeId{(i + 2) % 3 + 1}};
    topology.shards.push_back({ShardId{i + 1}, "", 1, NodeId{i % 3 + 1}, replicas, {}});
  }
  return topology;
}

TEST(CopyPlacement, SpreadsTheShardsOfEachPrimaryNodeAndAllTogether) {
  const Topology topology = with_shards(9);
  CopyPlacement placement(4, topology, kPlacingNode);
  std::map<NodeId, std::set<std::size_t>> threads_by_primary;
  std::vector<int> copies(4);
  for (const ShardInfo& shard : topology.shards) {
    threads_by_primary[shard.primary].insert(placement.place(shard));
    ++copies.at(placement.place(shard));
  }
  for (const auto& [primary, threads] : threads_by_primary) EXPECT_EQ(threads.size(), 3U) << primary.value;
  EXPECT_EQ(threads_by_primary[kPlacingNode], (std::set<std::size_t>{1, 2, 3}));
  EXPECT_EQ(copies, (std::vector{2, 3, 2, 2}));
}

TEST(CopyPlacement, SpreadsTheShardsThatReturnAfterARestart) {
  Topology topology = with_shards(12);
  std::vector<const ShardInfo*> lent;
  for (ShardInfo& shard : topology.shards) {
    shard.epoch = Epoch{2};
    if (shard.primary != kPlacingNode) continue;
    std::swap(shard.primary, shard.replicas.at(lent.size() % 2));
    shard.epoch = Epoch{3 + lent.size() / 2};
    lent.push_back(&shard);
  }
  for (const std::size_t threads : {2U, 4U}) {
    CopyPlacement placement(threads, topology, kPlacingNode);
    std::vector<std::size_t> primaries(threads);
    for (const ShardInfo* shard : lent) ++primaries.at(placement.place(*shard));
    EXPECT_EQ(primaries, std::vector(threads, lent.size() / threads));
  }
}

TEST(CopyPlacement, ANewCopyTakesTheThreadThatARemovedOneHasLeft) {
  const Topology topology = with_shards(3);
  CopyPlacement placement(3, topology, kPlacingNode);
  const std::size_t left = placement.place(topology.shards[2]);
  placement.remove(topology.shards[2].id);
  EXPECT_EQ(placement.place({ShardId{7}, "", 1, NodeId{5}, {kPlacingNode}, {}}), left);
}

TEST(CopyPlacement, ASingleThreadTakesAll) {
  const Topology topology = with_shards(3);
  CopyPlacement placement(1, topology, kPlacingNode);
  for (const ShardInfo& shard : topology.shards) EXPECT_EQ(placement.place(shard), 0U);
}

}  // namespace
}  // namespace dkv
