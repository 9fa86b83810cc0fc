// What a recovery may have lost, and the steps that bring it back. Does no I/O.
//
// No run stores its plan. A later one sees only that the topology records a cut or a rebuild, and not how
// complete the promoted copy was. So it answers `unknown`.
#pragma once

#include <string>
#include <vector>

#include "gateway/recovery/recover/named_nodes.hpp"
#include "gateway/recovery/recover/recovery_plan.hpp"

namespace dkv {

/// The latest epoch of the shard that may have begun without some acknowledged writes. 0: there was none.
Epoch last_cut_of(const Topology& topology, const ShardInfo& shard);
/// The latest of all shards.
Epoch last_cut_of(const Topology& topology);

/// Whether an earlier run may have forced the shard to continue without these nodes. False if the topology
/// proves that they were all still in the cluster after its last cut.
bool may_follow_cut(const Topology& topology, const ShardInfo& shard, const NamedNodes& named);
/// The same for the last rebuild of the keepers.
bool may_follow_rebuild(const Topology& topology, const NamedNodes& named);
/// Whether nothing links the shard's cut to these nodes: they are not its members, and have other copies or
/// seats. A first run usually finds that, but so does one that follows a half-finished replacement.
bool is_cut_unrelated(const Topology& topology, const ShardInfo& shard, const NamedNodes& named);

/// Whether the nodes check tokens.
bool has_users(const ClusterView& view);

struct LossAccount {
  TopologyPtr topology;
  std::vector<PrimaryChoice> shards{};  // how each got its primary, in the order of the topology
  WriteRisk writes = WriteRisk::no;     // the worst of those
  WriteRisk users = WriteRisk::no;      // and their tokens and grants
  WriteRisk settings = WriteRisk::no;
};

/// `last` is the plan after `shown` was carried out, or else `shown` again.
LossAccount account_of_recovery(const RecoveryPlan& shown, const RecoveryPlan& last);
/// For `rebuild-keepers`.
LossAccount account_of_rebuild(const ClusterView& view);

/// Always covers writes, users and settings. Its commands are optional, and can be run in this order.
std::vector<NextStep> steps_for_losses(const LossAccount& account);

}  // namespace dkv
