#include "actors/runtime/copy_latency.hpp"

namespace dkv {

namespace {
// About 5 s of slow samples raise the alarm, and at most four fast ones end it.
constexpr double kAlarmShare = 0.6;
constexpr double kRecoveredShare = 0.5;
// Then the share's clock restarts, so that it cannot overflow.
constexpr double kForgottenShare = 0.01;
// Nothing is compared here, so fast samples weigh much: a busy disk has many slow ones.
constexpr Duration kFastSampleTime = 1s;
// Slow samples that are further apart are unrelated.
constexpr Duration kMaxSlowGap = 5min;
}  // namespace

void CopyLatency::add(Duration took, TimePoint now) {
  times_.add(took);
  const bool is_slow = took >= limit_;
  const bool was_reported = slow_until_.load() != TimePoint{};
  if (now - last_slow_ > kMaxSlowGap || (is_slow && share_.at(sampled_until_) < kForgottenShare)) {
    share_ = {};
    sampled_until_ = {};
  }
  sampled_until_ += is_slow ? took : kFastSampleTime;
  if (is_slow) {
    average_ = was_reported ? (average_.load() * 3 + took) / 4 : took;
    share_.add(took, sampled_until_);
    last_slow_ = now;
  } else if (!was_reported) {
    return;
  }
  const bool stays_slow = share_.at(sampled_until_) >= (was_reported ? kRecoveredShare : kAlarmShare);
  slow_until_ = stays_slow ? last_slow_ + kReportedFor : TimePoint{};
}

std::optional<Duration> CopyLatency::slowness(TimePoint now) const {
  return now < slow_until_.load() ? std::optional(average_.load()) : std::nullopt;
}

}  // namespace dkv
