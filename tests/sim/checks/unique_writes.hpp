// What must hold even after a rollback or a forced command: each acknowledged write that a disk still had is
// readable or set aside, and the copies agree. It writes every key once, so that no later write hides a loss.
#pragma once

#include <set>
#include <vector>

#include "tests/sim/runs/failover_cluster.hpp"

namespace dkv::sim {

class UniqueWrites {
 public:
  /// Whether the files of a replaced or removed copy count as set aside.
  enum class OldFolders : bool { ignored, counted };

  explicit UniqueWrites(FailoverCluster& cluster) : cluster_(cluster), world_(cluster.world()) {}

  /// Writes a new key to any node that holds its shard's lease. There may be several.
  void write();
  /// Call before folders are replaced, with each newer topology that a keeper has accepted. It excuses the
  /// writes whose slots that topology moves: their source cannot know that the destination is rolled back at
  /// this moment.
  void excuse_moved(const Topology& accepted);
  /// Call after folders were replaced. Excuses the writes that no remaining disk knows to be committed.
  void on_rollback();
  /// The violations. Requires a cluster at rest.
  std::vector<std::string> judge(OldFolders old = OldFolders::counted);

 private:
  using Numbers = std::set<std::size_t>;
  struct Write {
    TimePoint sent_at;
    TimePoint acknowledged_at = kNever;
  };

  Numbers readable_in(const ShardInfo& shard, const Topology& topology, std::vector<std::string>& problems);
  Numbers set_aside(OldFolders old);

  FailoverCluster& cluster_;
  SimWorld& world_;
  std::vector<Write> writes_;  // by the number in the key
  Numbers required_;
  Numbers unprotected_;  // only copies that were out of sync during their migration still had them
};

}  // namespace dkv::sim
