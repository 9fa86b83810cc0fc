// A planned stop: a primary hands its shard over, and a replica works on until it has left the in-sync set.
#include "actors/member/member_actor.hpp"
#include "topology/members.hpp"

namespace dkv {

namespace {
// Nodes that are stopped together get their signals within this time. They hand nothing over.
constexpr Duration kSignalSpread = 100ms;
// A replica that is still in sync after this has a primary that is down or stopping too.
constexpr Duration kDropTimeout = 500ms;
// A hand-over that takes longer is no faster than a failover.
constexpr Duration kStopHandOverTimeout = 1500ms;
}  // namespace

bool MemberActor::handle(Stopping&, const Address&, TimePoint now, Effects& out) {
  if (stopping_) return true;
  stopping_ = Stop{now, now + kDropTimeout};
  if (replica_ && farewell_) out.send(farewell_->first, farewell_->second);
  if (leading()) heartbeat_due_ = now + kSignalSpread;
  return true;
}

/// Grants no lease, so it is safe in any role. A former primary answers before it has reopened its log.
void MemberActor::say_farewell(const peer::Heartbeat& heartbeat, const Address& primary, TimePoint now,
                               Effects& out) {
  if (heartbeat.epoch <= epoch_ || (shard_ != nullptr && heartbeat.epoch < shard_->epoch)) return;
  if (std::exchange(stopping_->awaits_heir, false)) stopping_->follows_until = now + kDropTimeout;
  out.send(primary,
           peer::LeaseGrant{heartbeat.shard, heartbeat.epoch, heartbeat.process, 0, options_.incarnation});
}

/// An in-sync replica that has answered a heartbeat sent after the stop began. An older lease may be that of
/// a dead or stopping node, and the shard would then be down until that node returns.
std::optional<NodeId> MemberActor::live_heir(TimePoint now) const {
  const TimePoint fresh_lease = stopping_->since + kSignalSpread + options_.timing.lease;
  for (const NodeId node : shard_->in_sync) {
    if (heir(node, now) && (lease_.until(node) >= fresh_lease || !options_.rules.live_heir)) return node;
  }
  return std::nullopt;
}

void MemberActor::hand_over_before_stop(TimePoint now) {
  const TimePoint deadline = stopping_->since + kStopHandOverTimeout;
  if (handing_over_ || isolated_ || now >= deadline || !holds_lease(now) || !primary_->moves(now)) return;
  if (const auto to = live_heir(now)) handing_over_ = HandingOver{std::nullopt, *to, deadline};
}

bool MemberActor::has_stopped(TimePoint now) const {
  if (!stopping_) return false;
  if (shard_ == nullptr || isolated_) return true;
  const bool is_late = now >= stopping_->since + kStopHandOverTimeout;
  if (leading() && !is_deposed()) {
    // A primary that has only just begun has no leases yet.
    const bool awaits_replicas = !shard_->in_sync.empty() && now < led_since_ + options_.timing.heartbeat;
    return is_late || !(pending_ || handing_over_ || awaits_replicas || heir({}, now));
  }
  if (shard_->primary == self_.node) return is_late || !(handed_over_at_ || pending_);
  if (!contains(shard_->in_sync, self_.node)) return true;
  return !stopping_->awaits_heir && now >= stopping_->follows_until;
}

}  // namespace dkv
