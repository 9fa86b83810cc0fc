#include "actors/runtime/copy_latency.hpp"

namespace dkv {

namespace {
// Five slow samples raise the alarm, and at most two fast ones end it.
constexpr int kAlarmScore = 5;
constexpr int kMaxLatencyScore = 8;
constexpr int kFastSampleWeight = 2;
// Slow samples that are further apart are unrelated.
constexpr Duration kMaxSlowGap = 5min;
}  // namespace

void CopyLatency::add(Duration took, TimePoint now) {
  times_.add(took);
  if (took >= limit_) {
    if (score_ == 0 || now - last_slow_ > kMaxSlowGap) {
      score_ = 0;
      first_slow_ = now;
      average_ = took;
    }
    score_ = std::min(score_ + 1, kMaxLatencyScore);
    last_slow_ = now;
    average_ = (average_.load() * 3 + took) / 4;
  } else if (score_ == 0) {
    return;
  } else {
    score_ = std::max(score_ - kFastSampleWeight, 0);
  }
  const bool stays_slow = score_ >= kAlarmScore && last_slow_ - first_slow_ >= kMustLast;
  slow_until_ = stays_slow ? last_slow_ + kReportedFor : TimePoint{};
}

std::optional<Duration> CopyLatency::slowness(TimePoint now) const {
  return now < slow_until_.load() ? std::optional(average_.load()) : std::nullopt;
}

}  // namespace dkv
