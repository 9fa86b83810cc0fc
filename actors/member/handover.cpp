#include "actors/member/handover.hpp"

#include <algorithm>
#include <utility>

namespace dkv {

namespace {
// All clients of the shard wait while the successor catches up.
constexpr Duration kDrainTimeout = 5s;
// Each failed attempt to return a shard pauses its clients for up to kDrainTimeout.
constexpr unsigned kMaxReturnAttempts = 3;
}  // namespace

void Handover::request(const Requester& requester, NodeId to, const InSyncSet& in_sync, TimePoint now,
                       Effects& out) {
  if (to == view_.self.node)
    return requester.reply(Errc::ok, "this node is already the shard's primary", out);
  const auto refuse = [&](const char* reason) { requester.reply(Errc::unavailable, reason, out); };
  if (attempt_) return refuse("a handover is already in progress");
  if (lacks_keepers())
    return refuse("the primary cannot reach a majority of the keepers, so it keeps the shard");
  if (to == NodeId{}) {
    const auto best = in_sync.best_successor(now);
    if (!best) return refuse("the shard has no reachable in-sync replica to take over, or only damaged ones");
    if (is_drained(*view_.topology, *best))  // the healer would undo it
      return refuse("the only replicas that could take over are on drained nodes");
    to = *best;
  }
  if (in_sync.is_damaged(to, now)) return refuse("the target node's replica is waiting for repair");
  if (!in_sync.can_succeed(to, now))
    return refuse("the target node is unreachable or has no in-sync replica of the shard");
  const Fitness fitness = in_sync.policy().fitness_of(to, now);
  if (!requester.is_operator() && fitness >= Fitness::sick && fitness >= view_.fitness)
    return refuse("the target node is sick or drained");
  attempt_ = Attempt{requester, to, now + kDrainTimeout};
}

void Handover::tick(const InSyncSet& in_sync, TimePoint now, Effects& out) {
  if (!attempt_ && view_.isolated) return;
  if (!attempt_) stop_.is_active() ? start_for_stop(in_sync, now) : start_for_removal(in_sync, now);
  if (!attempt_ && !stop_.is_active() && view_.health->is_damaged()) start_for_damage(in_sync, now);
  if (!attempt_ && !stop_.is_active()) start_for_sickness(in_sync, now, out);
  if (!attempt_ && !stop_.is_active()) start_for_return(in_sync, now);
  if (!is_draining()) return;
  const NodeId to = attempt_->to;
  const auto abandon = [&](const char* reason) {
    finish(Errc::unavailable, view_.node_name(to) + reason, out);
  };
  if (lacks_keepers()) return abandon(" cannot take over without the keepers; the primary is unchanged");
  if (!view_.is_in_sync(to)) return abandon(" is no longer in sync; the primary is unchanged");
  if (in_sync.is_stopping(to)) return abandon(" is stopping; the primary is unchanged");
  if (in_sync.is_damaged(to, now)) return abandon(" is damaged; the primary is unchanged");
  if (now >= attempt_->deadline) return abandon(" did not catch up within 5 s; the primary is unchanged");
  if (proposer_.pending() || now >= in_sync.lease_ends_at(now)) return;
  if (in_sync.is_drained_to(to) || !view_.rules.stop_first) propose(in_sync, now, out);
}

void Handover::start_for_stop(const InSyncSet& in_sync, TimePoint now) {
  const TimePoint deadline = stop_.handover_deadline();
  if (now >= deadline || !in_sync.is_serving(now)) return;
  if (const auto to = stop_.live_successor(in_sync, now))
    attempt_ = Attempt{std::nullopt, *to, deadline, *to != lender_};
}

/// Waits until every replica that stays in the cluster is in sync, or its stand-in is.
void Handover::start_for_removal(const InSyncSet& in_sync, TimePoint now) {
  const auto& leaving = view_.topology->leaving;
  if (!contains(leaving, view_.self.node) || proposer_.pending() || now < removal_retry_at_) return;
  const auto stays = [&](NodeId node) { return !contains(leaving, node); };
  const auto is_missing = [&](NodeId node) { return stays(node) && !is_covered(*view_.shard, node); };
  if (std::ranges::any_of(view_.shard->replicas, is_missing)) return;
  const auto to = in_sync.best_successor(now, stays);
  if (!to || !in_sync.is_serving(now)) return;
  removal_retry_at_ = now + 2 * kDrainTimeout;
  attempt_ = Attempt{std::nullopt, *to, now + kDrainTimeout};
}

void Handover::start_for_damage(const InSyncSet& in_sync, TimePoint now) {
  if (now < damage_retry_at_ || proposer_.pending()) return;
  const auto to = in_sync.best_successor(now);
  if (!to || !in_sync.knows_replicas(now) || !in_sync.is_serving(now)) return;
  damage_retry_at_ = now + 2 * kDrainTimeout;
  attempt_ = Attempt{std::nullopt, *to, now + kDrainTimeout};
}

void Handover::start_for_sickness(const InSyncSet& in_sync, TimePoint now, Effects& out) {
  if (now < sickness_retry_at_ || proposer_.pending()) return;
  const auto refuge = in_sync.policy().refuge(now);
  if (!refuge || !in_sync.is_serving(now)) return;
  const std::string reason = refuge->reason;
  view_.log(LogLevel::warning, "this node" + reason + ": handing over and leaving the in-sync set", out);
  sickness_retry_at_ = now + 2 * kDrainTimeout;
  attempt_ = Attempt{.requester = {}, .to = refuge->node, .deadline = now + kDrainTimeout, .leaves = true};
}

void Handover::start_for_return(const InSyncSet& in_sync, TimePoint now) {
  if (lender_ == NodeId{} || return_attempts_ >= kMaxReturnAttempts || now < return_retry_at_) return;
  if (proposer_.pending() || contains(view_.topology->leaving, lender_)) return;
  if (!in_sync.can_succeed(lender_, now) || !in_sync.is_serving(now)) return;
  if (!in_sync.policy().allows_return(lender_, now)) return;
  ++return_attempts_;
  return_retry_at_ = now + 2 * kDrainTimeout;
  attempt_ = Attempt{std::nullopt, lender_, now + kDrainTimeout};
}

/// Every member follows the loan, so that it survives a planned stop of the successor too. Any other change
/// of the primary ends it, and so does one that this member has missed.
void Handover::on_topology(const ShardInfo* before) {
  const ShardInfo& shard = *view_.shard;
  if (before != nullptr && shard.primary != before->primary) {
    // propose() appends the old primary to the replicas.
    const NodeId from = is_loan(shard.change) && !shard.replicas.empty() ? shard.replicas.back() : NodeId{};
    if (lender_ == NodeId{} || from != before->primary) lender_ = from;
    return_attempts_ = 0;
    return_retry_at_ = {};
  } else if (before != nullptr && shard.home == NodeId{} && contains(shard.replicas, before->home)) {
    lender_ = {};  // an operator has made the primary the shard's home
  }
  if (!contains(shard.replicas, lender_)) lender_ = {};
}

void Handover::propose(const InSyncSet& in_sync, TimePoint now, Effects& out) {
  ShardInfo next = *view_.shard;
  next.primary = attempt_->to;
  if (attempt_->requester && attempt_->requester->is_operator()) next.home = attempt_->to;
  for (auto* nodes : {&next.replicas, &next.in_sync}) {
    std::erase(*nodes, attempt_->to);
    nodes->push_back(view_.self.node);
  }
  attempt_->epoch = offered_term_ = next.epoch;
  offered_to_ = attempt_->to;
  // Another copy may have failed during the drain.
  if (attempt_->leaves && in_sync.policy().reason_to_leave(view_.self.node, now) != nullptr)
    next.in_sync.pop_back();
  stop_.on_handover_proposed();
  const TimePoint expires = view_.rules.handover_expires ? now + kVoluntaryChangeLifetime : kNever;
  proposer_.propose(Proposal::Kind::hand_over, attempt_->to, std::move(next), out, {},
                    {.lends = attempt_->lends, .expires = expires});
}

/// The topology decides, not the proposal's outcome: the successor may already have begun another epoch.
void Handover::on_settled(TimePoint now, Effects& out) {
  if (attempt_->leaves && !view_.is_registered_primary()) backoff_.note_move(attempt_->epoch, now);
  const std::string& name = view_.node_name(view_.shard->primary);
  if (view_.shard->primary == attempt_->to) return finish(Errc::ok, "handed over to " + name, out);
  finish(Errc::unavailable,
         view_.is_registered_primary() ? "failover rejected; the primary is unchanged"
                                       : name + " became primary during the handover",
         out);
}

void Handover::cancel(const std::string& reason, Effects& out) {
  if (is_draining()) finish(Errc::unavailable, "not handed over: " + reason, out);
}

void Handover::finish(Errc code, std::string text, Effects& out) {
  view_.log(LogLevel::info, "handover: " + text, out);
  if (attempt_->requester) attempt_->requester->reply(code, std::move(text), out);
  attempt_.reset();
}

}  // namespace dkv
