#include "actors/primary/heartbeat_publisher.hpp"

namespace dkv {

namespace {
constexpr Duration kHeartbeatInterval = 100ms;
// An idle shard slows down, but only after some repeats: a replica that has just connected misses the first.
constexpr int kRepeatsBeforeIdle = 10;
constexpr Duration kIdleHeartbeatInterval = 400ms;
}  // namespace

void HeartbeatPublisher::tick(TimePoint now, Effects& out) {
  const bool has_unannounced_commit =
      !commits_.has_frames() && !commits_.is_holding() && commits_.commit() > commit_;
  if (!has_unannounced_commit && now < wake_at()) return;
  repeats_ = has_news() ? 0 : repeats_ + 1;
  head_ = commits_.published();
  commit_ = commits_.commit();
  sent_at_ = now;
  out.publish(FramePacker().finish(state_.self.shard, state_.epoch, head_, commit_));
}

TimePoint HeartbeatPublisher::wake_at() const {
  const bool is_idle = repeats_ >= kRepeatsBeforeIdle && !has_news();
  return sent_at_ + (is_idle ? kIdleHeartbeatInterval : kHeartbeatInterval);
}

}  // namespace dkv
