#include "gateway/common/admin/layout_warnings.hpp"

#include <algorithm>

#include "gateway/text/escaping.hpp"
#include "messages/compat.hpp"
#include "topology/fills.hpp"
#include "topology/members.hpp"
#include "topology/plan/plan.hpp"
#include "topology/stand_ins.hpp"

namespace dkv::admin {

namespace {

/// Removing what is not there succeeds, but the name may be misspelt.
Warning nothing_removed(const char* kind, const std::string& name) {
  return {kNothingRemoved,
          std::string("there is no ") + kind + " \"" + escape_controls(name) + "\", so nothing was removed"};
}

Warnings warnings_of_node_move(LayoutChannel& channel, const Topology& topology,
                               const rpc::Control& command) {
  const auto step = next_step(topology, command, {});
  if (!step || !step->change || !channel.is_running(command.node)) return {};
  const bool is_only_keeper =
      topology.keepers.size() == 1 && topology.keepers.front().node == topology.find_node(command.node)->id;
  return {{"node_still_running",
           command.node + " is still running at its old addresses. Restart it at the new ones with --join" +
               (is_only_keeper ? ". It is the only keeper: if the new address is wrong, start it with --host "
                                 "ADDRESS and move it again"
                               : "")}};
}

Warnings warnings_of_node_removal(LayoutChannel& channel, const Topology& topology, const std::string& node) {
  if (topology.find_node(node) == nullptr) return {nothing_removed("node", node)};
  const auto has_cut = [](const ShardInfo& shard) { return shard.cut != Epoch{}; };
  if (std::ranges::none_of(topology.shards, has_cut) || channel.is_running(node)) return {};
  return {
      {"folder_may_have_writes",
       "if " + node +
           " has been down since before a forced promotion, only its data folder may have some acknowledged "
           "writes. Before you delete it, read it with: distrikv export --data DIR"}};
}

Warnings warnings_of_copy_removal(LayoutChannel& channel, const Topology& topology,
                                  const rpc::Control& command) {
  const ShardInfo* shard = topology.find_shard(command.shard);
  const NodeInfo* node = topology.find_node(command.node);
  // With a required number of copies, the command waits for them.
  if (shard == nullptr || node == nullptr || !contains(shard->in_sync, node->id) ||
      compat::min_copies(command) > 1)
    return {};
  const auto can_take_over = [&](NodeId other) {
    return other != node->id && channel.is_running(topology.find_node(other)->name);
  };
  if (std::ranges::any_of(shard->in_sync, can_take_over)) return {};
  return {{"last_replica", "shard " + shard->name +
                               " has no other running replica that is in sync, so it cannot fail over. To "
                               "add one, run: distrikv shard add-copy " +
                               shard->name + " NODE"}};
}

Warnings warnings_of_new_shard(const Topology& topology, const rpc::Control& command) {
  const bool is_volatile = compat::store_name(command) == name_of(StoreKind::memory);
  const bool has_source = std::ranges::any_of(topology.slots, [&](ShardId owner) {
    return (topology.find_shard(owner)->store == StoreKind::memory) == is_volatile;
  });
  if (has_source || topology.find_shard(command.shard) != nullptr) return {};
  return {
      {"shard_gets_no_slots",
       "shard " + command.shard +
           " gets no slots: slots cannot migrate between volatile and durable shards. Remove it and add it " +
           (is_volatile ? "without" : "with") + " --volatile"}};
}

Warnings layout_warnings(LayoutChannel& channel, const Topology& topology, const rpc::Control& command) {
  switch (command.action) {
    case rpc::ControlAction::move_node:
      return warnings_of_node_move(channel, topology, command);
    case rpc::ControlAction::remove_node:
      return warnings_of_node_removal(channel, topology, command.node);
    case rpc::ControlAction::remove_copy:
      return warnings_of_copy_removal(channel, topology, command);
    case rpc::ControlAction::add_shard:
      return warnings_of_new_shard(topology, command);
    case rpc::ControlAction::remove_shard:
      if (topology.find_shard(command.shard) != nullptr) return {};
      return {nothing_removed("shard", command.shard)};
    default:
      return {};
  }
}

/// Why a command that succeeds has changed nothing.
const char* why_no_effect(rpc::ControlAction action) {
  switch (action) {
    case rpc::ControlAction::stop_moves:
      return "there is no move of slots or copies to stop. To stop the copies of healing, run: distrikv heal "
             "off";
    case rpc::ControlAction::rebalance:
      return "the slots and primaries are as even as they can be now";
    case rpc::ControlAction::rebalance_copies:
      return "no move would spread the copies more evenly";
    default:
      return "the cluster is already as this command asks";
  }
}

/// Whether this value of Topology::move_rate would hold back anything that is moving now.
bool would_slow_a_move(Topology topology, std::uint64_t rate) {
  if (topology.placement != 0 && topology.goal != topology.slots) return true;
  topology.move_rate = rate;
  return std::ranges::any_of(topology.shards, [&](const ShardInfo& shard) {
    return std::ranges::any_of(shard.replicas, [&](NodeId node) {
      const bool is_move = is_stand_in(shard, node) && pair_of(shard, node)->is_move;
      return fill_rate(topology, shard, node) == rate && (rate != 0 || is_move);
    });
  });
}

/// Empty, or what goes on after the command has succeeded.
std::string sequel_of(const Topology& topology, const rpc::Control& command) {
  if (command.action == rpc::ControlAction::limit_moves && !command.only_tells) {
    const std::uint64_t rate = compat::move_rate_kib(command);
    if (rate == kAnyMoveRate || would_slow_a_move(topology, rate)) return {};
    return std::string("this affects nothing that is moving now. The ") + (rate == 0 ? "pause" : "limit") +
           " applies to later moves, until you run: distrikv rebalance --resume";
  }
  if (rpc::concerns_compression(command.action) && !command.only_tells)
    return "this applies to new writes. To convert the stored values, run: distrikv compact";
  if (command.action != rpc::ControlAction::add_copy || command.only_tells) return {};
  const ShardInfo* shard = topology.find_shard(command.shard);
  const NodeInfo* node = topology.find_node(command.node);
  if (shard != nullptr && node != nullptr && has_current_copy(*shard, node->id)) return {};
  return "the copy of shard " + command.shard + " on " + command.node +
         " is filling; it can take over once it is in sync";
}

}  // namespace

Outcome foresee_outcome(LayoutChannel& channel, const Topology& topology, const rpc::Control& command) {
  Outcome outcome{{}, layout_warnings(channel, topology, command)};
  if (std::string sequel = sequel_of(topology, command); !sequel.empty())
    outcome.notes.push_back(std::move(sequel));
  return outcome;
}

std::string no_effect_note(rpc::ControlAction action) {
  return std::string("nothing was changed: ") + why_no_effect(action);
}

}  // namespace dkv::admin
