// What must hold even after a rollback or a forced command: each acknowledged write that is older than the
// snapshot, or that a disk still had, is readable or set aside, and the copies agree. It writes every key
// once, so that no later write hides a loss.
#pragma once

#include <map>
#include <set>
#include <vector>

#include "tests/sim/checks/migrated_slots.hpp"
#include "tests/sim/runs/failover_cluster.hpp"

namespace dkv::sim {

class UniqueWrites {
 public:
  /// Whether the files of a replaced or removed copy count as set aside.
  enum class OldFolders : bool { ignored, counted };

  explicit UniqueWrites(FailoverCluster& cluster) : cluster_(cluster), world_(cluster.world()) {}

  /// Writes a new key to any node that holds its shard's lease. There may be several.
  void write();
  void on_snapshot();
  /// Call after folders were replaced. Excuses the writes that no remaining disk knows to be committed,
  /// unless they are older than the snapshot and no disk has them at all.
  void on_rollback();
  /// The writes so far to these slots may be lost. If one is, the run has met a known limit.
  void excuse_migrated(const SlotBits& slots);
  /// The violations. Requires a cluster at rest.
  std::vector<std::string> judge(OldFolders old = OldFolders::counted);

 private:
  using Numbers = std::set<std::size_t>;
  struct Write {
    TimePoint sent_at;
    TimePoint acknowledged_at = kNever;
    const char* limit = nullptr;  // the known limit by which it may be lost
  };

  bool has_lost_a_copy(const std::string& key) const;
  Numbers readable_in(const ShardInfo& shard, const Topology& topology, std::vector<std::string>& problems);
  Numbers set_aside(OldFolders old);

  FailoverCluster& cluster_;
  SimWorld& world_;
  std::vector<Write> writes_;  // by the number in the key
  Numbers required_;
  TimePoint snapshot_at_{};
  std::map<NodeId, TopologyPtr> saved_at_snapshot_;
};

}  // namespace dkv::sim
