#include "tests/sim/faults/damage_faults.hpp"

#include <algorithm>
#include <array>

#include "messages/compat.hpp"

namespace dkv::sim {

namespace {
constexpr Duration kOperatorInterval = 4s;
}  // namespace

/// Of one node, or of all.
void DamageFaults::interrupt_disks(NodeId node) {
  ++cluster_.result().damaged;
  const Duration time = random_.between(Duration{100ms}, Duration{5s});
  const bool is_shared = random_.chance(500'000);
  const bool syncs_too = random_.chance(500'000);
  for (const NodeInfo& one : world_.topology().nodes) {
    if (is_shared || one.id == node) world_.interrupt_disk(one.id, time, syncs_too);
  }
  outage_ends_ = std::max(outage_ends_, world_.now() + time);
}

void DamageFaults::break_log(NodeId node) {
  life_.crash(node);
  cluster_.result().damaged += world_.break_log_sector(node, ShardId{1}, "key-");
}

void DamageFaults::damage_any_copy() {
  // They separate the keys of all kinds of clients, and the reserved ones.
  constexpr std::array kBounds{"",      "brief-1", "count-1", "key-2",
                               "key-5", "key-8",   "{pair-2", "\xff\xff\xff"};
  const ShardInfo shard = life_.one_of(cluster_.newest()->shards);
  const std::size_t place = random_.below(shard.replicas.size() + 1);
  const NodeId node = place == 0 ? shard.primary : shard.replicas[place - 1];
  if (!world_.store_of(node, shard.id) || world_.is_damaged(node, shard.id)) return;
  const std::size_t range = random_.below(kBounds.size() - 1);
  const bool is_unopenable = random_.chance(300'000);
  const bool is_read_error = random_.chance(300'000);
  cluster_.damage(node, shard.id, {kBounds.at(range), kBounds.at(range + 1), is_unopenable, is_read_error});
  if (is_unopenable) life_.crash(node);
}

void DamageFaults::act_as_operator() {
  const TopologyPtr newest = cluster_.newest();
  for (const ShardInfo& shard : newest->shards) {
    std::vector<NodeId> trusted = shard.folders.empty() ? shard.replicas : shard.in_sync;
    trusted.push_back(shard.primary);
    const auto is_damaged = [&](NodeId node) {
      return world_.is_damaged(node, shard.id) || world_.has_bad_log_sector(node, shard.id);
    };
    // A sound copy is no help if it reports that it cannot lead (R14, R22). Nor is a damaged one that was set
    // aside while its admission was being decided.
    const auto cannot_lead = [&](NodeId node) {
      MemberActor* member = cluster_.member(node, shard.id);
      if (member == nullptr || is_damaged(node)) return false;
      const ReplicaActor* replica = member->replica();
      if (replica != nullptr && !replica->is_opening() &&
          (replica->is_partial() || replica->head() == Position{}))
        return true;
      const compat::State state = compat::state_of(status_of(*member, world_.now_at(node)));
      return state == compat::State::replaced ||
             (state == compat::State::contradicted && cluster_.result().set_back != 0);
    };
    if (cluster_.leader(shard.id) == NodeId{} && std::ranges::any_of(trusted, is_damaged))
      std::erase_if(trusted, cannot_lead);
    // Until the register names a folder, a primary needs an answer from every copy.
    const bool is_stuck = shard.folders.empty() ? std::ranges::any_of(trusted, is_damaged)
                                                : std::ranges::all_of(trusted, is_damaged);
    if (!is_stuck || world_.now() <= outage_ends_) continue;
    const NodeId node = *std::ranges::find_if(trusted, is_damaged);
    life_.crash(node);
    world_.undo_damage(node, shard.id);
    ++cluster_.result().damage_undone;
  }
  world_.at(world_.now() + kOperatorInterval, [this] { act_as_operator(); });
}

bool DamageFaults::is_active() {
  if (cluster_.result().damaged == 0) return false;
  for (const NodeInfo& node : world_.topology().nodes) {
    for (const ShardInfo& shard : world_.topology().shards) {
      if (world_.is_damaged(node.id, shard.id) || world_.has_bad_log_sector(node.id, shard.id)) return true;
    }
  }
  return world_.now() <= outage_ends_;
}

}  // namespace dkv::sim
