// All that follows from "these nodes are lost for good", as a pure function of the cluster's view. Nothing is
// stored between runs, so a recovery that was interrupted is planned again from where it stopped.
#pragma once

#include <string>
#include <vector>

#include "gateway/cli/recover/primary_choice.hpp"
#include "gateway/cli/recover/replacement_plan.hpp"

namespace dkv::cli {

struct RecoveryRequest {
  std::vector<std::string> lost;  // distinct names; some may have been removed already
  bool allows_fewer_copies = false;
};

/// What the operator must do before the recovery can finish.
struct NextStep {
  std::string text;
  /// The words of `distrikv` commands, to be run in this order.
  std::vector<std::string> commands{};
};

struct RecoveryPlan {
  TopologyPtr topology;
  std::vector<NodeId> lost{};
  bool rebuilds_keepers = false;
  std::vector<PrimaryChoice> primaries{};  // in the order of the topology's shards
  ReplacementPlan replacements{};
  std::vector<std::string> voteless_keepers{};  // they run, but not with the folders that have their votes
  std::vector<NextStep> next_steps{};           // empty if this plan finishes the recovery

  /// Null if the shard is new.
  const PrimaryChoice* choice_for(ShardId shard) const;
  bool changes_seats() const;
  bool changes_anything() const;
};

/// `has_waited`: the cluster has had the time for an ordinary failover. `confirmed` is the plan that the
/// operator has agreed to, or null.
/// Errors: bad_request if a lost node answers, or a name is unknown. unavailable for what may pass: another
/// node is silent, or the survivors still hear a lost one or do not reach each other.
Result<RecoveryPlan> plan_recovery(const ClusterView& view, const RecoveryRequest& request, bool has_waited,
                                   const RecoveryPlan* confirmed = nullptr);

/// Errors: unavailable if `now` forces a step that may lose more than `confirmed` has shown.
Result<void> check_no_greater_loss(const RecoveryPlan& now, const RecoveryPlan& confirmed);

std::vector<std::string> names_of(const Topology& topology, const std::vector<NodeId>& nodes);

}  // namespace dkv::cli
