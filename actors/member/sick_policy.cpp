#include "actors/member/sick_policy.hpp"

#include <algorithm>
#include <utility>

#include "actors/member/in_sync_set.hpp"
#include "actors/primary/primary_actor.hpp"
#include "messages/explanation.hpp"
#include "topology/min_in_sync.hpp"
#include "topology/spare_copy.hpp"

namespace dkv {

namespace {
// A dropped replica that was heard so recently still counts as a witness against the primary.
constexpr Duration kWitnessLifetime = 5s;
// Enough to drop the replicas that did not take over.
constexpr Duration kSuspicionPause = 10s;
// If nobody takes over, a bad network is better than repeated pauses.
constexpr Duration kNetworkReviewPause = 10min;
// Enough for a machine to restart. The shard serves no reads meanwhile.
constexpr Duration kLongestTakeoverWait = 5min;
// Much longer than a burst of writes, or than a healthy replica needs to catch up after a restart.
constexpr Duration kLastingLag = 10s;
constexpr Duration kSlowLinkLogInterval = 1min;

using Blame = NodeVerdicts::Blame;
}  // namespace

void SickPolicy::on_condition(NodeId node, const peer::CopyCondition& condition, TimePoint now) {
  Replica& replica = replicas_[node];
  replica.condition = condition;
  // G9: the nodes may share their storage.
  if (condition.is_busy && view_.verdicts->is_read_late(now)) replica.condition.is_slow = false;
  replica.reported_at = replica.heard_at = now;
  if (condition.is_busy) pace_.on_busy(node, now);
  if (condition.is_full) view_.verdicts->note_full(node, now);
}

void SickPolicy::on_ack(NodeId node, std::uint64_t process, TimePoint now) {
  Replica& replica = replicas_[node];
  replica.acked_at = now;
  const std::uint64_t before = std::exchange(replica.process, process);
  if (before == 0 || before == process) return;
  replica.probation = {};
  pace_.on_restart(node);
}

void SickPolicy::on_admitted(NodeId node, TimePoint now) {
  replicas_[node].probation.on_admitted(now);
  if (needs_a_replica()) suspects_again_at_ = {};  // this one has had no chance to take over
}

void SickPolicy::tick(TimePoint now, Effects& out) {
  if (!view_.avoids_sick_nodes()) {
    is_hung_ = false;
    awaited_receiver_.reset();
    return suspected_at_.reset();
  }
  pace_.tick(now >= term_.began_at() + view_.timing.lease, now);
  for (const NodeId node : view_.shard->replicas) {
    if (view_.is_in_sync(node)) continue;
    Probation& probation = replicas_[node].probation;
    const peer::CopyCondition condition = condition_of(node, now);
    // A lag from before it was counted may be its downtime.
    const bool delays_writes =
        in_sync_.counted_for(node, now) >= view_.verdicts->stall_limit() && pace_.lags(node);
    if (condition.is_slow || condition.is_full || delays_writes) probation.begin(now);
    if (condition.is_full || pace_.lags(node) || misses_heartbeats(node, now)) probation.restart(now);
    if (view_.rules.probation_ends) probation.relent(now);
  }
  suspected_at_ ? review_suspicion(now, out) : review_own_network(now, out);
  review_lasting_lag(now, out);
  review_own_disk(now, out);
  review_slow_link(now, out);
}

// ---- the copies

peer::CopyCondition SickPolicy::condition_of(NodeId node, TimePoint now) const {
  if (node == view_.self.node) return own_.get();
  const auto found = replicas_.find(node);
  const bool is_current = found != replicas_.end() && now - found->second.reported_at < view_.timing.lease;
  return is_current ? found->second.condition : peer::CopyCondition{};
}

const char* SickPolicy::sickness_of(NodeId node, TimePoint now) const {
  if (!view_.avoids_sick_nodes()) return nullptr;
  const peer::CopyCondition condition = condition_of(node, now);
  if (condition.is_full) return " has a full disk";
  if (view_.verdicts->is_stalled(node, now)) return " has stalled";
  if (condition.is_slow || view_.verdicts->is_slow(node, now)) return " is much slower than the other copies";
  return nullptr;
}

bool SickPolicy::has_fresh_grant(NodeId node, TimePoint now) const {
  return now < term_.grants_due_at() || now + view_.timing.lease / 2 < in_sync_.grant_ends_at(node);
}

/// A grant also gets old while the primary pauses, and then it says nothing about the replica.
bool SickPolicy::misses_heartbeats(NodeId node, TimePoint now) const {
  const bool has_answered = in_sync_.grant_ends_at(node) >= term_.recent_heartbeat_at() + view_.timing.lease;
  return !has_fresh_grant(node, now) && !(has_answered && view_.rules.excuse_pauses);
}

bool SickPolicy::is_responsive(NodeId node, TimePoint now) const {
  return has_fresh_grant(node, now) && !pace_.is_delayed(node, now) && !in_sync_.blocks_commits(node, now);
}

/// Requires the primary or an in-sync replica.
bool SickPolicy::is_sound(NodeId node, bool needs_room, TimePoint now) const {
  if (sickness_of(node, now) != nullptr || (needs_room && condition_of(node, now).is_low)) return false;
  if (node == view_.self.node) return !view_.health->is_damaged() && !view_.verdicts->is_own_network_bad(now);
  return is_responsive(node, now) && !in_sync_.is_stopping(node) && !in_sync_.is_damaged(node, now);
}

/// Judges by the others among the primary and `replicas` that count.
bool SickPolicy::may_spare(NodeId node, const std::vector<NodeId>& replicas, const auto& counts) const {
  if (!view_.rules.keep_two) return true;
  std::vector<NodeId> others = replicas;
  others.push_back(view_.self.node);
  std::erase_if(others, [&](NodeId other) { return other == node || !counts(other); });
  return may_spare_copy(*view_.topology, node, others);
}

bool SickPolicy::may_spare(NodeId node, bool needs_room, TimePoint now) const {
  return may_spare(node, view_.shard->in_sync,
                   [&](NodeId other) { return is_sound(other, needs_room, now); });
}

const char* SickPolicy::reason_to_leave(NodeId node, TimePoint now) const {
  const char* sickness = sickness_of(node, now);
  return sickness != nullptr && now >= term_.began_at() + view_.timing.lease &&
                 may_spare(node, condition_of(node, now).is_full, now)
             ? sickness
             : nullptr;
}

bool SickPolicy::holds_back(NodeId node, TimePoint now) const {
  if (!view_.avoids_sick_nodes() || !view_.rules.probation) return false;
  if (rests_alone(node, now)) return true;
  const peer::CopyCondition condition = condition_of(node, now);
  // A restart or a checkpoint frees a little space on a full disk, and the next writes would fill it again.
  // A hiccup of another copy is no reason to risk that. If that copy has failed, it is soon dropped.
  const auto has_space = [&](NodeId other) {
    return !condition_of(other, now).is_low && !in_sync_.is_stopping(other) &&
           !in_sync_.is_damaged(other, now);
  };
  if (condition.is_low && view_.rules.admit_with_room && may_spare(node, view_.shard->in_sync, has_space))
    return true;
  const auto found = replicas_.find(node);
  const bool is_on_probation = found != replicas_.end() && found->second.probation.holds_back(now);
  return (is_on_probation || sickness_of(node, now) != nullptr) && may_spare(node, condition.is_full, now);
}

/// The replica waits for its disk, and the faster copies are too few to acknowledge a write.
bool SickPolicy::is_slow_but_needed(NodeId node, TimePoint now) const {
  if (!view_.avoids_sick_nodes() || !condition_of(node, now).is_busy) return false;
  const auto faster = std::ranges::count_if(view_.shard->in_sync, [&](NodeId other) {
    return !condition_of(other, now).is_busy && now < in_sync_.grant_ends_at(other);
  });
  return 1 + static_cast<std::size_t>(faster) < copies_for_write(*view_.topology, *view_.shard);
}

/// The same for a replica that is receiving frames over a slow link.
bool SickPolicy::is_receiving_but_needed(NodeId node, TimePoint now) const {
  if (!primary_.is_sending_to(node, now) || !primary_.waits_for(node)) return false;
  const auto faster = std::ranges::count_if(view_.shard->in_sync, [&](NodeId other) {
    return !primary_.waits_for(other) && !primary_.is_sending_to(other, now);
  });
  return 1 + static_cast<std::size_t>(faster) < copies_for_write(*view_.topology, *view_.shard);
}

/// G6: dropping a needed replica would fail the write that it is receiving. Giving way fails it too, but
/// shows whether another node has a faster link. So one primary does, and the next one waits.
void SickPolicy::review_slow_link(TimePoint now, Effects& out) {
  const bool was_waiting = std::exchange(awaited_receiver_, std::nullopt).has_value();
  if (!was_waiting && !term_.is_nearly_stuck(now)) return;
  if (primary_.moves(now) || is_quiet() || !view_.rules.wait_for_slow) return;
  const auto& in_sync = view_.shard->in_sync;
  const auto receiver =
      std::ranges::find_if(in_sync, [&](NodeId node) { return is_receiving_but_needed(node, now); });
  if (receiver == in_sync.end()) return;
  const auto moved_at = backoff_.recent_move_of_other(now);
  const bool has_moved_in_vain = moved_at && primary_.has_only_slow_large_frames(*moved_at);
  if (!has_moved_in_vain && should_give_way(now)) return;
  awaited_receiver_ = *receiver;
  if (now < logs_slow_link_at_) return;
  logs_slow_link_at_ = now + kSlowLinkLogInterval;
  view_.log(LogLevel::warning,
            "the link to replica " + view_.node_name(*receiver) + " is slow: writes wait for the transfer",
            out);
}

bool SickPolicy::is_worth_waiting_for(NodeId node, TimePoint now) const {
  if (node == view_.self.node) return own_.is_syncing_slowly(now);
  if (node == awaited_receiver_) return true;
  return view_.rules.wait_for_slow && pace_.is_syncing_slowly(node, now) && is_slow_but_needed(node, now);
}

void SickPolicy::explain(TimePoint now, MemberStatus& status) const {
  const auto blame = [&](NodeId node, const char* reason, const char* advice = nullptr,
                         bool is_slow = false) {
    const std::string& name = view_.node_name(node);
    Explanation explanation{"node " + name + reason};
    if (advice != nullptr) explanation.advice.push_back({advice});
    status.problem_parts->replicas.push_back({name, text_of(explanation), is_slow, explanation});
  };
  if (suspected_at_ && awaits_takeover(now)) {
    return set_problem(status, {.what = "it cannot send large packets, and waits for node " +
                                        view_.node_name(view_.shard->in_sync.front()) + " to take over",
                                .advice = {{"Start that node, or fix the MTU"}}});
  }
  for (const auto& [node, replica] : replicas_) {
    if (!contains(view_.shard->replicas, node) || view_.is_in_sync(node) || in_sync_.is_stopping(node) ||
        now - replica.heard_at >= view_.timing.lease || !holds_back(node, now))
      continue;
    const peer::CopyCondition condition = condition_of(node, now);
    if (condition.is_full) {
      blame(node, " has a full disk, so writes do not wait for it", "Free some space there");
    } else if (condition.is_low) {
      blame(node, " has a nearly full disk, so writes do not wait for it", "Free some space there");
    } else {
      blame(node, " has been slow or silent, so writes do not wait for it until it keeps pace",
            "If this lasts, check its disk and its network", /*is_slow=*/true);
    }
  }
  if (awaited_receiver_ && view_.is_in_sync(*awaited_receiver_)) {
    add_problem(status, {"writes wait for a transfer over the slow link to node " +
                         view_.node_name(*awaited_receiver_)});
  }
  if (has_all_copies(*view_.shard)) return;
  for (const NodeId node : view_.shard->in_sync) {
    // A replica is also busy when one large write has filled its share of the memory.
    if (!is_slow_but_needed(node, now) || !pace_.keeps_writes_waiting(node, now)) continue;
    blame(node, " has a slow disk, and writes wait for it until a faster copy is in sync");
  }
}

// ---- the primary

Fitness SickPolicy::fitness_of(NodeId node, TimePoint now) const {
  return std::max(view_.fitness_of(node, condition_of(node, now), now),
                  is_responsive(node, now) ? Fitness::sound : Fitness::doubtful);
}

std::optional<SickPolicy::Refuge> SickPolicy::refuge(TimePoint now) const {
  const NodeId self = view_.self.node;
  // One stall is no reason to move.
  const bool lasts = own_.get().is_full || view_.verdicts->is_slow(self, now);
  if (!lasts || !view_.rules.leave_sick_disk || !backoff_.allows_move(now)) return std::nullopt;
  const char* reason = reason_to_leave(self, now);
  if (reason == nullptr) return std::nullopt;
  const auto to =
      in_sync_.best_successor(now, [&](NodeId node) { return is_sound(node, own_.get().is_full, now); });
  return to ? std::optional(Refuge{*to, reason}) : std::nullopt;
}

bool SickPolicy::allows_return(NodeId node, TimePoint now) const {
  const bool has_less_room = condition_of(node, now).is_low && !own_.get().is_low;
  return fitness_of(node, now) < Fitness::sick && !has_less_room && backoff_.allows_move(now);
}

void SickPolicy::review_own_disk(TimePoint now, Effects& out) {
  // A log that cannot take its last frame never drains, so a handover would fail.
  const bool is_blocked = primary_.log_blocked_for(now) >= view_.timing.grace;
  if (is_blocked || own_.get().is_full) view_.verdicts->note_full(view_.self.node, now);
  const auto has_space = [&](NodeId node) {
    return was_heard_lately(node, now) && !condition_of(node, now).is_low;
  };
  if (!(is_blocked || view_.has_hung_disk(now)) || !view_.rules.leave_sick_disk) {
    is_hung_ = false;
  } else if (!is_hung_ && is_blocked && may_spare(view_.self.node, view_.shard->replicas, has_space) &&
             in_sync_.best_successor(now, [&](NodeId node) { return is_sound(node, true, now); })) {
    // A replica that is out of sync counts too, because its snapshot may be waiting for that frame.
    is_hung_ = true;
    view_.log(LogLevel::warning, "this node's log has no space left: pausing heartbeats", out);
  } else if (!is_hung_ && view_.has_hung_disk(now) && backoff_.allows_move(now)) {
    is_hung_ = std::ranges::any_of(view_.shard->in_sync, [&](NodeId node) {
      return in_sync_.can_succeed(node, now) && !condition_of(node, now).is_busy;
    });
    if (is_hung_) view_.log(LogLevel::warning, "this node's disk has stalled: pausing heartbeats", out);
  }
}

void SickPolicy::review_own_network(TimePoint now, Effects& out) {
  const NodeVerdicts& verdicts = *view_.verdicts;
  if (!verdicts.is_own_network_bad(now) || !view_.rules.blame_common_end) return;
  // Until the replicas have reported, the backoff may lack earlier moves.
  if (view_.isolated || now < reviews_network_at_ || !in_sync_.knows_replicas(now) ||
      !backoff_.allows_move(now))
    return;
  const auto has_sound_disk = [&](NodeId node) {
    const peer::CopyCondition condition = condition_of(node, now);
    return !condition.is_busy && !condition.is_slow && !condition.is_full;
  };
  const auto had_bad_link = [&](NodeId node) { return verdicts.had_bad_link(node, now); };
  if (!std::ranges::all_of(view_.shard->in_sync, had_bad_link) ||
      !in_sync_.best_successor(now, has_sound_disk))
    return;
  suspected_at_ = now;
  reviews_network_at_ = now + kNetworkReviewPause;
  view_.log(LogLevel::warning, "this node's links to the other nodes lose packets: pausing heartbeats", out);
}

/// A link that is too thin may still carry each write in time, so that no replica is ever due to be dropped.
/// But the last one in sync lags all the time, and the other one never catches up.
void SickPolicy::review_lasting_lag(TimePoint now, Effects& out) {
  const auto lags = [&](NodeId node) { return was_heard_lately(node, now) && pace_.is_delayed(node, now); };
  const ShardInfo& shard = *view_.shard;
  if (shard.in_sync.size() != 1 || !lags(shard.in_sync.front()) ||
      std::ranges::count_if(shard.replicas, lags) < 2 || !needs_a_replica() || view_.isolated || is_quiet()) {
    lagging_since_ = kNever;
    return;
  }
  lagging_since_ = std::min(lagging_since_, now);
  if (now - lagging_since_ >= kLastingLag && backoff_.allows_move(now) && do_all_replicas_fail(now))
    give_way(now, out);
}

bool SickPolicy::has_own_cause(NodeId node, TimePoint now) const {
  const peer::CopyCondition condition = condition_of(node, now);
  return ((condition.is_busy || condition.is_slow) && view_.rules.blame_slow_disks) ||
         in_sync_.is_stopping(node) || in_sync_.is_damaged(node, now);
}

bool SickPolicy::was_heard_lately(NodeId node, TimePoint now) const {
  const auto found = replicas_.find(node);
  return found != replicas_.end() && now - found->second.heard_at < kWitnessLifetime;
}

/// On a bad link, heartbeats arrive late or never, but the replica's own messages still do.
bool SickPolicy::is_running(NodeId node, TimePoint now) const {
  if (has_fresh_grant(node, now)) return true;
  const auto found = replicas_.find(node);
  if (found == replicas_.end()) return false;
  const Replica& replica = found->second;
  return now - replica.heard_at < view_.timing.lease / 2 ||
         replica.acked_at - replica.heard_at > 2 * view_.timing.heartbeat;
}

/// At least two replicas lag, are silent or have a bad link, none keeps up, and no in-sync one has a cause of
/// its own. A fault that stops all writes shows here several seconds before it does in the probes.
bool SickPolicy::do_all_replicas_fail(TimePoint now) const {
  unsigned witnesses = 0;
  for (const NodeId node : view_.shard->replicas) {
    const bool has_cause = has_own_cause(node, now);
    if (!view_.is_in_sync(node) && (has_cause || !was_heard_lately(node, now))) continue;
    if (has_cause || (is_responsive(node, now) && !view_.verdicts->had_bad_link(node, now))) return false;
    ++witnesses;
  }
  return witnesses >= 2;
}

/// G10 applies: this primary cannot write alone, and the others could write without it.
bool SickPolicy::needs_a_replica() const {
  const std::size_t needed = copies_for_write(*view_.topology, *view_.shard);
  return needed > 1 && view_.shard->replicas.size() >= needed;
}

/// A dropped replica returns only with the whole log. If this node cannot send it, none ever does.
bool SickPolicy::risks_dead_end() const {
  return needs_a_replica() && std::ranges::all_of(view_.shard->replicas, [&](NodeId node) {
           return primary_.durable_on(node) < primary_.published().seq;
         });
}

bool SickPolicy::may_strand_writes() const {
  if (view_.shard->in_sync.size() != 1 || !needs_a_replica()) return false;
  const Blame blame = view_.verdicts->blame_for_link(view_.shard->in_sync.front());
  return blame == Blame::either || blame == Blame::this_end;
}

/// Without an in-sync replica, nobody could ever replace this primary.
bool SickPolicy::is_last_chance(TimePoint now) const {
  if (view_.shard->in_sync.size() != 1 || !view_.rules.keep_last_replica) return false;
  if (view_.verdicts->is_own_network_bad(now)) return true;
  if (!risks_dead_end() || !view_.rules.suspect_early) return false;
  const NodeId last = view_.shard->in_sync.front();
  if (view_.verdicts->blame_for_link(last) != Blame::neither) return may_strand_writes();
  return may_be_own_fault(now) && !has_own_cause(last, now);
}

/// Nothing shows that this node can reach its last in-sync replica. The probes may miss a new fault, and pass
/// a link that is too thin. Another replica clears this node only if it has received more.
bool SickPolicy::may_be_own_fault(TimePoint now) const {
  const NodeId last = view_.shard->in_sync.front();
  if (!is_running(last, now)) return false;  // a plain death must not pause reads
  const auto is_ahead = [&](NodeId node) { return primary_.durable_on(node) > primary_.durable_on(last); };
  return !condition_of(last, now).is_full && backoff_.allows_move(now) &&
         std::ranges::none_of(view_.shard->replicas, is_ahead);
}

/// A disk that really hangs soon stops the replica's grants.
bool SickPolicy::doubts_cause(TimePoint now) const {
  if (!view_.avoids_sick_nodes() || view_.shard->in_sync.size() != 1 || !view_.rules.suspect_early)
    return false;
  const NodeId last = view_.shard->in_sync.front();
  return condition_of(last, now).is_busy && has_fresh_grant(last, now) && !term_.is_stuck(now) &&
         view_.verdicts->blame_for_link(last) == Blame::neither && risks_dead_end() && may_be_own_fault(now);
}

/// The last in-sync replica must stay, even if it is down.
bool SickPolicy::awaits_takeover(TimePoint now) const {
  if (view_.shard->in_sync.size() != 1 || now < awaits_again_at_ || !risks_dead_end()) return false;
  const NodeId last = view_.shard->in_sync.front();
  return view_.verdicts->blame_for_link(last) == Blame::this_end && !primary_.went_back(last) &&
         !in_sync_.is_damaged(last, now) && view_.rules.keep_last_replica && view_.rules.await_last_replica;
}

/// With `node` in sync, the next large write would move the shard again. Alone, the primary serves reads and
/// refuses writes, so `node` can still return when a third node shows which end is at fault.
bool SickPolicy::rests_alone(NodeId node, TimePoint now) const {
  return view_.shard->in_sync.empty() && needs_a_replica() && !backoff_.allows_move(now) &&
         view_.verdicts->blame_for_link(node) == Blame::either && view_.rules.rest_alone;
}

bool SickPolicy::should_give_way(TimePoint now) const {
  if (!view_.avoids_sick_nodes() || !view_.rules.two_against_one) return false;
  const bool is_suspect = is_last_chance(now) || (backoff_.allows_move(now) && do_all_replicas_fail(now));
  return (is_suspect && now >= suspects_again_at_) || awaits_takeover(now);
}

bool SickPolicy::give_way(TimePoint now, Effects& out) {
  if (!should_give_way(now)) return false;
  suspected_at_ = now;
  view_.log(LogLevel::warning,
            "all replicas lag or are silent, so this node's network may be at fault: pausing heartbeats",
            out);
  return true;
}

void SickPolicy::review_suspicion(TimePoint now, Effects& out) {
  // A thin link delivers queued heartbeats late, and each one restarts a replica's grace period.
  TimePoint silent_since = *suspected_at_;
  for (const NodeId node : view_.shard->in_sync)
    silent_since = std::max(silent_since, replicas_[node].heard_at);
  if (now - silent_since < 2 * view_.timing.grace) return;
  if (awaits_takeover(now)) {
    if (now - *suspected_at_ < kLongestTakeoverWait) return;
    awaits_again_at_ = now + kSuspicionPause;
  }
  suspected_at_.reset();
  suspects_again_at_ = now + kSuspicionPause;
  reviews_network_at_ = std::max(reviews_network_at_, suspects_again_at_);
  view_.log(LogLevel::info, "no replica has taken over: resuming heartbeats", out);
}

}  // namespace dkv
