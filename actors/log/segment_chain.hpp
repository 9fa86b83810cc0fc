// The open segments of a log in order, and the history that they hold. Nothing here changes a file.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "actors/log/epoch_history.hpp"
#include "actors/log/log_segment.hpp"

namespace dkv {

/// How far a store says that its shard's log must reach.
struct StoreReach {
  Position applied;
  Position reached;
};

using TakeFrame = std::function<void(std::string_view frame_bytes, const FrameView& frame)>;

/// An offset from which a segment can be read.
struct ResumePoint {
  Position after;  // the event before it
  std::uint64_t offset = kSegmentHeaderBytes;
};

struct OpenSegment {
  /// The frame after `prev` starts at `offset`. The index keeps some of these.
  void note(Position prev, std::uint64_t offset);
  /// The start of the frame that follows `from`, or of an earlier one.
  ResumePoint start_before(Seq from) const;
  /// The first whole turn after the damage, if any. Errors: io_error.
  Result<std::optional<ResumePoint>> find_resume(std::uint64_t damaged_at) const;

  std::uint64_t number = 0;
  std::string name;
  SegmentHeader header;
  bool has_damaged_header = false;  // `header` is the seal's copy
  bool has_bad_sector = false;      // so the file is neither written nor recycled
  ResumePoint start;                // right after the header, or after damage
  std::unique_ptr<File> file;
  // Of its turns, or of its last frame before a cut; behind it, anything may stand. Until it is scanned: of
  // its file.
  std::uint64_t end = kSegmentHeaderBytes;
  std::vector<ResumePoint> index;  // some frames' starts, in order
};

struct SegmentChain {
  /// The event before the first.
  Position begin() const { return segments.empty() ? head : segments.front().start.after; }
  /// The last segment that begins at or before the event after `from`.
  std::size_t segment_after(Position from) const;
  /// Whether a segment that is older than all of these holds only truncated events.
  bool is_cut_off(const OpenSegment& older) const;
  /// Where `next`, which may be null, has truncated the segment before it. Otherwise the highest Seq.
  static Seq end_before(const OpenSegment* next);
  /// Errors: corrupt, if the log begins after the checkpoint. Requires a segment.
  Result<void> check_begin(Position applied) const;
  /// Errors: corrupt, if the log ends before the store does.
  Result<void> check_reach(const StoreReach& store) const;

  /// Drops all segments. The history is empty, and continues after `at`.
  void restart(Position at);
  /// Calls `take` with the frames of the reader's next turn, which must follow `head`. Moves `head` and the
  /// segment's end past them. False if no whole turn follows, or the segment was truncated at `upto`.
  /// Errors: io_error; corrupt, at the reader's offset().
  Result<bool> read_turn(OpenSegment& segment, SegmentReader& reader, Seq upto, const TakeFrame& take);

  std::vector<OpenSegment> segments;
  Position head;        // the last event that was read or appended
  EpochHistory epochs;  // up to `head`
};

/// An error that names the file and the offset.
Error log_error_at(Errc code, const std::string& file, std::uint64_t offset, const std::string& what);
/// The same, except for an io_error, which names its file already.
Error log_error_at(const Error& error, const std::string& file, std::uint64_t offset);

}  // namespace dkv
