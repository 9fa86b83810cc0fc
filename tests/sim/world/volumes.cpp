#include "tests/sim/world/volumes.hpp"

#include <algorithm>

#include "actors/keeper/keeper_actor.hpp"
#include "actors/log/set_aside_file.hpp"
#include "topology/codec.hpp"

namespace dkv::sim {

void Volumes::unmount(NodeId node) {
  SimWorld& world = cluster_.world();
  if (world.is_up(node)) cluster_.crash(node);
  unmounted_.emplace(node, world.copy_of_folders(node));
  // Unlike wipe(), this keeps the shards' clocks, which return with the volume.
  for (const auto& [shard, folder] : unmounted_.at(node)) world.put_back(node, shard, {});
}

void Volumes::mount_all() {
  SimWorld& world = cluster_.world();
  for (const auto& [node, folders] : unmounted_) {
    if (world.is_up(node)) cluster_.crash(node);
    for (const auto& [shard, folder] : folders) world.put_back(node, shard, folders);
    if (!world.is_removed(node)) world.start(node);
  }
  unmounted_.clear();
}

void rebuild_keepers(SimWorld& world, NodeId node) {
  world.tell({node, Role::router, {}}, {node, Role::registrar, {}},
             ChangeLayout{0, {rpc::ControlAction::rebuild_keepers, "", ""}});
}

namespace {
/// The node was rolled back to a time when machines that are gone were most of its keepers.
bool awaits_removed_keepers(SimWorld& world, NodeId node) {
  const auto* keeper = dynamic_cast<KeeperActor*>(world.actor({node, Role::keeper, {}}));
  const auto known = decode_topology(keeper != nullptr ? keeper->state().topology : "");
  const auto is_removed = [&](const Keeper& one) { return world.is_removed(one.node); };
  return known && 2 * std::ranges::count_if(known->keepers, is_removed) >= std::ssize(known->keepers);
}
}  // namespace

void resolve_conflicts(FailoverCluster& cluster) {
  SimWorld& world = cluster.world();
  const TopologyPtr newest = cluster.newest();
  for (const NodeInfo& node : newest->nodes) rebuild_keepers(world, node.id);
  for (const ShardInfo& shard : newest->shards) {
    if (cluster.leader(shard.id) != NodeId{}) continue;
    bool is_reported = world.is_removed(shard.primary);  // `status` finds it unreachable
    std::pair<Seq, NodeId> longest;
    for (const NodeInfo& node : newest->nodes) {
      MemberActor* member = cluster.member(node.id, shard.id);
      if (member == nullptr) continue;
      if (awaits_removed_keepers(world, node.id)) {
        cluster.expect_losses(shard.id);
        world.tell({node.id, Role::router, {}}, {node.id, Role::member, shard.id}, ForcePromotion{0, true});
      }
      const MemberStatus status = status_of(*member, world.now_at(node.id));
      const bool is_partial_primary = node.id == shard.primary && status.state == "copying";
      is_reported = is_reported || !status.problem.empty() || is_partial_primary;
      if (member->replica() != nullptr && member->replica()->can_lead())
        longest = std::max(longest, std::pair(status.durable, node.id));
    }
    if (is_reported && longest.second != NodeId{}) cluster.force_promotion(shard.id, longest.second);
  }
}

Platter files_set_aside(SimWorld& world, NodeId node, ShardId shard) {
  Platter platter = world.copy_of_folders(node)[shard].platter;
  platter.files.merge(world.old_folders(node, shard).set_aside);
  std::erase_if(platter.files, [](const auto& file) { return !file.first.ends_with(kSetAsideSuffix); });
  return platter;
}

std::set<std::string> keys_set_aside(FailoverCluster& cluster, NodeId node, ShardId shard) {
  Platter platter = files_set_aside(cluster.world(), node, shard);
  Stopwatch watch;
  SimDisk disk(platter, watch, cluster.random());
  std::set<std::string> keys;
  for (const auto& [name, file] : platter.files) {
    const auto read = read_set_aside(**disk.open(name, false),
                                     [&](const Event& event, Position) { keys.emplace(event.key); });
    if (!read) cluster.violated(name + ": " + read.error().message);
  }
  return keys;
}

}  // namespace dkv::sim
