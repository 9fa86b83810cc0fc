#include "tests/sim/clients/traffic.hpp"

#include <algorithm>
#include <chrono>

#include "tests/actors/conversation.hpp"
#include "tests/sim/runs/failover_cluster.hpp"
#include "tests/sim/runs/life.hpp"

namespace dkv::sim {

namespace {
constexpr std::size_t kMostKeepers = 5;
constexpr Duration kReadyWithin = 5min;
constexpr Duration kMeasured = 10s;
constexpr Duration kWriteInterval = 10ms;  // of each shard

TopologyPtr paired_nodes(std::size_t count) {
  auto topology = simulated_nodes(1, count, 1, std::min(kMostKeepers, count - 1 + count % 2));
  for (std::uint32_t i = 1; i <= count / 2; ++i)
    topology->shards.push_back(
        {ShardId{i}, "shard-" + std::to_string(i), 1, NodeId{2 * i - 1}, {NodeId{2 * i}}, {}});
  place_slots(*topology);
  return topology;
}

bool all_in_sync(const SimWorld& world, const TopologyPtr& newest) {
  return newest != nullptr &&
         std::all_of(newest->shards.begin(), newest->shards.end(), [&](const ShardInfo& shard) {
           return shard.in_sync.size() == shard.replicas.size() && shard.epoch != Epoch{} &&
                  world.is_up(shard.primary);
         });
}
std::string key_of(const Topology& topology, ShardId shard) {
  for (int i = 0;; ++i) {
    std::string key = "key-" + std::to_string(i);
    if (topology.owner_of(key) == shard) return key;
  }
}
}  // namespace

Traffic measure_traffic(std::size_t nodes) {
  SimWorld world(1, paired_nodes(nodes), {});
  std::uint64_t messages = 0;
  TopologyPtr newest;
  world.observe([&](const Envelope& envelope) {
    messages += envelope.from.node != envelope.to.node;
    if (const auto* news = std::get_if<TopologyChanged>(&envelope.message);
        news != nullptr && (newest == nullptr || news->topology->version > newest->version))
      newest = news->topology;
  });
  const auto run_for = [&](Duration time) { world.run_until(world.now() + time); };
  const auto count = [&] {
    const std::uint64_t before = messages;
    run_for(kMeasured);
    return static_cast<double>(messages - before);
  };

  const TimePoint began = world.now();
  world.start_all();
  while (!all_in_sync(world, newest) && world.now() - began < kReadyWithin) run_for(100ms);
  Traffic found{nodes, std::chrono::duration<double>(world.now() - began).count(), 0, 0};
  run_for(kMeasured);
  const double rest = count();
  found.at_rest = rest / std::chrono::duration<double>(kMeasured).count() / static_cast<double>(nodes);

  std::uint64_t written = 0;
  for (const ShardInfo& shard : newest->shards) {
    const std::string key = key_of(*newest, shard.id);
    for (Duration at{}; at < kMeasured; at += kWriteInterval) {
      world.at(world.now() + at, [&, key, node = shard.primary] {
        world.ask(node, test::put(key, "value"), [&](const rpc::Reply&) { ++written; });
      });
    }
  }
  const double loaded = count();
  found.per_write = (loaded - rest) / static_cast<double>(written);
  return found;
}

}  // namespace dkv::sim
