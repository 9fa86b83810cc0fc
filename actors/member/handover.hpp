// A primary's voluntary transfer of its shard to an in-sync replica: on an operator's request, before a
// planned stop, back to the node that stopped, because the node is being removed, or because its copy is
// damaged or its disk is sick. It drains all requests before it asks the register (R16).
#pragma once

#include <optional>
#include <string>

#include "actors/member/in_sync_set.hpp"
#include "actors/member/planned_stop.hpp"
#include "actors/member/proposer.hpp"
#include "actors/member/requester.hpp"

namespace dkv {

class Handover {
 public:
  Handover(const ShardView& view, Proposer& proposer, PlannedStop& stop, MoveBackoff& backoff)
      : view_(view), proposer_(proposer), stop_(stop), backoff_(backoff) {}

  /// While this holds, the member must refuse all requests.
  bool is_active() const { return attempt_.has_value(); }

  /// Whether the term of that epoch has ended because this member asked for it.
  bool has_handed_over(Epoch term) const {
    return term == offered_term_ && view_.shard->primary == offered_to_;
  }

  /// Starts a handover to `to`, or to the best replica if `to` is 0. Replies once, now or when the handover
  /// ends. Requires a serving primary.
  void request(const Requester& requester, NodeId to, const InSyncSet& in_sync, TimePoint now, Effects& out);
  /// Call at the end of each turn of a primary. Starts, proposes or abandons a handover.
  void tick(const InSyncSet& in_sync, TimePoint now, Effects& out);
  /// The proposal has settled, and the view shows the result. The term may have ended before.
  void on_settled(TimePoint now, Effects& out);
  /// Call in every role, after each change of the view. `before` is null for the first topology.
  void on_topology(const ShardInfo* before);
  /// Abandons a handover that has not been proposed yet.
  void cancel(const std::string& reason, Effects& out);

 private:
  struct Attempt {
    std::optional<Requester> requester;
    NodeId to;
    TimePoint deadline;   // for proposing
    bool lends = false;   // see is_loan()
    bool leaves = false;  // G4: this copy also leaves the in-sync set
    Epoch epoch{};        // that the proposal gives up
  };

  bool is_draining() const { return attempt_ && !proposer_.is_pending(Proposal::Kind::hand_over); }
  bool lacks_keepers() const { return view_.isolated && view_.rules.needs_keepers; }
  void start_for_stop(const InSyncSet& in_sync, TimePoint now);
  void start_for_removal(const InSyncSet& in_sync, TimePoint now);
  void start_for_damage(const InSyncSet& in_sync, TimePoint now);
  void start_for_sickness(const InSyncSet& in_sync, TimePoint now, Effects& out);
  void start_for_return(const InSyncSet& in_sync, TimePoint now);
  void propose(const InSyncSet& in_sync, TimePoint now, Effects& out);
  void finish(Errc code, std::string text, Effects& out);

  const ShardView& view_;
  Proposer& proposer_;
  PlannedStop& stop_;
  MoveBackoff& backoff_;
  std::optional<Attempt> attempt_;
  Epoch offered_term_;  // of the last proposal
  NodeId offered_to_;   // likewise
  TimePoint removal_retry_at_{};
  TimePoint damage_retry_at_{};
  TimePoint sickness_retry_at_{};
  NodeId lender_;  // it handed the shard over at a planned stop, and gets it back; 0: nobody
  unsigned return_attempts_ = 0;
  TimePoint return_retry_at_{};
};

}  // namespace dkv
