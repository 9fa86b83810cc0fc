// A member's identity, and what it last heard from the register. MemberActor and RegisterListener update it;
// the other components only read it.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "actors/member/lease_timing.hpp"
#include "actors/member/node_verdicts.hpp"
#include "actors/member/rules.hpp"
#include "actors/runtime/actor.hpp"
#include "actors/runtime/request_thread.hpp"
#include "actors/store/copy_health.hpp"
#include "topology/members.hpp"
#include "topology/stand_ins.hpp"

namespace dkv {

struct ShardView {
  Address self;
  std::uint64_t process = 0;
  std::uint64_t incarnation = 0;  // of this member's folder
  LeaseTiming timing;
  MemberRules rules;
  std::shared_ptr<CopyHealth> health = std::make_shared<CopyHealth>();
  std::shared_ptr<NodeVerdicts> verdicts = std::make_shared<NodeVerdicts>();
  std::size_t routers = 1;
  std::uint64_t node_process = 0;

  TimePoint started_at{};
  bool isolated = true;         // from a majority of the keepers
  TimePoint connected_since{};  // to that majority
  bool is_superseded = false;   // N4: an operator has replaced the history of `topology`
  Fitness fitness{};            // G7: of this copy
  TopologyPtr topology{};
  /// Points into `topology`. Null until the first topology arrives; all functions below require it.
  const ShardInfo* shard = nullptr;

  bool is_registered_primary() const { return shard->primary == self.node; }
  bool is_in_sync(NodeId node) const { return contains(shard->in_sync, node); }
  bool is_volatile() const { return shard->store == StoreKind::memory; }
  /// G2 to G4 apply.
  bool avoids_sick_nodes() const { return !is_volatile() && !shard->replicas.empty(); }
  /// G9: this node's disk does not answer.
  bool has_hung_disk(TimePoint now) const {
    return verdicts->is_stalled(self.node, now) || (verdicts->is_read_hung(now) && rules.test_reads);
  }
  /// G7: how well a copy without damage would lead, by its report and this node's verdicts.
  Fitness fitness_of(NodeId node, const peer::CopyCondition& condition, TimePoint now) const {
    if (!rules.rank_successors) return Fitness::sound;
    if (is_drained(*topology, node)) return Fitness::drained;
    const bool has_bad_link =
        node == self.node ? verdicts->is_own_network_bad(now) : verdicts->is_hard_to_reach(node, now);
    if (has_bad_link || condition.is_slow || condition.is_full || verdicts->is_sick(node, now))
      return Fitness::sick;
    return condition.is_busy || condition.is_low ? Fitness::doubtful : Fitness::sound;
  }
  /// False if the register names another folder for this node, or none.
  bool has_registered_folder() const { return knows_folder(*shard, self.node, incarnation); }
  /// The register says that this folder holds every committed event.
  bool is_eligible() const {
    return has_registered_folder() && (is_registered_primary() || is_in_sync(self.node));
  }

  std::vector<NodeId> other_members() const {
    std::vector<NodeId> nodes = shard->replicas;
    nodes.push_back(shard->primary);
    std::erase(nodes, self.node);
    return nodes;
  }
  /// A report, handover or survey may outlast the removal of its node.
  std::string node_name(NodeId node) const {
    const NodeInfo* found = topology->find_node(node);
    return found != nullptr ? found->name : "removed node " + std::to_string(node.value);
  }

  void tell_routers(const Message& message, Effects& out) const {
    for (std::size_t i = 0; i < routers; ++i) out.send(router_address(self.node, i), Message(message));
  }

  /// Logs `text` after the shard's name.
  void log(LogLevel level, const std::string& text, Effects& out) const {
    out.log(level, "shard " + shard->name + ": " + text);
  }
};

}  // namespace dkv
