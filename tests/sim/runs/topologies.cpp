#include "tests/sim/runs/topologies.hpp"

#include <algorithm>

#include "tests/sim/runs/life.hpp"

namespace dkv::sim {

TopologyPtr random_topology(Random& random) {
  const std::uint64_t id = random.next();
  // Most clusters are small: the larger, the less of its faults meets each shard.
  const std::size_t most = random.chance(200'000) ? 12 : 7;
  const std::size_t nodes = random.between(std::uint64_t{3}, most);
  const std::size_t keepers = nodes >= 5 && random.chance(500'000) ? 5 : 3;
  auto topology = simulated_nodes(id, nodes, 1, keepers);
  const std::size_t shards = random.between(std::uint64_t{1}, std::uint64_t{3});
  for (std::size_t i = 0; i < shards; ++i) {
    ShardInfo shard;
    shard.id = ShardId{static_cast<std::uint32_t>(i + 1)};
    shard.name = "shard-" + std::to_string(i + 1);
    if (random.chance(150'000)) shard.store = StoreKind::memory;
    const std::vector<NodeId> members = shuffled_nodes(*topology, random);
    shard.primary = members[0];
    const std::size_t replicas =
        std::min<std::size_t>(random.chance(100'000) ? 3 : 1 + random.below(2), nodes - 1);
    for (std::size_t r = 1; r <= replicas; ++r) shard.replicas.push_back(members[r]);
    topology->shards.push_back(shard);
  }
  place_slots(*topology);
  return topology;
}

TopologyPtr two_copy_topology(Random& random) {
  auto topology = std::make_shared<Topology>(*random_topology(random));
  topology->min_in_sync = 2;
  return topology;
}

TopologyPtr sharded_topology(Random& random) {
  auto topology = small_topology(random, 2, 4, [&](std::size_t) { return 1 + random.below(2); });
  if (random.chance(80'000)) topology->shards.back().store = StoreKind::memory;
  if (random.chance(250'000)) topology->min_in_sync = 2;
  return topology;
}

TopologyPtr three_copy_topology(Random& random) {
  return small_topology(random, 1, 3,
                        [&](std::size_t nodes) { return nodes > 3 && random.chance(200'000) ? 3U : 2U; });
}

TopologyPtr layout_topology(Random& random) {
  const std::uint64_t id = random.next();
  const std::size_t nodes = random.between(std::uint64_t{2}, std::uint64_t{6});
  auto topology = simulated_nodes(id, nodes, 1, nodes >= 3 && random.chance(700'000) ? 3 : 1);
  const std::size_t shards = random.between(std::uint64_t{1}, std::uint64_t{2});
  const StoreKind store = random.chance(100'000) ? StoreKind::memory : StoreKind::lmdb;
  for (std::size_t i = 1; i <= shards; ++i) {
    ShardInfo shard;
    shard.store = store;
    shard.id = ShardId{static_cast<std::uint32_t>(i)};
    shard.name = "shard-" + std::to_string(i);
    const std::vector<NodeId> members = shuffled_nodes(*topology, random);
    shard.primary = members[0];
    if (random.chance(800'000)) shard.replicas.push_back(members[1]);
    topology->shards.push_back(shard);
  }
  place_slots(*topology);
  return topology;
}

TopologyPtr any_topology(Random& random) {
  const std::uint64_t id = random.next();
  const std::size_t nodes = random.between(std::uint64_t{1}, std::uint64_t{6});
  const std::size_t keepers = 1 + 2 * random.below((std::min<std::size_t>(nodes, 5) + 1) / 2);
  auto topology = simulated_nodes(id, nodes, 1, 0);
  std::vector<NodeId> keeping = shuffled_nodes(*topology, random);
  keeping.resize(keepers);
  std::sort(keeping.begin(), keeping.end());
  for (const NodeId node : keeping) topology->keepers.push_back({node});
  const std::size_t shards = random.between(std::uint64_t{1}, std::uint64_t{2});
  for (std::size_t i = 1; i <= shards; ++i) {
    ShardInfo shard;
    shard.id = ShardId{static_cast<std::uint32_t>(i)};
    shard.name = "shard-" + std::to_string(i);
    if (random.chance(50'000)) shard.store = StoreKind::memory;
    shard.replicas = shuffled_nodes(*topology, random);
    shard.replicas.resize(std::min<std::size_t>(nodes, random.chance(100'000) ? 1 : 2 + random.below(3)));
    shard.primary = shard.replicas.back();
    shard.replicas.pop_back();
    topology->shards.push_back(shard);
  }
  place_slots(*topology);
  return topology;
}

TopologyPtr damage_topology(Random& random) {
  const std::uint64_t id = random.next();
  auto topology = simulated_nodes(id, random.between(std::uint64_t{3}, std::uint64_t{5}), 1, 3);
  const std::size_t shards = random.between(std::uint64_t{1}, std::uint64_t{2});
  for (std::uint32_t number = 1; number <= shards; ++number) {
    ShardInfo& shard = topology->shards.emplace_back();
    shard.id = ShardId{number};
    shard.name = "shard-" + std::to_string(number);
    shard.replicas = shuffled_nodes(*topology, random);
    shard.replicas.resize(random.chance(50'000) ? 1 : 2 + random.below(2));
    shard.primary = shard.replicas.back();
    shard.replicas.pop_back();
  }
  place_slots(*topology);
  return topology;
}

}  // namespace dkv::sim
