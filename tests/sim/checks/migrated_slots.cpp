#include "tests/sim/checks/migrated_slots.hpp"

#include <memory>
#include <utility>

namespace dkv::sim {

void MigratedSlots::Changes::add(const Topology& topology) {
  if (topology.version < since->version || topology.slots == since->slots) return;
  for (std::size_t slot = 0; slot < kSlotCount; ++slot) {
    if (topology.slots[slot] != since->slots[slot]) slots.set(slot);
  }
}

void MigratedSlots::on_snapshot() {
  if (fork_) {  // a rollback to this snapshot would bring both histories back
    snapshot_ = fork_;
    return;
  }
  TopologyPtr newest;
  for (const NodeInfo& node : world_.topology().nodes) {
    const TopologyPtr saved = world_.topology_at(node.id);
    if (saved && (!newest || saved->version > newest->version)) newest = saved;
  }
  snapshot_ = Changes{newest ? newest : std::make_shared<const Topology>(world_.topology()), {}};
}

void MigratedSlots::on_rollback() {
  observe();
  fork_ = std::exchange(snapshot_, std::nullopt);
}

void MigratedSlots::observe() {
  for (const NodeInfo& node : world_.topology().nodes) {
    const TopologyPtr saved = world_.topology_at(node.id);
    if (saved && snapshot_) snapshot_->add(*saved);
    if (saved && fork_) fork_->add(*saved);
  }
}

SlotBits MigratedSlots::end_fork() {
  observe();
  const std::optional<Changes> ended = std::exchange(fork_, std::nullopt);
  return ended ? ended->slots : SlotBits{};
}

}  // namespace dkv::sim
