#include "tests/sim/checks/heal_check.hpp"

#include <algorithm>

#include "topology/members.hpp"
#include "topology/zones.hpp"

namespace dkv::sim {

std::string HealCheck::observe(const Envelope& envelope) {
  if (const auto* news = std::get_if<TopologyChanged>(&envelope.message)) {
    if (envelope.to.role == Role::steward) known_[envelope.to.node] = news->topology;
  } else if (const auto* order = std::get_if<ChangeLayout>(&envelope.message)) {
    const rpc::Control& command = order->control;
    if (command.action == rpc::ControlAction::remove_copy) ordered_.emplace(command.shard, command.node);
    if (command.action == rpc::ControlAction::remove_node) ordered_.emplace("", command.node);
  } else if (const auto* proposal = std::get_if<ProposeChange>(&envelope.message)) {
    if (envelope.from.role != Role::steward || !known_.contains(envelope.from.node)) return {};
    for (const ShardEdit& edit : proposal->change.shards) {
      if (auto problem = judge(*known_.at(envelope.from.node), edit); !problem.empty()) return problem;
    }
  }
  return {};
}

std::string HealCheck::judge(const Topology& topology, const ShardEdit& edit) const {
  const ShardInfo* before = topology.find_shard(edit.next.id);
  if (before == nullptr || before->change != edit.expected) return {};  // the register refuses it (R12)
  std::string deleted;
  for (const NodeId node : members_of(*before)) {
    if (is_member(edit.next, node)) continue;
    const std::string& name = topology.find_node(node)->name;
    if (ordered_.contains({before->name, name}) || ordered_.contains({"", name})) return {};
    if (node == before->primary || contains(before->in_sync, node)) deleted = name;
  }
  const std::size_t permanent = members_of(*before).size() - before->stand_ins.size();
  const std::size_t needed = std::min<std::size_t>(permanent, std::max(topology.min_in_sync, 2U));
  const std::size_t left = edit.next.in_sync.size() + 1;
  if (deleted.empty() || left >= needed) return {};
  return "healing deletes the current copy of " + before->name + " on " + deleted + ", and leaves " +
         std::to_string(left) + " of the " + std::to_string(needed) + " that the shard needs";
}

}  // namespace dkv::sim
