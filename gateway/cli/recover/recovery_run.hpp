// Carries out a recovery with the requests of `promote`, `node keepers`, `shard` and `node remove`. It plans
// again before each forced step, and prints its progress to stderr.
#pragma once

#include <chrono>
#include <set>

#include "gateway/cli/global_options.hpp"
#include "gateway/recovery/recover/recovery_plan.hpp"

namespace dkv::cli {

class RecoveryRun {
 public:
  /// The deadline of `client` limits each step that makes no progress.
  RecoveryRun(GlobalOptions options, ClientOptions client, RecoveryRequest request);

  /// Awaits the ordinary failovers, and plans the rest. Changes nothing. Errors: those of plan_recovery().
  Result<RecoveryPlan> prepare();
  /// Returns a new plan, of what is still left. The recovery is finished if that has no next steps. Errors:
  /// also check_no_greater_loss().
  Result<RecoveryPlan> carry_out(const RecoveryPlan& confirmed);

  /// Whether a request that changes the cluster may have taken effect.
  bool has_begun() const { return has_begun_; }

 private:
  struct Review {
    ClusterView view;
    RecoveryPlan plan;
  };

  Result<ClusterView> look();
  Result<Review> review(bool has_waited);
  Result<void> check_not_frozen(const Review& review) const;
  Result<std::string> send(const NodeInfo& node, const rpc::Control& command);

  Result<void> rebuild_keepers(Review now);
  Result<void> force_promotions(const Review& now, Error& last_refusal);
  Result<Review> restore_service();

  Result<void> submit(const rpc::Control& command, const Review& now);
  Result<void> replace_keepers(const RecoveryPlan& plan);
  Result<void> swap_copies(const Review& now);
  Result<void> remove_nodes(const Review& now);
  Result<void> make_changes();
  Result<RecoveryPlan> await_settled();

  GlobalOptions options_;
  ClientOptions client_;
  RecoveryRequest request_;
  const RecoveryPlan* confirmed_ = nullptr;  // during carry_out()
  std::set<ShardId> forced_;
  bool has_begun_ = false;
};

}  // namespace dkv::cli
