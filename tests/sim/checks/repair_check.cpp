#include "tests/sim/checks/repair_check.hpp"

namespace dkv::sim {

std::string RepairCheck::observe(const Envelope& envelope) {
  const auto& [from, to] = std::tie(envelope.from, envelope.to);
  if (const auto* report = std::get_if<peer::DamageReport>(&envelope.message)) {
    damaged_sources_.try_emplace({from, report->process, to.node}, world_.is_damaged(to.node, to.shard)
                                                                       ? world_.store_of(to.node, to.shard)
                                                                       : nullptr);
  }
  const auto* answer = std::get_if<peer::SourceChecked>(&envelope.message);
  if (answer == nullptr || answer->epoch == kDamagedSource) return {};
  checked_.insert(to);
  const auto source = damaged_sources_.at({to, answer->process, from.node});
  // Damage that an operator has undone since is forgotten.
  if (source == nullptr || source != world_.store_of(from.node, from.shard) || !source->has_first_damage())
    return {};
  return "node " + std::to_string(from.node.value) + " offered its damaged store as the source of a repair";
}

void RepairCheck::on_release(const Address& address) {
  ReplicaActor* replica = dynamic_cast<MemberActor&>(*world_.actor(address)).replica();
  behind_.erase(address);
  if (replica != nullptr && replica->needs_replacement() && !replica->copy().health().is_damaged())
    behind_.insert(address);
}

std::string RepairCheck::on_rebuild(NodeId node, ShardId shard) {
  const Address address{node, Role::member, shard};
  const std::string what = "the copy on node " + std::to_string(node.value) + " was set aside ";
  if (checked_.erase(address) == 0 && !is_only_behind(node, shard)) return what + "without a checked source";
  const auto& member = dynamic_cast<MemberActor&>(*world_.actor(address));
  return member.primary() == nullptr ? "" : what + "while it was primary";
}

}  // namespace dkv::sim
