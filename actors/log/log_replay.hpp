// One recovery of a log. It builds the chain from the folder, and reads the frames that the store lacks.
// No file changes before settle().
#pragma once

#include <cstdint>
#include <memory>

#include "actors/log/log_damage.hpp"

namespace dkv {

class LogReplay {
 public:
  struct Progress {
    std::uint64_t bytes_done = 0;
    std::uint64_t bytes_total = 0;
  };

  /// The first three must outlive it.
  LogReplay(LogFiles& files, SegmentChain& chain, LogDamage& damage, const StoreReach& store)
      : files_(files), chain_(chain), damage_(damage), store_(store) {}

  /// Call this first. Errors: corrupt, io_error; in_use, if the log is not of `shard`.
  Result<void> open(ShardId shard);
  /// Calls `take` with about `max_bytes` of frames. False if they were the last. Errors: corrupt, io_error.
  Result<bool> scan(std::uint64_t max_bytes, const TakeFrame& take);
  /// Call after the last scan(). Repairs and tidies the files, and makes the last turn durable.
  Result<void> settle();
  Progress progress() const;

 private:
  Result<void> open_segments(ShardId shard);
  void learn_epochs(std::size_t segments);
  bool read_epochs(const OpenSegment& segment, Position end);
  Result<void> leave_segment(OpenSegment& segment, const OpenSegment* next);

  LogFiles& files_;
  SegmentChain& chain_;
  LogDamage& damage_;
  StoreReach store_;
  std::size_t first_ = 0;                          // the first segment to replay
  std::size_t at_ = 0;                             // the one that is being read
  std::unique_ptr<SegmentReader> reader_;          // of that segment
  std::uint64_t last_turn_ = kSegmentHeaderBytes;  // its offset in that segment
};

}  // namespace dkv
