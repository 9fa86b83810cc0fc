// Which folders hold everything that a shard has acknowledged: so that a test takes away no more than others
// have. It looks at the members while they run, and remembers what those had that have ended.
#pragma once

#include <map>
#include <utility>
#include <vector>

#include "tests/sim/checks/prefix_check.hpp"
#include "tests/sim/world/sim_world.hpp"

namespace dkv::sim {

class KeptCopies {
 public:
  KeptCopies(SimWorld& world, const PrefixCheck& prefixes) : world_(world), prefixes_(prefixes) {}

  /// Takes note of what the node's members have. Before its process ends, too.
  void look_at(NodeId node);
  /// A member is told of this topology.
  void learn(const Topology& topology);
  /// The register is asked for a change, which it may make from now on.
  void asked_for(const TopologyChange& change);
  /// Something was taken from that folder, or it was put back: it counts again once a primary has found it
  /// level, or it leads.
  void was_damaged(NodeId node, ShardId shard) { copies_[{node, shard}].counts = false; }
  /// Whether another node's folder has all that the shard has acknowledged, and the register knows that: a
  /// copy that is not in sync leads only when an operator says so.
  bool others_have_all(NodeId node, ShardId shard);
  /// That member's log has synced everything up to `last`.
  void note_synced(const Address& member, Position last) { synced_[{member.node, member.shard}] = last; }
  /// How many folders have this event on disk. Does not notice a folder that was wiped.
  std::size_t count_holders(ShardId shard, Position event);

 private:
  struct Copy {
    Position last;  // on its disk
    bool counts = true;
  };

  /// Who may lead without an operator, as far as the register goes.
  struct Named {
    std::uint64_t change = 0;  // that made the state which names them
    std::vector<NodeId> nodes;
  };

  void look_at(NodeId node, ShardId shard);

  SimWorld& world_;
  const PrefixCheck& prefixes_;
  std::map<std::pair<NodeId, ShardId>, Copy> copies_;
  // Copy::last is zero while a member's newest frame has not reached any log.
  std::map<std::pair<NodeId, ShardId>, Position> synced_;
  std::map<ShardId, Position> committed_;
  std::map<ShardId, Named> named_;
  std::uint64_t version_ = 0;  // of the newest topology that any member was told of
};

}  // namespace dkv::sim
