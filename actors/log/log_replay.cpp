#include "actors/log/log_replay.hpp"

#include <utility>

namespace dkv {

Result<void> LogReplay::open(ShardId shard) {
  const Position applied = store_.applied;
  chain_.restart({});
  if (auto opened = open_segments(shard); !opened) return opened;
  if (const auto missing = damage_.missing_last_segment()) {
    if (!damage_.is_sealed_at(applied)) return Error{Errc::corrupt, "log: " + *missing + " is missing"};
    damage_.drop_all(*missing, applied);
  }
  if (chain_.segments.empty()) return {};
  if (auto reaches = chain_.check_begin(applied); !reaches) {
    return log_error_at(reaches.error(), chain_.segments.front().name, 0);
  }
  first_ = at_ = chain_.segment_after(applied);
  learn_epochs(first_);
  chain_.head = chain_.segments[at_].header.prev;
  return {};
}

Result<void> LogReplay::open_segments(ShardId shard) {
  auto numbers = files_.list();
  if (!numbers) return numbers.error();
  // From the newest back to where the log begins.
  while (!numbers->empty()) {
    auto segment = files_.open_segment(numbers->back());
    if (!segment) {
      const std::string name = segment_name(numbers->back());
      const bool is_needed = chain_.segments.empty() || chain_.begin().seq > store_.applied.seq;
      if (is_needed || segment.error().code != Errc::corrupt) return log_error_at(segment.error(), name, 0);
      damage_.warn_of_dropped("the header of " + name, chain_.begin());
      break;
    }
    if (segment->header.shard != shard) {
      return log_error_at(
          Errc::in_use, segment->name, 0,
          "the segment belongs to shard number " + std::to_string(segment->header.shard.value));
    }
    numbers->pop_back();
    if (chain_.is_cut_off(*segment)) {
      files_.leave_over(segment->number);
      continue;
    }
    chain_.segments.insert(chain_.segments.begin(), std::move(*segment));
    if (chain_.segments.front().header.begins == SegmentBegins::anew) break;
  }
  for (const std::uint64_t number : *numbers) files_.leave_over(number);
  return {};
}

/// What epochs are in the first `segments`, which scan() passes over. Those that begin and end in the same
/// epoch need not be read. One that cannot be read keeps no log from opening: the history then begins after
/// it.
void LogReplay::learn_epochs(std::size_t segments) {
  chain_.epochs = EpochHistory(chain_.segments.front().header.prev);
  for (std::size_t i = 0; i < segments; ++i) {
    const Position end = chain_.segments[i + 1].header.prev;
    if (end.epoch == chain_.segments[i].header.prev.epoch)
      chain_.epochs.extend(end);
    else if (!read_epochs(chain_.segments[i], end))
      chain_.epochs = EpochHistory(end);
  }
}

/// False when the segment does not read back up to `end`.
bool LogReplay::read_epochs(const OpenSegment& segment, Position end) {
  SegmentReader reader(*segment.file, segment.header, kSegmentHeaderBytes, segment.end);
  Position at = segment.header.prev;
  while (at.seq < end.seq) {
    const auto found = reader.next();
    if (!found || *found != SegmentReader::Found::frame || reader.frame().prev != at) return false;
    at = reader.frame().last();
    chain_.epochs.extend(at);
  }
  return at == end;
}

Result<bool> LogReplay::scan(std::uint64_t max_bytes, const TakeFrame& take) {
  std::uint64_t bytes = 0;
  while (at_ < chain_.segments.size()) {
    if (bytes >= max_bytes) return true;
    OpenSegment& segment = chain_.segments[at_];
    const OpenSegment* const next = at_ + 1 < chain_.segments.size() ? &chain_.segments[at_ + 1] : nullptr;
    if (!reader_) {
      last_turn_ = segment.end = segment.start.offset;
      reader_ = std::make_unique<SegmentReader>(*segment.file, segment.header, segment.end, segment.end);
    }
    SegmentReader& reader = *reader_;
    const std::uint64_t start = reader.end();
    const auto replayed = chain_.read_turn(segment, reader, SegmentChain::end_before(next),
                                           [&](std::string_view frame_bytes, const FrameView& frame) {
                                             chain_.epochs.extend(frame.last());
                                             if (frame.last().seq <= store_.applied.seq) return;
                                             bytes += frame_bytes.size();
                                             take(frame_bytes, frame);
                                           });
    if (!replayed) return log_error_at(replayed.error(), segment.name, reader.offset());
    if (*replayed) {
      last_turn_ = start;
      continue;
    }
    if (auto left = leave_segment(segment, next); !left) return left.error();
  }
  if (auto reaches = chain_.check_reach(store_); !reaches) {
    return Error{reaches.error().code, "log: " + reaches.error().message};
  }
  return false;
}

/// No further turn of the segment is readable. Moves past harmless damage, or on to `next`.
Result<void> LogReplay::leave_segment(OpenSegment& segment, const OpenSegment* next) {
  segment.has_bad_sector = segment.has_bad_sector || reader_->has_unreadable();
  if (chain_.head.seq < store_.applied.seq) {
    const auto skipped = damage_.skip_in_replay(at_, reader_->end(), store_.applied);
    if (!skipped) return skipped.error();
    if (*skipped) {
      reader_.reset();
      first_ = at_ = 0;
      return {};
    }
  }
  if (auto ended = damage_.check_end(segment, next, *reader_); !ended)
    return log_error_at(ended.error(), segment.name, reader_->end());
  segment.has_bad_sector = segment.has_bad_sector || reader_->has_unreadable();
  reader_.reset();
  ++at_;
  return {};
}

Result<void> LogReplay::settle() {
  if (auto repaired = damage_.repair_files(); !repaired) return repaired;
  if (auto removed = files_.remove_left_over(); !removed) return removed;
  if (auto removed = files_.remove_spares(LogFiles::kFewestSpares); !removed) return removed;
  if (chain_.segments.empty()) return {};
  OpenSegment& last = chain_.segments.back();
  if (auto wiped = damage_.wipe_torn_marker(last); !wiped) return wiped;
  // R2: the last turn may be only in the page cache. After a failed sync, the kernel even considers it clean,
  // so it is written again.
  const auto turn = last.file->read(last_turn_, static_cast<std::size_t>(last.end - last_turn_));
  if (!turn) return turn.error();
  if (auto written = last.file->write(last_turn_, {*turn}); !written) return written;
  return last.file->sync();
}

LogReplay::Progress LogReplay::progress() const {
  Progress progress;
  for (std::size_t i = first_; i < chain_.segments.size(); ++i) {
    progress.bytes_total += chain_.segments[i].file->size();
    if (i < at_) progress.bytes_done += chain_.segments[i].file->size();
  }
  if (reader_) progress.bytes_done += reader_->end();
  return progress;
}

}  // namespace dkv
