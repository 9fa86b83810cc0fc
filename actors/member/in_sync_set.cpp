#include "actors/member/in_sync_set.hpp"

#include <algorithm>
#include <string_view>
#include <utility>

#include "actors/primary/primary_actor.hpp"
#include "messages/compat.hpp"

namespace dkv {

namespace {
// The only reason to drop a replica that is not a fault.
constexpr const char* kWasStopped = " was stopped";
// A counted replica delays every commit until it has caught up.
constexpr std::uint64_t kMaxCandidateLagEvents = 10'000;
// A stopping replica is dropped after this delay. When the whole cluster is stopped, the primary is stopping
// by then too, so all copies stay in sync and any of them can restart the shard.
constexpr Duration kRevocationDelay = 200ms;
}  // namespace

InSyncSet::InSyncSet(const ShardView& view, const Term& term, const SourceCheck& sources, Proposer& proposer,
                     PrimaryActor& primary, const OwnCondition& own, const MoveBackoff& backoff)
    : view_(view),
      term_(term),
      sources_(sources),
      proposer_(proposer),
      primary_(primary),
      lease_(view.timing.lease),
      policy_(view, term, *this, primary, own, backoff),
      counted_(view.shard->in_sync) {}

void InSyncSet::on_grant(NodeId node, const peer::LeaseGrant& grant, TimePoint now) {
  const auto sent = term_.sent_at(grant, now);
  if (!sent) return;
  policy_.on_grant(node, now);
  Replica& replica = replicas_[node];
  if (replica.incarnation != grant.incarnation) {
    // What the previous folder acknowledged does not count for this one.
    if (replica.incarnation != 0) primary_.forget(node);
    if (candidate_ == node && !proposer_.pending()) candidate_.reset();
    replica = Replica{grant.incarnation};
    update_counted();
  }
  replica.is_stopping = grant.sent_ns == compat::kRevokedLease;
  if (replica.is_stopping) return lease_.ends(node, now + kRevocationDelay);
  // An in-sync replica that has lost its folder must be dropped and admitted again.
  if (view_.is_in_sync(node) && !knows_folder(*view_.shard, node, grant.incarnation)) return;
  lease_.granted(node, view_.rules.lease_from_sending ? *sent : now);
}

bool InSyncSet::on_ack(NodeId node, const peer::ReplicaAck& ack, TimePoint now) {
  Replica& replica = replicas_[node];
  if (replica.incarnation == 0) replica.incarnation = ack.incarnation;
  if (replica.incarnation != ack.incarnation) return false;
  replica.acked_epoch = ack.epoch;
  policy_.on_ack(node, ack.process, now);
  return true;
}

void InSyncSet::on_settled(NodeId node) {
  if (candidate_ == node) candidate_.reset();
}

void InSyncSet::update_counted() {
  counted_ = view_.shard->in_sync;
  if (proposer_.is_pending(Proposal::Kind::drop) && !view_.rules.unknown_is_both)
    std::erase(counted_, proposer_.pending()->node);
  if (candidate_ && view_.rules.count_first && !contains(counted_, *candidate_))
    counted_.push_back(*candidate_);
  primary_.count(view_.rules.all_ack ? counted_ : std::vector<NodeId>{});
}

void InSyncSet::review(TimePoint now, Effects& out) {
  if (proposer_.pending() || policy_.is_quiet()) return;
  // R18: a primary whose own disk has stalled must not drop the replicas that could take over.
  if (!primary_.moves(now) && primary_.waits_for_own_log() && view_.rules.quiet) return;
  for (const NodeId node : view_.shard->in_sync) {
    const char* reason = reason_to_drop(node, now);
    if (reason != nullptr && !primary_.went_back(node)) {
      if (policy_.give_way(now, out)) return;   // G2
      if (policy_.doubts_cause(now)) continue;  // G10
    }
    if (reason == nullptr && view_.rules.drop_early) reason = policy_.reason_to_leave(node, now);  // G3
    if (reason != nullptr) return drop(node, reason, now, out);
  }
  review_candidate(now, out);
}

const char* InSyncSet::reason_to_drop(NodeId node, TimePoint now) const {
  if (now >= lease_.until(node)) {
    if (sources_.is_damaged(node, 0, now)) return " needs repair";
    if (is_stopping(node)) return kWasStopped;
    // After a pause of this node, the replica may have taken over.
    if (now >= term_.grants_due_at() || blocks_commits(node, now)) return " is silent";
  }
  if (primary_.went_back(node)) return " has lost acknowledged writes (its data folder is out of date)";
  if (blocks_commits(node, now)) return " is blocking writes (its disk or network is too slow)";
  return nullptr;
}

void InSyncSet::drop(NodeId node, const char* reason, TimePoint now, Effects& out) {
  const bool is_planned = reason == std::string_view(kWasStopped);
  view_.log(is_planned ? LogLevel::info : LogLevel::warning,
            "replica " + view_.node_name(node) + reason + ": dropping it from the in-sync set", out);
  ShardInfo next = *view_.shard;
  std::erase(next.in_sync, node);
  proposer_.propose(Proposal::Kind::drop, node, std::move(next), out);
  replicas_[node].readmit_from = primary_.published().seq;
  if (!is_stopping(node) && !primary_.went_back(node)) policy_.on_dropped(node, now);
  primary_.forget(node);  // R24: it must report its position again when it returns
  update_counted();
}

/// R15: a replica is counted first, and proposed once it has every event that was published before.
void InSyncSet::review_candidate(TimePoint now, Effects& out) {
  // Without writes, a candidate that cannot catch up blocks no commit, and would keep the others out for
  // ever.
  const auto is_kept_waiting = [&](NodeId node) {
    return node != candidate_ && now - candidate_since_ >= view_.timing.patience && is_admissible(node, now);
  };
  if (candidate_ &&
      (now >= lease_.until(*candidate_) || blocks_commits(*candidate_, now) ||
       policy_.holds_back(*candidate_, now) || std::ranges::any_of(view_.shard->replicas, is_kept_waiting))) {
    replicas_[*candidate_].readmit_from = primary_.published().seq;
    candidate_.reset();  // safe, because it has not been proposed
    update_counted();
  }
  for (const NodeId node : view_.shard->replicas) {
    if (candidate_ || !is_admissible(node, now)) continue;
    candidate_ = node;
    candidate_since_ = now;
    admit_from_ = primary_.published().seq;
    update_counted();
  }
  if (!candidate_ || primary_.durable_on(*candidate_) < admit_from_) return;
  ShardInfo next = *view_.shard;
  next.in_sync.push_back(*candidate_);
  set_folder(next, *candidate_, replicas_[*candidate_].incarnation);
  policy_.on_admitted(*candidate_, now);
  proposer_.propose(Proposal::Kind::admit, *candidate_, std::move(next), out);
}

bool InSyncSet::blocks_commits(NodeId node, TimePoint now) const {
  return term_.is_nearly_stuck(now) && primary_.waits_for(node);
}

bool InSyncSet::is_admissible(NodeId node, TimePoint now) const {
  if (view_.is_in_sync(node) || now >= lease_.until(node) || policy_.holds_back(node, now)) return false;
  const auto found = replicas_.find(node);
  if (found == replicas_.end()) return false;
  const Replica& replica = found->second;
  if (replica.is_stopping || replica.incarnation == 0 || replica.acked_epoch != term_.epoch()) return false;
  const Seq durable = primary_.durable_on(node);
  return durable >= replica.readmit_from &&
         durable.value + kMaxCandidateLagEvents >= primary_.published().seq.value;
}

TimePoint InSyncSet::lease_ends_at(TimePoint now) const {
  if (!term_.may_serve(now)) return {};
  if (proposer_.is_pending(Proposal::Kind::hand_over) && view_.rules.stop_first) return {};  // R16
  return view_.rules.lease_all ? lease_.until(counted_) : kNever;
}

bool InSyncSet::is_serving(TimePoint now) const { return now < lease_ends_at(now) && primary_.moves(now); }

bool InSyncSet::awaits_slow_copy(TimePoint now) const {
  if (now >= lease_ends_at(now)) return false;
  if (primary_.waits_for_own_log()) return policy_.is_worth_waiting_for(view_.self.node, now);
  return std::ranges::any_of(counted_, [&](NodeId node) {
    return primary_.waits_for(node) && policy_.is_worth_waiting_for(node, now);
  });
}

bool InSyncSet::is_stopping(NodeId node) const {
  const auto found = replicas_.find(node);
  return found != replicas_.end() && found->second.is_stopping;
}

bool InSyncSet::is_damaged(NodeId node, TimePoint now) const {
  const auto found = replicas_.find(node);
  return sources_.is_damaged(node, found == replicas_.end() ? 0 : found->second.incarnation, now) &&
         view_.rules.sound_heir;
}

bool InSyncSet::has_sound_replica(TimePoint now) const {
  return std::ranges::any_of(view_.shard->replicas, [&](NodeId node) {
    return (view_.is_in_sync(node) || now < lease_.until(node)) && !is_damaged(node, now);
  });
}

bool InSyncSet::is_available(NodeId node, TimePoint now) const {
  return now < lease_.until(node) && !is_stopping(node) && !is_damaged(node, now);
}

bool InSyncSet::can_succeed(NodeId node, TimePoint now) const {
  return view_.is_in_sync(node) && is_available(node, now);
}

bool InSyncSet::expects_successor(TimePoint now) const {
  const ShardInfo& shard = *view_.shard;
  return std::ranges::any_of(shard.in_sync.empty() ? shard.replicas : shard.in_sync,
                             [&](NodeId node) { return is_available(node, now); });
}

std::optional<NodeId> InSyncSet::best_successor(TimePoint now,
                                                const std::function<bool(NodeId)>& qualifies) const {
  std::vector<RankedNode> candidates;
  for (const NodeId node : view_.shard->in_sync) {
    if (!can_succeed(node, now) || (qualifies && !qualifies(node))) continue;
    const std::uint64_t merit = is_stand_in(*view_.shard, node) ? 0 : 1 + primary_.durable_on(node).value;
    candidates.push_back({node, policy_.fitness_of(node, now), merit});
  }
  return best_candidate(candidates);
}

bool InSyncSet::is_drained_to(NodeId node) const {
  return primary_.is_idle() && primary_.durable_on(node) == primary_.published().seq;
}

}  // namespace dkv
