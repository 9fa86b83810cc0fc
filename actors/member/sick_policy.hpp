// G2 to G10: which copy a primary should do without, and when it should give way itself. It only advises the
// InSyncSet, the Handover and the Term, which keep the safety rules. See "Sick machines" in README.md.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "actors/member/own_condition.hpp"
#include "actors/member/pace.hpp"
#include "actors/member/probation.hpp"
#include "actors/member/term.hpp"

namespace dkv {

class InSyncSet;

class SickPolicy {
 public:
  struct Refuge {
    NodeId node;
    const char* reason;  // as of reason_to_leave()
  };

  /// Lives for one term. Without ShardView::avoids_sick_nodes() it advises nothing.
  SickPolicy(const ShardView& view, const Term& term, const InSyncSet& in_sync, const PrimaryActor& primary,
             const OwnCondition& own, const MoveBackoff& backoff)
      : view_(view),
        term_(term),
        in_sync_(in_sync),
        primary_(primary),
        own_(own),
        backoff_(backoff),
        pace_(view, primary) {}

  void on_condition(NodeId node, const peer::CopyCondition& condition, TimePoint now);
  void on_grant(NodeId node, TimePoint now) { replicas_[node].heard_at = now; }
  /// A restart ends a probation: it is how operators fix a node.
  void on_ack(NodeId node, std::uint64_t process, TimePoint now);
  void on_dropped(NodeId node, TimePoint now) { replicas_[node].probation.begin(now); }
  void on_admitted(NodeId node, TimePoint now);
  /// Call in each turn, before the questions below.
  void tick(TimePoint now, Effects& out);
  TimePoint wake_at() const { return view_.avoids_sick_nodes() ? pace_.wake_at() : kNever; }

  /// G2, G8, G10: call before a silent or blocking replica is dropped. True if the primary goes quiet
  /// instead.
  bool give_way(TimePoint now, Effects& out);
  /// G10: call if it does not. True if the last in-sync replica must stay a little longer: it reports a busy
  /// disk, which may be a hiccup that hides a fault of this node.
  bool doubts_cause(TimePoint now) const;
  /// G10: one replica is in sync, and the probes say that this node may be unable to send it a large write.
  bool may_strand_writes() const;
  /// The primary must send no heartbeats and propose nothing, so that a replica takes over.
  bool is_quiet() const { return suspected_at_ || is_hung_; }
  bool suspects_own_network() const { return suspected_at_.has_value(); }

  /// G3, G4: why the shard is better off without this copy, which may be the primary's. Otherwise null.
  const char* reason_to_leave(NodeId node, TimePoint now) const;
  /// G3: the replica must not be admitted yet.
  bool holds_back(NodeId node, TimePoint now) const;
  /// G6: commits should keep waiting for the disk or the link of this copy, which may be the primary's.
  bool is_worth_waiting_for(NodeId node, TimePoint now) const;
  /// G7: of an in-sync replica without damage.
  Fitness fitness_of(NodeId node, TimePoint now) const;
  /// G4: the replica to which a sick primary should hand over.
  std::optional<Refuge> refuge(TimePoint now) const;
  /// G4: a lent shard may return to `node`.
  bool allows_return(NodeId node, TimePoint now) const;
  /// Adds the running replicas that are held back, or slow but needed, to the primary's `problem_parts`.
  void explain(TimePoint now, MemberStatus& status) const;

 private:
  struct Replica {
    peer::CopyCondition condition{};
    TimePoint reported_at{};
    TimePoint heard_at{};  // in answer to a heartbeat
    TimePoint acked_at{};
    std::uint64_t process = 0;
    Probation probation{};
  };

  peer::CopyCondition condition_of(NodeId node, TimePoint now) const;
  const char* sickness_of(NodeId node, TimePoint now) const;
  bool has_fresh_grant(NodeId node, TimePoint now) const;
  bool misses_heartbeats(NodeId node, TimePoint now) const;
  bool is_responsive(NodeId node, TimePoint now) const;
  bool is_sound(NodeId node, bool needs_room, TimePoint now) const;
  bool may_spare(NodeId node, const std::vector<NodeId>& replicas, const auto& counts) const;
  bool may_spare(NodeId node, bool needs_room, TimePoint now) const;
  bool is_slow_but_needed(NodeId node, TimePoint now) const;
  bool is_receiving_but_needed(NodeId node, TimePoint now) const;
  bool should_give_way(TimePoint now) const;
  bool has_own_cause(NodeId node, TimePoint now) const;
  bool was_heard_lately(NodeId node, TimePoint now) const;
  bool is_running(NodeId node, TimePoint now) const;
  bool may_be_own_fault(TimePoint now) const;
  bool needs_a_replica() const;
  bool risks_dead_end() const;
  bool is_last_chance(TimePoint now) const;
  bool awaits_takeover(TimePoint now) const;
  bool rests_alone(NodeId node, TimePoint now) const;
  bool do_all_replicas_fail(TimePoint now) const;
  void review_slow_link(TimePoint now, Effects& out);
  void review_own_network(TimePoint now, Effects& out);
  void review_lasting_lag(TimePoint now, Effects& out);
  void review_suspicion(TimePoint now, Effects& out);
  void review_own_disk(TimePoint now, Effects& out);

  const ShardView& view_;
  const Term& term_;
  const InSyncSet& in_sync_;
  const PrimaryActor& primary_;
  const OwnCondition& own_;
  const MoveBackoff& backoff_;
  Pace pace_;
  std::map<NodeId, Replica> replicas_;
  std::optional<TimePoint> suspected_at_;  // G2
  TimePoint suspects_again_at_{};
  TimePoint lagging_since_ = kNever;
  TimePoint awaits_again_at_{};  // G10
  TimePoint reviews_network_at_{};
  std::optional<NodeId> awaited_receiver_;  // G6: behind a slow link
  TimePoint logs_slow_link_at_{};
  bool is_hung_ = false;
};

}  // namespace dkv
