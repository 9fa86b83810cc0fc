// All that follows from "these nodes are lost for good", as a pure function of the cluster's view. Nothing is
// stored between runs, so a recovery that was interrupted is planned again from where it stopped.
#pragma once

#include <string>
#include <vector>

#include "gateway/recovery/recover/primary_choice.hpp"
#include "gateway/recovery/recover/replacement_plan.hpp"

namespace dkv {

struct RecoveryRequest {
  std::vector<std::string> lost;  // distinct names; some may have been removed or replaced already
  bool allows_fewer_copies = false;
};

/// Something for the operator to do.
struct NextStep {
  std::string text;
  /// The words of `distrikv` commands, to be run in this order.
  std::vector<std::string> commands{};
  std::string join_command{};  // starts a new node, before those commands
};

struct LaggingCopy {
  ShardId shard;
  NodeId node;
};

struct RecoveryPlan {
  TopologyPtr topology;
  std::vector<NodeId> lost{};
  std::vector<NodeId> replaced{};  // they were named as lost, but answer again
  bool rebuilds_keepers = false;
  std::vector<PrimaryChoice> primaries{};  // in the order of the topology's shards
  ReplacementPlan replacements{};
  std::vector<std::string> voteless_keepers{};  // they run, but not with the folders that have their votes
  std::vector<LaggingCopy> lagging_copies{};    // of shards that serve: they run, but are not in sync
  std::vector<NextStep> next_steps{};           // empty if this plan finishes the recovery
  std::vector<NextStep> later_steps{};          // the recovery finishes without them
  bool follows_rebuild = false;                 // an earlier run may have rebuilt the keepers
  bool has_users = false;

  /// Null if the shard is new.
  const PrimaryChoice* choice_for(ShardId shard) const;
  bool changes_seats() const;
  bool changes_anything() const;
  /// Whether there is nothing to wait for: no election, no copy that catches up and no keeper without a vote.
  bool is_settled() const;
};

/// `has_waited`: the cluster has had the time for an ordinary failover. `confirmed` is the plan that the
/// operator has agreed to, or null.
/// Errors: those of check_named_nodes(). unavailable if the survivors do not reach each other.
Result<RecoveryPlan> plan_recovery(const ClusterView& view, const RecoveryRequest& request, bool has_waited,
                                   const RecoveryPlan* confirmed = nullptr);

/// Errors: unavailable if `now` forces a step that may lose more than `confirmed` has shown.
Result<void> check_no_greater_loss(const RecoveryPlan& now, const RecoveryPlan& confirmed);

std::vector<std::string> node_names_of(const Topology& topology, const std::vector<NodeId>& nodes);

}  // namespace dkv
