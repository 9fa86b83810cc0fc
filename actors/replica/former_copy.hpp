// Whether the folder of a removed copy may be deleted (C6, N7). A node and the simulator both ask here.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <optional>

#include "actors/safety_rule.hpp"
#include "messages/compat.hpp"
#include "messages/reserved/epoch_list.hpp"
#include "topology/cut.hpp"
#include "topology/last_moves.hpp"

namespace dkv {

/// Whether `node` may have copies that `topology` does not give it. A register that was rolled back to its
/// first layout lacks the copies that were added since.
inline bool may_remove_copies(const Topology& topology, NodeId node) {
  return topology.is_changed() ||
         (topology.format_9 && topology.change != 0 && topology.find_node(node) != nullptr);
}

enum class FormerVerdict : std::uint8_t {
  cut,          ///< keep it: the shard's history was cut since
  unmoved,      ///< keep it: its shard is gone, and the last migration did not take all of its writes
  ask_primary,  ///< keep it if the primary's epochs exclude its last committed event
  ahead,        ///< keep it, unless a serving primary shows that the topology was merely stale
  covered,      ///< other copies have its writes
};

/// Whether any shard was. True also if the topology knows of no migration of `shard`.
inline bool was_cut_since_last_move(const Topology& topology, ShardId shard) {
  const Epoch moved = last_move_of(topology, shard).gained;
  return std::ranges::any_of(topology.shards, [&](const ShardInfo& one) { return one.cut >= moved; });
}

/// `epochs` returns the copy's own list. Only a copy of a removed shard needs it.
inline FormerVerdict judge_former_copy(const Topology& topology, ShardId shard, Position head,
                                       Position committed, const std::function<EpochList()>& epochs,
                                       SafetyRule need_proof = {}) {
  const ShardInfo* current = topology.find_shard(shard);
  if (topology.format_9 && current != nullptr && head.epoch > current->epoch) return FormerVerdict::ahead;
  // An earlier cut has lost nothing that this copy has, if the copy saw its shard emptied.
  if (current == nullptr && !was_cut_since_last_move(topology, shard) &&
      has_same_moves(topology, shard, head, epochs()))
    return FormerVerdict::covered;
  if (may_hold_lost_writes(topology, shard, head.epoch)) return FormerVerdict::cut;
  if (!topology.format_9 || !need_proof) return FormerVerdict::covered;
  if (current != nullptr) return FormerVerdict::ask_primary;
  return were_writes_moved(topology, shard, head, committed, epochs()) ? FormerVerdict::covered
                                                                       : FormerVerdict::unmoved;
}

/// Whether the primary serves in the shard's current epoch, and every in-sync replica follows it. `shard` is
/// null if it was removed, and its records may then be in any other. `status_of` returns null for a silent
/// copy.
inline bool are_records_confirmed(const Topology& topology, const ShardInfo* shard,
                                  const std::function<const MemberStatus*(NodeId, ShardId)>& status_of) {
  const auto confirms = [&](const ShardInfo& one) {
    const auto is_sound = [&](NodeId node) {
      const MemberStatus* copy = status_of(node, one.id);
      if (copy == nullptr || copy->epoch != one.epoch || !copy->damage.empty()) return false;
      const compat::State state = compat::state_of(*copy);
      return state != compat::State::damaged && (copy->ready || state == compat::State::read_only);
    };
    return !one.folders.empty() && is_sound(one.primary) && std::ranges::all_of(one.in_sync, is_sound);
  };
  return shard != nullptr ? confirms(*shard) : std::ranges::all_of(topology.shards, confirms);
}

/// Nothing: ask again later. `is_confirmed`: the copies that should have its records serve. `primary_lacks`
/// asks the shard's primary about the copy's last committed event.
inline std::optional<bool> must_keep_former_copy(FormerVerdict verdict, bool is_confirmed,
                                                 const std::function<std::optional<bool>()>& primary_lacks) {
  if (verdict == FormerVerdict::cut) return true;
  if (!is_confirmed) return std::nullopt;
  return verdict == FormerVerdict::ask_primary ? primary_lacks() : verdict != FormerVerdict::covered;
}

/// For a copy that must be kept: whether keys may be missing although nobody has forced that. A cut alone
/// does not tell, unless it follows the removal of the shard (N10), or the register never removed the shard.
inline bool is_of_other_history(const Topology& topology, ShardId shard, FormerVerdict verdict) {
  if (verdict != FormerVerdict::cut) return true;
  return topology.format_9 && topology.find_shard(shard) == nullptr &&
         was_cut_since_last_move(topology, shard);
}

}  // namespace dkv
