// The data folders that an earlier release leaves to this one.
#include "actors/keeper/keeper_file.hpp"
#include "tests/sim/world/sim_world.hpp"
#include "tests/topology/old_formats.hpp"
#include "topology/codec.hpp"

namespace dkv::sim {

namespace {

void rewrite_keeper_file(Platter& platter, std::uint64_t cluster, std::uint64_t format) {
  Stopwatch watch;
  Random random(1);
  Platter copy;  // without the faults of the disk
  copy.files = platter.files;
  SimDisk disk(copy, watch, random);
  const auto stored = KeeperFile::peek(disk);
  if (!stored || stored->state.topology.empty()) return;
  Topology topology = *decode_topology(stored->state.topology);
  strip_to_format(topology, format);
  KeeperState state = stored->state;
  state.topology = encode(topology);
  KeeperFile file(std::make_unique<SimDisk>(copy, watch, random), cluster, stored->node);
  const bool is_saved = file.open(state.incarnation) && file.save(state);
  DKV_ASSERT(is_saved);
  for (const auto& [name, written] : copy.files) {
    FileState& synced = platter.files[name];
    synced.content = synced.durable = written.content;
    synced.unsynced.clear();
    synced.syncing = 0;
  }
}

}  // namespace

void SimWorld::store_old_format(std::uint64_t format) {
  options_.primary.names_epochs = options_.member_rules.skip_versions = {};
  for (auto& [id, node] : nodes_) {
    DKV_ASSERT(!node.up);
    if (const auto keeper = node.folders.find(ShardId{}); keeper != node.folders.end())
      rewrite_keeper_file(keeper->second.platter, topology_->id, format);
    if (!node.told) continue;
    auto told = std::make_shared<Topology>(*node.told);
    strip_to_format(*told, format);
    node.told = std::move(told);
  }
}

}  // namespace dkv::sim
