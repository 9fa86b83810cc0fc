// The known limit of a rollback: keys can be lost if their slots have migrated since the snapshot. This finds
// those slots, in either history, until the histories meet.
#pragma once

#include <bitset>
#include <optional>

#include "tests/sim/world/sim_world.hpp"

namespace dkv::sim {

using SlotBits = std::bitset<kSlotCount>;

class MigratedSlots {
 public:
  explicit MigratedSlots(const SimWorld& world) : world_(world) {}

  void on_snapshot();
  /// Call before folders are replaced. Requires a snapshot since the last call.
  void on_rollback();
  /// Reads the topologies that the nodes have saved. Call it more often than a slot can leave and return.
  void observe();
  /// The histories have met, or the run ends. Returns no slots if there was no rollback since the last call.
  SlotBits end_fork();

  bool has_fork() const { return fork_.has_value(); }

 private:
  struct Changes {
    TopologyPtr since;
    SlotBits slots;

    void add(const Topology& topology);
  };

  const SimWorld& world_;
  std::optional<Changes> snapshot_;  // that no rollback has used yet
  std::optional<Changes> fork_;
};

}  // namespace dkv::sim
