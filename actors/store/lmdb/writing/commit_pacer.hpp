// Chooses the size of a checkpoint's next commit. The log's syncs wait behind each commit, so small ones keep
// writes quick. But large ones finish a checkpoint sooner.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstddef>

namespace dkv::lmdb {

class CommitPacer {
 public:
  using Time = std::chrono::steady_clock::time_point;
  static constexpr std::size_t kSmallBytes = std::size_t{256} << 10;

  /// See Store::note_writes(). Any thread.
  void note_writes(double fill, Time now) {
    fill_.store(fill, std::memory_order_relaxed);
    quiet_at_.store(now + kQuietAfter, std::memory_order_relaxed);
  }

  /// `progress` of the checkpoint goes from 0 to 1. `overhead_bytes` is what each commit rereads.
  std::size_t next_bytes(double progress, std::size_t overhead_bytes, std::size_t max_bytes, Time now) const {
    const bool keeps_ahead = fill_.load(std::memory_order_relaxed) <= kHeadStart + progress * kFillAtEnd;
    if (!keeps_ahead || now >= quiet_at_.load(std::memory_order_relaxed)) return max_bytes;
    return std::min(max_bytes, std::max(kSmallBytes, kBytesPerOverhead * overhead_bytes));
  }

 private:
  static constexpr std::chrono::milliseconds kQuietAfter{200};
  // A checkpoint should end while most of the next memtable is still free for a burst.
  static constexpr double kHeadStart = 1.0 / 16;
  static constexpr double kFillAtEnd = 1.0 / 3;
  static constexpr std::size_t kBytesPerOverhead = 4;

  std::atomic<double> fill_{0};
  std::atomic<Time> quiet_at_{};
};

}  // namespace dkv::lmdb
