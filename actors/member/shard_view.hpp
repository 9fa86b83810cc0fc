// A member's identity, and what it last heard from the register. MemberActor updates it; its components only
// read it.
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

  TimePoint started_at{};
  bool isolated = true;         // from a majority of the keepers
  TimePoint connected_since{};  // to that majority
  bool has_sick_disk = false;   // G4
  TopologyPtr topology{};
  /// Points into `topology`. Null until the first topology arrives; all functions below require it.
  const ShardInfo* shard = nullptr;

  bool is_registered_primary() const { return shard->primary == self.node; }
  bool is_in_sync(NodeId node) const { return contains(shard->in_sync, node); }
  bool is_volatile() const { return shard->store == StoreKind::memory; }
  /// G2 to G4 apply.
  bool avoids_sick_nodes() const {
    return topology->resilience && !is_volatile() && !shard->replicas.empty();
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
  const std::string& node_name(NodeId node) const { return topology->find_node(node)->name; }

  void tell_routers(const Message& message, Effects& out) const {
    for (std::size_t i = 0; i < routers; ++i) out.send(router_address(self.node, i), Message(message));
  }

  /// Logs `text` after the shard's name.
  void log(LogLevel level, const std::string& text, Effects& out) const {
    out.log(level, "shard " + shard->name + ": " + text);
  }
};

}  // namespace dkv
