// The primary's record of its replicas: their leases, which of them count, and when to drop or admit one.
//
// A counted replica is needed for every commit (R1) and for the lease (R7). The counted set includes every
// replica that the register lists as in sync, or could list once a pending proposal settles (R13, R15).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "actors/member/lease.hpp"
#include "actors/member/proposer.hpp"
#include "actors/member/sick_policy.hpp"
#include "actors/member/source_check.hpp"
#include "actors/member/term.hpp"

namespace dkv {

class PrimaryActor;

class InSyncSet {
 public:
  /// Lives for one term. `primary` must start out counting the in-sync replicas of the view.
  InSyncSet(const ShardView& view, const Term& term, const SourceCheck& sources, Proposer& proposer,
            PrimaryActor& primary, const OwnCondition& own, const MoveBackoff& backoff);

  SickPolicy& policy() { return policy_; }
  const SickPolicy& policy() const { return policy_; }

  void on_grant(NodeId node, const peer::LeaseGrant& grant, TimePoint now);
  /// Returns false if the acknowledgement comes from a replaced folder and must be discarded.
  bool on_ack(NodeId node, const peer::ReplicaAck& ack, TimePoint now);
  /// A proposal to drop or admit `node` has settled. From now on the topology says whether it counts.
  void on_settled(NodeId node);
  /// Recomputes the counted set and gives it to the primary. Call after each change of the topology.
  void update_counted();
  /// Proposes to drop one failed replica or to admit one that has caught up, unless a proposal is pending.
  void review(TimePoint now, Effects& out);

  /// The primary may reply to clients until then. In the past if it has no lease.
  TimePoint lease_ends_at(TimePoint now) const;
  /// The primary has a lease, and its writes are committing.
  bool is_serving(TimePoint now) const;
  /// G10: the last replica is being dropped, and a write that is logged now could keep it from returning.
  bool refuses_requests() const {
    return proposer_.is_pending(Proposal::Kind::drop) && policy_.may_strand_writes();
  }
  /// G6: the primary has a lease, and the next commit waits for a disk or link that is slow but works.
  bool awaits_slow_copy(TimePoint now) const;
  TimePoint grant_ends_at(NodeId node) const { return lease_.until(node); }
  /// Commits have waited for `node` for so long that it must be dropped.
  bool blocks_commits(NodeId node, TimePoint now) const;
  /// How long commits have counted `node` as the candidate for admission. 0 if it is not.
  Duration counted_for(NodeId node, TimePoint now) const {
    return candidate_ == node ? now - candidate_since_ : Duration{};
  }
  bool is_stopping(NodeId node) const;
  /// D1: `node` reports damage.
  bool is_damaged(NodeId node, TimePoint now) const;
  /// A replica that reports no damage is in sync, or is catching up.
  bool has_sound_replica(TimePoint now) const;
  /// The term has lasted long enough for damaged replicas to have reported.
  bool knows_replicas(TimePoint now) const { return now >= term_.began_at() + view_.timing.reconnect_time(); }
  /// `node` is in sync, is neither stopping nor damaged, and its grant is valid.
  bool can_succeed(NodeId node, TimePoint now) const;
  /// A replica can_succeed(). If none is in sync, one that could after its admission is enough.
  bool expects_successor(TimePoint now) const;
  /// G7: the fittest replica that can_succeed() and `qualifies`. Of equally fit ones, a stand-in comes last,
  /// and the longest log first.
  std::optional<NodeId> best_successor(TimePoint now,
                                       const std::function<bool(NodeId)>& qualifies = {}) const;
  /// Every request has been answered, and every event is on the disk of `node`.
  bool is_drained_to(NodeId node) const;

 private:
  struct Replica {
    std::uint64_t incarnation = 0;
    Epoch acked_epoch{};
    Seq readmit_from{};  // the head of the log when it last stopped counting
    bool is_stopping = false;
  };

  /// For the log. Null if the replica is healthy.
  const char* reason_to_drop(NodeId node, TimePoint now) const;
  void drop(NodeId node, const char* reason, TimePoint now, Effects& out);
  void review_candidate(TimePoint now, Effects& out);
  bool is_available(NodeId node, TimePoint now) const;
  bool is_admissible(NodeId node, TimePoint now) const;

  const ShardView& view_;
  const Term& term_;
  const SourceCheck& sources_;
  Proposer& proposer_;
  PrimaryActor& primary_;
  PrimaryLease lease_;
  SickPolicy policy_;
  std::map<NodeId, Replica> replicas_;
  std::vector<NodeId> counted_;
  std::optional<NodeId> candidate_;  // counted, but not yet in sync
  TimePoint candidate_since_{};
  Seq admit_from_;  // what the candidate must have on disk first
};

}  // namespace dkv
