// The member's part that gives leases as a replica, and as a primary tends its replicas by theirs.
#include <algorithm>

#include "actors/member/member_actor.hpp"
#include "topology/members.hpp"

namespace dkv {

namespace {
// A replica that is counted delays every commit until it has what was written before: so it is counted only
// when it is about this close.
constexpr std::uint64_t kCloseEvents = 10'000;
// A replica that is stopped is dropped after this. A whole cluster that is stopped at once has ended by then,
// with all in sync: else one copy alone could begin again.
constexpr Duration kStopsAlone = 200ms;
// A primary of a release that does not tell the shard's time is followed all the same.
constexpr Duration kTellsTimeWithin = 3s;

std::uint64_t to_ns(TimePoint time) { return static_cast<std::uint64_t>(time.time_since_epoch().count()); }
TimePoint from_ns(std::uint64_t ns) { return TimePoint{} + Duration{static_cast<Duration::rep>(ns)}; }

}  // namespace

bool MemberActor::handle(peer::Heartbeat& message, const Address& from, TimePoint now, Effects& out) {
  if (stopping_) say_farewell(message, from, now, out);
  if (!replica_ || shard_ == nullptr) return true;
  if (taking() && options_.rules.silence) return true;
  if (message.epoch < std::max(heard_epoch_, shard_->epoch) && options_.rules.fence) return true;  // R4
  if (message.epoch == shard_->epoch && from.node != shard_->primary) return true;
  if (message.epoch > heard_epoch_) heard_epoch_since_ = now;
  heard_epoch_ = std::max(heard_epoch_, message.epoch);
  quiet_since_ = now;
  farewell_ = {from, {message.shard, message.epoch, message.process, 0, options_.incarnation}};
  if (stopping_) return true;
  // Who counts may lead next, and has to go on with the shard's time then.
  if (!options_.copy.clock->is_known() && now - heard_epoch_since_ < kTellsTimeWithin) return true;
  if (!replica_->makes_progress(now) && options_.rules.quiet) return true;  // R18
  last_grant_ = now;
  out.send(from, peer::LeaseGrant{message.shard, message.epoch, message.process, message.sent_ns,
                                  options_.incarnation});
  return true;
}

bool MemberActor::handle(peer::LeaseGrant& message, const Address& from, TimePoint now, Effects&) {
  if (!leading() || message.epoch != epoch_ || message.process != options_.process) return true;
  const TimePoint sent = from_ns(message.sent_ns);
  if (sent > now) return true;
  Follower& follower = followers_[from.node];
  if (follower.incarnation != message.incarnation) {
    // What another folder had does not count for this one.
    if (follower.incarnation != 0) primary_->forget(from.node);
    if (admitting_ == from.node && !pending_) admitting_.reset();
    follower = {message.incarnation, {}, {}};
    update_counted();
  }
  follower.leaves = message.sent_ns == 0;
  if (follower.leaves) {
    lease_.ends(from.node, now + kStopsAlone);
    return true;
  }
  // Of an in-sync replica that has lost its folder nothing counts: it must be dropped, and admitted anew.
  const bool is_lost =
      contains(shard_->in_sync, from.node) && !knows_folder(*shard_, from.node, message.incarnation);
  if (!is_lost) lease_.granted(from.node, options_.rules.lease_from_sending ? sent : now);
  return true;
}

/// What another folder of that node had does not count for this one, however late it says so.
bool MemberActor::handle(peer::ReplicaAck& message, const Address& from, TimePoint, Effects&) {
  if (!leading()) return false;
  Follower& follower = followers_[from.node];
  if (follower.incarnation == 0) follower.incarnation = message.incarnation;
  if (follower.incarnation != message.incarnation) return true;
  follower.epoch = message.epoch;
  return false;
}

void MemberActor::tend_followers(TimePoint now, Effects& out) {
  if (primary_->has_failed()) return;  // R18: another may take over
  if (now - last_turn_ > kHeartbeatsToHear * options_.timing.heartbeat) awake_since_ = now;
  last_turn_ = now;
  if (now < lease_ends_at(now) && primary_->moves(now)) able_at_ = now;
  if (now >= heartbeat_due_) send_heartbeats(now, out);
  judge_followers(now, out);
  stopping_ ? hand_over_before_stop(now) : leave(now);
  tend_hand_over(now, out);
  primary_->set_lease(lease_ends_at(now));
  primary_->set_handing_over(handing_over_.has_value());
}

/// R18: it could not commit, or has no lease and cannot get the silent dropped, for too long. It asks nobody
/// to wait for it any longer; when it can again before anybody has taken over, it goes on.
bool MemberActor::is_stuck(TimePoint now) const {
  return options_.rules.quiet && now - able_at_ >= options_.timing.patience;
}

void MemberActor::send_heartbeats(TimePoint now, Effects& out) {
  heartbeat_due_ = now + options_.timing.heartbeat;
  if (is_stuck(now)) return;
  for (const NodeId node : shard_->replicas) {
    out.send({node, Role::member, self_.shard},
             peer::Heartbeat{self_.shard, epoch_, options_.process, to_ns(now)});
  }
}

TimePoint MemberActor::lease_ends_at(TimePoint now) const {
  if (now < serves_from_) return {};
  if (is_pending(Pending::Kind::hand_over) && options_.rules.stop_first) return {};  // R16
  return options_.rules.lease_all ? lease_.until(counted_) : kNever;
}

void MemberActor::update_counted() {
  counted_ = shard_->in_sync;
  if (is_pending(Pending::Kind::drop) && !options_.rules.unknown_is_both)
    std::erase(counted_, pending_->node);
  if (admitting_ && options_.rules.count_first && !contains(counted_, *admitting_))
    counted_.push_back(*admitting_);
  primary_->count(options_.rules.all_ack ? counted_ : std::vector<NodeId>{});
}

/// Who is silent is dropped from the in-sync set; who has caught up is counted, then admitted.
void MemberActor::judge_followers(TimePoint now, Effects& out) {
  // A stopping primary must not become the only copy that can lead.
  if (pending_ || (stopping_ && !live_heir(now))) return;
  // R18: its own disk stands still, so it may have gone quiet itself: who is silent then is who can take
  // over.
  if (!primary_->moves(now) && primary_->waits_for_own_log() && options_.rules.quiet) return;
  for (const NodeId node : shard_->in_sync) {
    const TimePoint could_answer = awake_since_ + kHeartbeatsToHear * options_.timing.heartbeat;
    const char* why = nullptr;
    if (followers_[node].leaves && now >= lease_.until(node)) {
      why = " was stopped";
    } else if (now >= std::max({lease_.until(node), led_since_ + options_.timing.lease, could_answer})) {
      why = " is silent";
    } else if (primary_->went_back(node)) {
      why = " has less than it had acknowledged: its folder is an older copy";
    } else if (holds_up(node, now)) {  // before this one goes quiet (R18)
      why = " holds up all writes: its disk or the link to it is too slow";
    }
    if (why == nullptr) continue;
    out.log(LogLevel::warning, "shard " + shard_->name + ": replica " + topology_->find_node(node)->name +
                                   why + ": dropping it from the in-sync set");
    ShardInfo next = *shard_;
    std::erase(next.in_sync, node);
    propose(Pending::Kind::drop, std::move(next), false, node, out);
    followers_[node].held_up = primary_->published().seq;
    primary_->forget(node);  // R24: whoever comes back says anew what it has
    return update_counted();
  }
  if (admitting_ && (now >= lease_.until(*admitting_) || holds_up(*admitting_, now))) {
    followers_[*admitting_].held_up = primary_->published().seq;
    admitting_.reset();  // nothing has been proposed for it
    update_counted();
  }
  for (const NodeId node : shard_->replicas) {
    if (admitting_ || contains(shard_->in_sync, node) || !is_close(node) || now >= lease_.until(node))
      continue;
    if (followers_[node].leaves) continue;
    admitting_ = node;  // R15: in commit and in lease from now on
    admit_from_ = primary_->published().seq;
    update_counted();
  }
  if (!admitting_ || primary_->durable_on(*admitting_) < admit_from_) return;
  ShardInfo next = *shard_;
  next.in_sync.push_back(*admitting_);
  set_folder(next, *admitting_, followers_[*admitting_].incarnation);
  propose(Pending::Kind::admit, std::move(next), false, *admitting_, out);
}

/// Commit has waited for it for so long that this primary would soon go quiet (R18).
bool MemberActor::holds_up(NodeId node, TimePoint now) const {
  return 5 * (now - able_at_) > 3 * options_.timing.patience && primary_->waits_for(node);
}

bool MemberActor::is_close(NodeId node) const {
  const auto follower = followers_.find(node);
  if (follower == followers_.end() || follower->second.incarnation == 0 || follower->second.epoch != epoch_)
    return false;
  const Seq durable = primary_->durable_on(node);
  if (durable < follower->second.held_up) return false;
  return durable.value + kCloseEvents >= primary_->published().seq.value;
}

}  // namespace dkv
