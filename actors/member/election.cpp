#include "actors/member/election.hpp"

#include <algorithm>
#include <utility>

#include "actors/replica/replica_actor.hpp"
#include "actors/runtime/jitter.hpp"
#include "messages/compat.hpp"
#include "messages/explanation.hpp"
#include "topology/era.hpp"

namespace dkv {

namespace {
// A register that restarts from the topology file has forgotten epochs, and the last ones may be in no log.
// Skipping avoids their reuse. The registrar skips more, so that any topology that a node remembers stays
// newer.
constexpr std::uint64_t kForgottenEpochs = 1'000;
// N3. Released clients would take much larger steps for a rebuilt register.
constexpr std::uint64_t kMostSkippedVersions = 1'000;
}  // namespace

std::optional<Election::Mandate> Election::tick(const ReplicaActor& replica, TimePoint now, Effects& out) {
  const bool may_propose = !proposer_.pending() && !view_.is_superseded && !outbid(replica, now, out);
  if (may_propose && replica.can_lead()) {
    // R4: a heartbeat may reveal a newer epoch before its topology arrives.
    const bool is_newest = won_.epoch == view_.shard->epoch && won_.epoch >= grantor_.highest_epoch();
    const bool is_unused = won_.epoch > replica.head().epoch;  // R6: a term can end before its epoch (N8)
    if (view_.is_registered_primary() && is_newest && is_unused) return mandate(now);
    if (replica.is_contradicted() && view_.has_registered_folder()) {
      contest("the primary lacks acknowledged writes that this replica has", replica, out);
      return std::nullopt;
    }
    if (now >= due_at(replica)) return campaign(replica, now, out);
  }
  surveyor_.cancel();
  return std::nullopt;
}

TimePoint Election::wake_at(const ReplicaActor& replica) const {
  return surveyor_.is_active() ? surveyor_.wake_at() : due_at(replica);
}

TimePoint Election::due_at(const ReplicaActor& replica) const {
  if (proposer_.pending() || view_.is_superseded || !is_member(*view_.shard, view_.self.node)) return kNever;
  if (!replica.can_lead()) return stop_.is_active() ? kNever : timer_.begin_empty_at();
  const TimePoint begin_at = timer_.begin_at(replica.head(), is_successor());
  if (stop_.is_active()) {
    // An epoch that nobody begins needs all copies to restart (R22). So a stopping successor still begins it,
    // and a stopping primary takes its shard back from a successor that has died.
    if (is_successor()) return begin_at;
    return stop_.awaits_successor() ? timer_.take_over_at() : kNever;
  }
  return std::min(
      {begin_at, timer_.begin_empty_at(), timer_.take_over_at(), timer_.recover_at(replica.head())});
}

std::optional<Election::Mandate> Election::campaign(const ReplicaActor& replica, TimePoint now,
                                                    Effects& out) {
  if (!surveyor_.verify(replica.head(), now, out)) {
    const bool is_last_eligible = view_.is_eligible() && now >= timer_.takeovers_end_at();
    if (is_last_eligible && surveyor_.is_surpassed() && !surveyor_.tail().is_promising(now))
      contest("no in-sync replica can become primary, and another replica has a longer log", replica, out);
  } else if (!view_.is_registered_primary()) {
    view_.log(LogLevel::warning,
              "no heartbeat from primary " + view_.node_name(view_.shard->primary) + ": taking over", out);
    propose_to_lead(Proposal::Kind::take_over, replica, now, out);
  } else if (view_.rules.fresh_epoch) {
    propose_to_lead(Proposal::Kind::begin, replica, now, out);
  } else {
    won_.epoch = std::max(view_.shard->epoch, Epoch{1});
    return mandate(now);
  }
  return std::nullopt;
}

void Election::propose_to_lead(Proposal::Kind kind, const ReplicaActor& replica, TimePoint now,
                               Effects& out) {
  const NodeId self = view_.self.node;
  ShardInfo next = *view_.shard;
  if (next.primary != self) {
    std::erase(next.replicas, self);
    std::erase(next.in_sync, self);
    next.replicas.push_back(next.primary);
    next.primary = self;
  }
  proposed_.is_first = next.epoch == Epoch{};
  proposed_.is_forced = kind == Proposal::Kind::force;
  proposed_.restarts_empty =
      kind == Proposal::Kind::begin && !proposed_.is_first && now >= timer_.begin_empty_at();
  if (proposed_.restarts_empty)
    view_.log(LogLevel::warning, "all replicas of this volatile shard were lost; restarting it empty", out);
  const bool is_salvaged = view_.health->is_salvaged() && view_.rules.keep_after_salvage;  // D9
  if (proposed_.restarts_empty || proposed_.is_forced || is_salvaged) {  // other histories no longer count
    next.in_sync.clear();
    next.folders.clear();
  }
  if (proposed_.is_forced) next.writes_alone = true;  // G1
  set_folder(next, self, view_.incarnation);
  propose_epoch(kind, std::move(next), replica, proposed_.is_forced ? now + kVoluntaryChangeLifetime : kNever,
                out);
  if (proposer_.is_taking_over()) last_takeover_ = proposer_.pending()->id;
}

/// R23: an eligible copy lacks events that another one has. With no copy eligible, the members compare their
/// logs.
void Election::contest(const std::string& reason, const ReplicaActor& replica, Effects& out) {
  view_.log(LogLevel::error, reason + "; comparing all replicas to choose a primary", out);
  ShardInfo next = *view_.shard;
  next.in_sync.clear();
  next.folders.clear();
  propose_epoch(Proposal::Kind::contest, std::move(next), replica, kNever, out);
}

/// N6: an epoch above the register's belongs to another history, and would make this copy ignore the primary
/// for good (R4). With a higher one, the two compare their logs. If this node's topology is only late, the
/// change does not fit (R12). Returns whether it was proposed.
bool Election::outbid(const ReplicaActor& replica, TimePoint now, Effects& out) {
  const Epoch highest = std::max(replica.highest_epoch(), grantor_.highest_epoch());
  const ShardInfo& shard = *view_.shard;
  if (highest <= shard.epoch || shard.epoch == Epoch{} || view_.isolated || !view_.rules.outbid) {
    ahead_since_.reset();
    return false;
  }
  if (!ahead_since_) ahead_since_ = now;
  if (now - *ahead_since_ < 2 * view_.timing.grace) return false;
  ahead_since_.reset();
  TopologyChange change;
  change.least_version = highest.value + 1;
  proposer_.propose(Proposal::Kind::outbid, view_.self.node, shard, out, std::move(change),
                    {.has_other_history = true});
  return true;
}

/// N3: a folder that this member found at its start may have been rolled back, together with the register.
/// The versions that follow were then used before. A cut has skipped versions already. All members of a node
/// skip to the same version, because the highest of many draws would hardly be random.
std::uint64_t Election::least_fresh_version(Position head) const {
  const bool is_restarted = head.epoch != Epoch{} && head.epoch.value <= first_version_;
  if (!is_restarted || head.epoch < view_.shard->cut || !view_.rules.skip_versions) return 0;
  return first_version_ + SplitMix64(view_.node_process).next() % kMostSkippedVersions;
}

/// The new epoch must exceed those in all logs, even if the register has lost its state.
void Election::propose_epoch(Proposal::Kind kind, ShardInfo next, const ReplicaActor& replica,
                             TimePoint expires, Effects& out) {
  const Position head = replica.head();
  const Epoch newest = std::max(head.epoch, surveyor_.newest_epoch());
  const bool is_forgotten = newest != Epoch{} && view_.shard->epoch == Epoch{};
  TopologyChange change;
  change.least_version = newest.value + (is_forgotten ? kForgottenEpochs : 1);
  change.least_version = std::max(change.least_version, least_fresh_version(head));
  if ((kind == Proposal::Kind::force || kind == Proposal::Kind::contest) && view_.rules.new_era)  // R29
    change.least_version = std::max(change.least_version, next_era(std::max(newest, next.epoch)).value);
  const bool lacks_move =
      view_.rules.cut_lost_move && !view_.is_volatile() && !replica.has_registered_moves();  // N10
  proposer_.propose(kind, view_.self.node, std::move(next), out, std::move(change),
                    {.expires = expires, .has_other_history = head.epoch > view_.shard->epoch || lacks_move});
}

void Election::on_settled(const ChangeSettled& settled, TimePoint now) {
  timer_.restart(now);  // R9: heartbeats were ignored meanwhile
  if (settled.outcome != ChangeOutcome::chosen) return;
  const ShardInfo* shard = settled.topology->find_shard(view_.self.shard);
  if (shard == nullptr || shard->change != settled.change) return;  // R12: another change has followed
  won_ = proposed_;
  won_.epoch = shard->epoch;
  won_.name = shard->change;
}

void Election::on_topology(const ShardInfo* before, TimePoint now) {
  const ShardInfo& shard = *view_.shard;
  if (shard.epoch != (before == nullptr ? Epoch{} : before->epoch)) timer_.restart(now);
  if (before == nullptr) {
    first_version_ = view_.topology->version;
    return;
  }
  // R6: after a rollback, an epoch that has ended can return.
  if (before->epoch == won_.epoch && shard.epoch != won_.epoch) won_ = {};
  if (shard.change != before->change) surveyor_.cancel();  // its answers may be out of date
  // Only a takeover or a handover makes this member primary, and the takeovers of earlier processes have
  // settled (R11).
  if (!view_.is_registered_primary()) {
    handed_over_at_.reset();
  } else if (before->primary != view_.self.node && shard.change != last_takeover_) {
    handed_over_at_ = now;
  }
}

/// R10: waits until the last lease that this member granted has expired. A primary that hands over has
/// already given up its lease (R16).
TimePoint Election::may_serve_at(TimePoint now) const {
  if (won_.is_first || view_.shard->replicas.empty()) return now;
  // The old primary may not depend on this member's grants. It and its replicas get time to learn the new
  // epoch.
  if (won_.is_forced) return now + view_.timing.grace;
  if (!view_.rules.silence) return now;
  const TimePoint granted = grantor_.last_grant_at();
  return handed_over_at_ && granted <= *handed_over_at_ ? now : granted + view_.timing.grace;
}

void Election::force(const Requester& requester, const ReplicaActor& replica, TimePoint now, Effects& out) {
  view_.log(LogLevel::warning,
            "forced promotion at position " + to_string(replica.head()) +
                "; acknowledged writes that this replica lacks will be lost",
            out);
  forced_by_ = requester;
  propose_to_lead(Proposal::Kind::force, replica, now, out);
}

void Election::report_forced(ChangeOutcome outcome, const ReplicaActor& replica, Effects& out) const {
  if (outcome != ChangeOutcome::chosen) {
    return forced_by_.reply(
        Errc::unavailable,
        "promotion rejected because the shard changed concurrently, or the keepers did not answer; check "
        "distrikv status before retrying",
        out);
  }
  const Position head = replica.head();
  std::string text = head == Position{} ? "promoted an empty replica; all data of the shard is lost"
                                        : "promoted with all writes up to " + to_string(head) +
                                              "; any later acknowledged write is lost";
  text +=
      ". Stop the old primary if it is still running: until it learns of the promotion, its reads are stale "
      "and its writes are lost. The other replicas will be rebuilt from this one";
  forced_by_.reply(Errc::ok, std::move(text), out);
}

void Election::explain(const ReplicaActor& replica, MemberStatus& status) const {
  if (!replica.can_lead() || view_.is_volatile() || proposer_.pending() || view_.isolated) return;
  const ShardInfo& shard = *view_.shard;
  const bool is_listed = view_.is_registered_primary() || view_.is_in_sync(view_.self.node);
  if (shard.folders.empty() && shard.epoch != Epoch{} && replica.head() == Position{}) {
    compat::set_state(status, compat::State::empty);
    set_problem(status, {"this replica is empty, and no replica is known to be complete"});
  } else if (is_listed && !shard.folders.empty() && !view_.has_registered_folder()) {
    compat::set_state(status, compat::State::replaced);
    set_problem(status, {"this node's data folder was lost or replaced"});
  } else if (surveyor_.is_active()) {
    surveyor_.explain(status);
  } else {
    return;
  }
  status.ready = false;
}

}  // namespace dkv
