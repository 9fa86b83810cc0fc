// How a replica becomes primary: it waits for its timer, verifies its copy, and asks the register for an
// epoch. Only the process that proposed an epoch may lead it (R6).
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "actors/member/election_timer.hpp"
#include "actors/member/lease_grantor.hpp"
#include "actors/member/planned_stop.hpp"
#include "actors/member/proposer.hpp"
#include "actors/member/requester.hpp"
#include "actors/member/surveyor.hpp"

namespace dkv {

class ReplicaActor;

class Election {
 public:
  /// The right to lead.
  struct Mandate {
    Epoch epoch;
    TimePoint serves_from;  // R10: no earlier primary has a lease from then on
    bool restarts_empty;    // a volatile shard has lost all its copies
    std::uint64_t name;     // of the epoch
  };

  Election(const ShardView& view, const LeaseGrantor& grantor, const PlannedStop& stop, Proposer& proposer,
           Surveyor& surveyor, ElectionTimer timer)
      : view_(view),
        grantor_(grantor),
        stop_(stop),
        proposer_(proposer),
        surveyor_(surveyor),
        timer_(timer) {}

  /// Call at the end of each turn of a replica. If it returns a mandate, the member must become primary at
  /// once.
  std::optional<Mandate> tick(const ReplicaActor& replica, TimePoint now, Effects& out);
  TimePoint wake_at(const ReplicaActor& replica) const;
  void restart_timer(TimePoint now) { timer_.restart(now); }

  /// Call after the view has changed. `before` is null for the first topology.
  void on_topology(const ShardInfo* before, TimePoint now);
  /// A proposal to begin, take over or force has settled. Call before the view is updated.
  void on_settled(const ChangeSettled& settled, TimePoint now);

  /// Proposes this copy as primary even though acknowledged writes may be lost. Requires replica.can_lead(),
  /// and that no proposal is pending.
  void force(const Requester& requester, const ReplicaActor& replica, TimePoint now, Effects& out);
  /// Replies to the requester of force().
  void report_forced(ChangeOutcome outcome, const ReplicaActor& replica, Effects& out) const;

  /// The register names this member because the previous primary handed over to it.
  bool is_successor() const { return handed_over_at_.has_value(); }
  /// If the copy's contents keep it from leading, says so in `status` and marks it as not ready.
  void explain(const ReplicaActor& replica, MemberStatus& status) const;

 private:
  /// A proposal to lead.
  struct Candidacy {
    Epoch epoch{};  // 0 until it has won
    std::uint64_t name = 0;
    bool is_first = false;  // the shard has never had a primary
    bool is_forced = false;
    bool restarts_empty = false;
  };

  TimePoint due_at(const ReplicaActor& replica) const;
  std::optional<Mandate> campaign(const ReplicaActor& replica, TimePoint now, Effects& out);
  void propose_to_lead(Proposal::Kind kind, const ReplicaActor& replica, TimePoint now, Effects& out);
  void contest(const std::string& reason, const ReplicaActor& replica, Effects& out);
  bool outbid(const ReplicaActor& replica, TimePoint now, Effects& out);
  std::uint64_t least_fresh_version(Position head) const;
  void propose_epoch(Proposal::Kind kind, ShardInfo next, const ReplicaActor& replica, TimePoint expires,
                     Effects& out);
  TimePoint may_serve_at(TimePoint now) const;
  Mandate mandate(TimePoint now) const {
    return {won_.epoch, may_serve_at(now), won_.restarts_empty, won_.name};
  }

  const ShardView& view_;
  const LeaseGrantor& grantor_;
  const PlannedStop& stop_;
  Proposer& proposer_;
  Surveyor& surveyor_;
  ElectionTimer timer_;
  Candidacy proposed_;
  Candidacy won_;
  std::uint64_t last_takeover_ = 0;       // the id of that proposal
  std::uint64_t first_version_ = 0;       // of the first topology that this member saw
  std::optional<TimePoint> ahead_since_;  // it knows of a higher epoch than the register's
  std::optional<TimePoint> handed_over_at_;
  Requester forced_by_{};
};

}  // namespace dkv
