// Decides when a shard counts as idle. Reads no clock.
#pragma once

#include <cstdint>

#include "actors/runtime/time.hpp"

namespace dkv {

class IdleTimer {
 public:
  /// With a `period` of zero the shard is never idle.
  explicit IdleTimer(Duration period) : period_(period) {}

  void note_write(std::uint64_t bytes) {
    written_bytes_ += bytes;
    unfrozen_bytes_ += bytes;
    is_written_ = true;
  }
  void note_reads(std::uint64_t count) { reads_ += count; }

  /// At the end of each turn. True if a period has ended without writes, and with hardly any reads.
  bool tick(TimePoint now) {
    if (period_ == Duration{}) return false;
    if (unfrozen_bytes_ >= kManyBytes && overdue_at_ == kNever)
      overdue_at_ = now + kPeriodsToOverdue * period_;
    const bool restarts = is_written_ || ends_at_ == kNever;
    if (!restarts && now < ends_at_) return false;
    const bool is_unused = !restarts && reads_ < kFewReads;
    is_due_ = !restarts && (written_bytes_ >= kManyBytes || now >= repeats_at_);
    is_written_ = false;
    reads_ = 0;
    ends_at_ = now + period_;
    return is_unused;
  }
  TimePoint wake_at() const { return ends_at_; }

  /// The shard has had no writes for a period, and should checkpoint and tidy up. True until settle() or the
  /// next write. Unless much was written, this happens only every few periods, so that a trickle of writes
  /// does not cause a checkpoint each.
  bool is_due() const { return is_due_ && !is_written_; }
  void settle(TimePoint now) {
    is_due_ = false;
    written_bytes_ = 0;
    repeats_at_ = now + kPeriodsToRepeat * period_;
  }

  /// Much was written long ago. Without a checkpoint, a trickle of later writes would keep deleted records on
  /// disk until the memtable is full.
  bool is_overdue(TimePoint now) const { return now >= overdue_at_; }
  void note_freeze() {
    unfrozen_bytes_ = 0;
    overdue_at_ = kNever;
  }

 private:
  static constexpr std::uint64_t kManyBytes = std::uint64_t{1} << 20;
  /// Health checks and the like do not justify a cache.
  static constexpr std::uint64_t kFewReads = 100;
  static constexpr int kPeriodsToRepeat = 6;
  static constexpr int kPeriodsToOverdue = 30;

  Duration period_;
  TimePoint ends_at_ = kNever;
  TimePoint repeats_at_{};
  TimePoint overdue_at_ = kNever;
  std::uint64_t unfrozen_bytes_ = 0;
  std::uint64_t written_bytes_ = 0;  // since settle()
  std::uint64_t reads_ = 0;          // in this period
  bool is_written_ = false;          // in this turn
  bool is_due_ = false;
};

}  // namespace dkv
