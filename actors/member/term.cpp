#include "actors/member/term.hpp"

#include <algorithm>
#include <cstdint>

namespace dkv {

void Term::begin(Epoch new_epoch, TimePoint serving_from, TimePoint now) {
  advance(new_epoch, now);
  began_at_ = ticked_at_ = awake_since_ = now;
  is_quiet_ = false;
  serves_from_ = serving_from;
  progress_at_ = std::max(now, serving_from);
}

void Term::advance(Epoch new_epoch, TimePoint now) {
  epoch_ = new_epoch;
  heartbeat_at_ = now;
}

void Term::resume(TimePoint now) {
  if (is_stuck(now)) heartbeat_at_ = awake_since_ = progress_at_ = now;
}

void Term::set_quiet(bool is_quiet, TimePoint now) {
  if (is_quiet_ && !is_quiet) resume(now);
  is_quiet_ = is_quiet;
}

void Term::tick(TimePoint now, Effects& out) {
  if (now - ticked_at_ > view_.timing.reconnect_time()) awake_since_ = now;
  ticked_at_ = now;
  if (now < heartbeat_at_) return;
  heartbeat_at_ = now + view_.timing.heartbeat;
  if (is_stuck(now)) return;
  sent_heartbeats_ = {sent_heartbeats_[1], sent_heartbeats_[2], now};
  const ShardId shard = view_.self.shard;
  const auto now_ns = static_cast<std::uint64_t>(now.time_since_epoch().count());
  for (const NodeId node : view_.shard->replicas)
    out.send({node, Role::member, shard}, peer::Heartbeat{shard, epoch_, view_.process, now_ns});
}

std::optional<TimePoint> Term::sent_at(const peer::LeaseGrant& grant, TimePoint now) const {
  const TimePoint sent = TimePoint{} + Duration{static_cast<Duration::rep>(grant.sent_ns)};
  if (grant.epoch != epoch_ || grant.process != view_.process || sent > now) return std::nullopt;
  return sent;
}

TimePoint Term::grants_due_at() const {
  return std::max(began_at_ + view_.timing.lease, awake_since_ + view_.timing.reconnect_time());
}

bool Term::is_stuck(TimePoint now) const {
  return is_quiet_ || (view_.rules.quiet && now - progress_at_ >= view_.timing.patience);
}

bool Term::is_nearly_stuck(TimePoint now) const {
  return 5 * (now - progress_at_) > 3 * view_.timing.patience;
}

}  // namespace dkv
