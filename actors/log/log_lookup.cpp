#include "actors/log/log_lookup.hpp"

#include <utility>

namespace dkv {

Result<LogLookup::ReadResult> LogLookup::read_after(Position from, std::uint64_t max_bytes, From kind) {
  for (;;) {  // each round shortens the log
    auto read = try_read(from, max_bytes, kind);
    if (!read) return read.error();
    if (*read) return std::move(**read);
  }
}

/// Nothing if the read has met harmless damage, after which the log now begins.
Result<std::optional<LogLookup::ReadResult>> LogLookup::try_read(Position from, std::uint64_t max_bytes,
                                                                 From kind) {
  ReadResult result;
  if (from.seq < chain_.begin().seq) {
    result.reach = LogReach::too_old;
  } else if (from == chain_.head) {
    result.reach = LogReach::found;
  }
  if (from.seq < chain_.begin().seq || from.seq >= chain_.head.seq) return std::optional(result);
  for (std::size_t i = chain_.segment_after(from); i < chain_.segments.size(); ++i) {
    const Seq last =
        i + 1 < chain_.segments.size() ? chain_.segments[i + 1].header.prev.seq : chain_.head.seq;
    const auto damaged_at = read_segment(chain_.segments[i], last, from, max_bytes, kind, result);
    if (!damaged_at) return damaged_at.error();
    if (*damaged_at) {
      const auto skipped = damage_.skip_in_read(i, **damaged_at, checkpoint_);
      if (!skipped) return skipped.error();
      if (*skipped) return std::optional<ReadResult>();
      return log_error_at(Errc::corrupt, chain_.segments[i].name, **damaged_at, "a frame is damaged");
    }
    if (result.reach != LogReach::found || result.frames.size() >= max_bytes) break;
  }
  return std::optional(std::move(result));
}

/// Collects the frames that follow `from` of a segment whose last event is `last`, and moves `from` past
/// them.
Result<LogLookup::DamagedAt> LogLookup::read_segment(OpenSegment& segment, Seq last, Position& from,
                                                     std::uint64_t max_bytes, From kind, ReadResult& result) {
  const ResumePoint start = segment.start_before(from.seq);
  SegmentReader reader(*segment.file, segment.header, start.offset, segment.end);
  Position at = start.after;
  while (from.seq < last && result.frames.size() < max_bytes) {
    auto found = reader.next();
    if (!found) return found.error();
    segment.has_bad_sector = segment.has_bad_sector || reader.has_unreadable();
    const FrameView& frame = reader.frame();
    if (*found != SegmentReader::Found::frame || frame.prev != at) return DamagedAt(reader.offset());
    segment.note(frame.prev, reader.offset());
    at = frame.last();
    if (at.seq <= from.seq) continue;
    // A position within this frame is of its history if it is of its epoch, for one primary makes an epoch.
    const bool is_within = kind == From::event && frame.prev.seq < from.seq && frame.epoch == from.epoch;
    if (frame.prev != from && !is_within) break;  // another history
    result.reach = LogReach::found;
    result.frames.append(reader.frame_bytes());
    from = at;
  }
  return DamagedAt();
}

}  // namespace dkv
