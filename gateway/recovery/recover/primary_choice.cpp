#include "gateway/recovery/recover/primary_choice.hpp"

#include <algorithm>
#include <tuple>

#include "messages/compat.hpp"
#include "topology/stand_ins.hpp"
#include "topology/zones.hpp"

namespace dkv {

namespace {

enum class CopyKind : std::uint8_t {
  sound,
  unopened,
  empty,
  partial,   ///< it was receiving a snapshot
  unfilled,  ///< it was added, and has never been in sync
  damaged,
};

struct SurvivingCopy {
  NodeId node;
  CopyKind kind = CopyKind::unopened;
  Position end{};
  bool is_in_sync = false;
  bool is_contradicted = false;
};

using SurvivingCopies = std::vector<SurvivingCopy>;

CopyKind kind_of_copy(const ShardInfo& shard, NodeId node, const MemberStatus* copy) {
  if (copy == nullptr) return CopyKind::unopened;
  const compat::State state = compat::state_of(*copy);
  if (is_damaged(*copy) || state == compat::State::failed) return CopyKind::damaged;
  if (!is_known(*copy)) return CopyKind::unopened;
  // Once its primary is silent, a replica's state no longer shows the snapshot.
  if (state == compat::State::copying || (!copy->primary && copy->copied_bytes != 0))
    return CopyKind::partial;
  if (copy->durable == Seq{}) return CopyKind::empty;
  return contains(shard.new_copies, node) ? CopyKind::unfilled : CopyKind::sound;
}

bool was_in_sync(const ShardInfo& shard, const SurvivingCopy& copy, const PrimaryChoice* earlier) {
  if (!shard.folders.empty())
    return has_current_copy(shard, copy.node) && folder_of(shard, copy.node) != nullptr;
  if (earlier == nullptr || !earlier->in_sync.contains(copy.node)) return false;
  return copy.kind == CopyKind::unopened || copy.end.seq >= earlier->in_sync.at(copy.node);
}

SurvivingCopies surviving_copies(const ClusterView& view, const ShardInfo& shard,
                                 const std::vector<NodeId>& lost, const PrimaryChoice* earlier) {
  SurvivingCopies copies;
  for (const NodeId node : members_of(shard)) {
    if (contains(lost, node)) continue;
    const MemberStatus* status = view.member(node, shard.id);
    SurvivingCopy& copy = copies.emplace_back(SurvivingCopy{node, kind_of_copy(shard, node, status)});
    const compat::State state = status != nullptr ? compat::state_of(*status) : compat::State::starting;
    if (status != nullptr) copy.end = {status->epoch, status->durable};
    copy.is_contradicted = state == compat::State::contradicted;
    copy.is_in_sync = (copy.kind == CopyKind::sound || copy.kind == CopyKind::unopened) &&
                      state != compat::State::replaced && was_in_sync(shard, copy, earlier);
  }
  return copies;
}

/// The sound copy with the longest log. Before a rebuild of the keepers it may be one that is not open yet.
const SurvivingCopy* best_surviving_copy(const Topology& topology, const ShardInfo& shard,
                                         const SurvivingCopies& copies, const ChoiceContext& context,
                                         const PrimaryChoice* earlier) {
  const auto rank = [&](const SurvivingCopy& copy) {
    const NodeId node = copy.node;
    const auto promoted = context.promotions.find(node);
    // While the register trusts some folders, a copy does not report the epoch of its last event.
    return std::tuple(copy.is_in_sync && !shard.folders.empty(), copy.end, copy.is_in_sync,
                      earlier != nullptr && earlier->primary == node,
                      !is_drained(topology, node) && !contains(topology.leaving, node), node == shard.primary,
                      ~(promoted == context.promotions.end() ? 0 : promoted->second));
  };
  const SurvivingCopy* best = nullptr;
  for (const SurvivingCopy& copy : copies) {
    if (copy.kind != CopyKind::sound && copy.kind != CopyKind::unopened) continue;
    if (best == nullptr || rank(copy) > rank(*best)) best = &copy;
  }
  return best;
}

/// A log contains every shorter one that ends in the same epoch.
bool covers_copy_in_sync(const SurvivingCopy& best, const SurvivingCopies& copies) {
  return best.is_in_sync || std::ranges::any_of(copies, [&](const SurvivingCopy& copy) {
           return copy.is_in_sync && copy.kind == CopyKind::sound && copy.end.epoch == best.end.epoch;
         });
}

/// Why `best` must not be forced.
ShardObstacle obstacle_to_forcing(const SurvivingCopy* best, const SurvivingCopies& copies) {
  if (copies.empty()) return ShardObstacle::no_copy;
  if (best == nullptr) {
    const auto is_empty = [](const SurvivingCopy& copy) { return copy.kind == CopyKind::empty; };
    return std::ranges::all_of(copies, is_empty) ? ShardObstacle::empty : ShardObstacle::incomplete;
  }
  if (best->is_contradicted) return ShardObstacle::histories;
  if (best->kind == CopyKind::unopened || covers_copy_in_sync(*best, copies)) return ShardObstacle::none;
  for (const SurvivingCopy& copy : copies) {
    if (copy.kind == CopyKind::sound && copy.end.epoch != best->end.epoch) return ShardObstacle::histories;
    const bool is_unreadable = copy.kind == CopyKind::damaged && copy.end.seq == Seq{};
    const bool is_excluded = copy.kind == CopyKind::damaged || copy.kind == CopyKind::unfilled;
    if (is_unreadable || (is_excluded && copy.end > best->end)) return ShardObstacle::incomplete;
  }
  return ShardObstacle::none;
}

/// Whether the members may still find a primary without an operator (actors/member/README.md, Restarts).
bool may_elect_itself(const ShardInfo& shard, const SurvivingCopies& copies, const ChoiceContext& context,
                      const PrimaryChoice* earlier) {
  const bool has_all_members = copies.size() == members_of(shard).size();
  if (context.rebuilds_keepers) return has_all_members;
  const bool was_awaited = earlier != nullptr && earlier->action != ShardAction::keep &&
                           earlier->action != ShardAction::elect && earlier->epoch == shard.epoch;
  if (context.has_waited || was_awaited) return false;
  if (has_all_members || (shard.store == StoreKind::memory && !contains(context.lost, shard.primary)))
    return true;
  return !shard.folders.empty() && std::ranges::any_of(copies, &SurvivingCopy::is_in_sync);
}

}  // namespace

PrimaryChoice choose_primary(const ClusterView& view, const ShardInfo& shard, const ChoiceContext& context,
                             const PrimaryChoice* earlier) {
  const SurvivingCopies copies = surviving_copies(view, shard, context.lost, earlier);
  PrimaryChoice choice{.shard = shard.id, .epoch = shard.epoch, .risk = write_risk(view, shard)};
  for (const SurvivingCopy& copy : copies) {
    if (copy.is_in_sync) choice.in_sync[copy.node] = copy.end.seq;
  }
  const NodeInfo* server = context.rebuilds_keepers ? nullptr : view.server_of(shard.id);
  if (server != nullptr && server->id == shard.primary &&
      view.member(server->id, shard.id)->epoch >= shard.epoch) {
    choice.action = ShardAction::keep;
    choice.primary = server->id;
    choice.is_complete = true;
    return choice;
  }
  const auto is_unopened = [](const SurvivingCopy& copy) { return copy.kind == CopyKind::unopened; };
  if (!context.rebuilds_keepers && std::ranges::any_of(copies, is_unopened)) {
    choice.obstacle = ShardObstacle::opening;
    return choice;
  }
  const SurvivingCopy* best = best_surviving_copy(*view.topology, shard, copies, context, earlier);
  if (may_elect_itself(shard, copies, context, earlier)) {
    choice.action = ShardAction::elect;
  } else {
    choice.obstacle = obstacle_to_forcing(best, copies);
    if (choice.obstacle != ShardObstacle::none) return choice;
    choice.action = ShardAction::force;
  }
  choice.primary = best != nullptr ? best->node : shard.primary;
  if (choice.action == ShardAction::force) choice.risk = write_risk(view, shard, choice.primary);
  choice.is_complete = best != nullptr && covers_copy_in_sync(*best, copies);
  if (best != nullptr && best->kind == CopyKind::sound) choice.last_event = best->end.seq;
  return choice;
}

bool risks_more(const PrimaryChoice& now, const PrimaryChoice* confirmed) {
  if (now.action != ShardAction::force || now.is_complete) return false;
  return confirmed == nullptr || confirmed->action != ShardAction::force || confirmed->is_complete ||
         now.last_event < confirmed->last_event;
}

}  // namespace dkv
