// Tells a damaged log from one that a crash has torn, and lets the log continue after damage in events that
// the store has already. Replay, reads and verification share these rules.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "actors/log/log_files.hpp"
#include "actors/log/segment_chain.hpp"

namespace dkv {

class LogDamage {
 public:
  /// Both must outlive it.
  LogDamage(LogFiles& files, SegmentChain& chain) : files_(files), chain_(chain) {}

  // Detection. These change nothing.

  /// Null if there is no seal, or if it is about an earlier last segment, or about another log.
  const LogSeal* current_seal() const;
  bool is_sealed_at(Position at) const;
  /// The name of the segment that the log ended with at its last clean stop, if that file is gone.
  std::optional<std::string> missing_last_segment() const;
  /// The reader has found no further turn in the segment before `next`, which may be null. Errors: io_error;
  /// corrupt, at the reader's end(), if more may have been synced.
  Result<void> check_end(const OpenSegment& segment, const OpenSegment* next, SegmentReader& reader) const;

  // Skipping. Each of these shortens the chain, and warns.

  /// The turns of segment `at` end before `applied`. True if the replay can restart at the chain's new
  /// beginning. Changes no file.
  Result<bool> skip_in_replay(std::size_t at, std::uint64_t damaged_at, Position applied);
  /// A read has met damage in segment `at`. True if the log now begins after it, at or below `checkpoint`.
  Result<bool> skip_in_read(std::size_t at, std::uint64_t damaged_at, Seq checkpoint);
  /// Requires is_sealed_at(applied), which proves that the store has every event. Changes no file.
  void drop_all(const std::string& place, Position applied);

  // Repairs, after a successful replay.

  /// Removes a damaged seal, and restores damaged headers.
  Result<void> repair_files();
  Result<void> wipe_torn_marker(OpenSegment& segment);

  void warn(std::string warning) { warnings_.push_back(std::move(warning)); }
  void warn_of_dropped(const std::string& place, Position upto);
  std::vector<std::string> take_warnings() { return std::exchange(warnings_, {}); }

 private:
  Result<void> check_readable_end(SegmentReader& reader) const;
  void drop_before(std::size_t at, ResumePoint resume);

  LogFiles& files_;
  SegmentChain& chain_;
  std::vector<std::string> warnings_;
};

}  // namespace dkv
