// The times of a disk's syncs, or of a primary's waits for one replica, and whether they stay slow. One stall
// is not enough, however long: most samples must have been slow, for several seconds. One thread adds, and
// any thread reads.
#pragma once

#include <algorithm>
#include <atomic>
#include <optional>

#include "actors/runtime/measures.hpp"
#include "actors/runtime/wait_share.hpp"

namespace dkv {

class CopyLatency {
 public:
  /// A lower --slow-request must not make healthy disks a problem.
  static constexpr Duration kLeastSlow = 250ms;
  /// Without writes, nobody knows whether it has recovered.
  static constexpr Duration kReportedFor = 30s;

  explicit CopyLatency(Duration slow_request) : limit_(std::max(slow_request, kLeastSlow)) {}

  /// A sample that has ended at `now`. Samples must not overlap.
  void add(Duration took, TimePoint now);
  /// The recent average of the slow samples. Nothing unless it stays slow.
  std::optional<Duration> slowness(TimePoint now) const;
  const Times& times() const { return times_; }

 private:
  const Duration limit_;
  Times times_;
  WaitShare share_;
  TimePoint sampled_until_{};  // the clock of share_. It skips idle time, so that rare writes are judged too
  TimePoint last_slow_{};
  std::atomic<Duration> average_{};
  std::atomic<TimePoint> slow_until_{};
};

}  // namespace dkv
