#include "actors/log/log.hpp"

#include <algorithm>
#include <limits>

namespace dkv {

namespace {
// With a turn of this size a file does not grow in advance: it gains nothing from that.
constexpr std::uint64_t kLargeTurnBytes = std::uint64_t{64} << 10;
// It grows again when this part of the last growth is left: on a full disk that takes the deletes that make
// room.
constexpr std::uint64_t kShareLeft = 4;
// On a low disk, the tail that a log keeps consists of about this many segments. Their files grow in smaller
// steps too, down to this size.
constexpr std::uint64_t kTailSegments = 4;
constexpr std::uint64_t kLeastStepBytes = std::uint64_t{16} << 10;

Error not_in_the_log(Position at) { return {Errc::bad_request, "log: no frame ends at " + to_string(at)}; }

/// Where the frame that ends at `at` does, in a segment that begins before. Errors: as cut().
Result<std::uint64_t> find_frame_end(const OpenSegment& segment, Position at) {
  SegmentReader reader(*segment.file, segment.header, segment.start_before(Seq{at.seq.value - 1}).offset,
                       segment.end);
  for (;;) {
    const auto found = reader.next();
    if (!found) return found.error();
    if (*found != SegmentReader::Found::frame) {
      return log_error_at(Errc::corrupt, segment.name, reader.offset(), "a frame is damaged");
    }
    const Position last = reader.frame().last();
    if (last == at) return reader.offset() + reader.frame_bytes().size();
    if (last.seq >= at.seq) return not_in_the_log(at);
  }
}
}  // namespace

Result<void> Log::open(const StoreReach& store) {
  damage_.take_warnings();  // the replay finds that damage again
  checkpoint_ = store.applied.seq;
  return replay_.emplace(files_, chain_, damage_, store).open(options_.shard);
}

Result<void> Log::open(Position applied, const Take& take) {
  if (auto opened = open(applied); !opened) return opened;
  const auto replayed = replay(std::numeric_limits<std::uint64_t>::max(), take);
  if (!replayed) return replayed.error();
  return {};
}

Result<bool> Log::replay(std::uint64_t max_bytes, const Take& take) {
  DKV_ASSERT(replay_.has_value());
  auto more = replay_->scan(max_bytes, take);
  if (!more || *more) return more;
  if (auto settled = replay_->settle(); !settled) return settled.error();
  if (auto prepared = prepare_to_append(); !prepared) return prepared.error();
  replay_.reset();
  return false;
}

/// Starts a new segment if the replay has dropped the last one, or found a bad sector in it.
Result<void> Log::prepare_to_append() {
  if (chain_.segments.empty() && files_.stored_seal()) {
    // On a full disk, the first append begins the new log.
    if (auto begun = reset(chain_.head); !begun && begun.error().code != Errc::disk_full) return begun;
  }
  if (chain_.segments.empty() || !chain_.segments.back().has_bad_sector) return {};
  damage_.warn("log: " + chain_.segments.back().name + " has an unreadable sector. No data is lost");
  return leave_last_segment();
}

Result<void> Log::seal() {
  DKV_ASSERT(!replay_);
  return files_.seal(chain_);
}

Result<void> Log::reset(Position at) {
  const auto numbers = files_.list();
  if (!numbers) return numbers.error();
  auto begun = files_.begin_segment(at, SegmentBegins::anew);
  if (!begun) return begun.error();
  replay_.reset();
  chain_.restart(at);
  chain_.segments.push_back(std::move(*begun));
  checkpoint_ = at.seq;
  for (const std::uint64_t number : *numbers) files_.leave_over(number);
  return files_.remove_left_over();
}

Result<void> Log::cut(Position at) {
  DKV_ASSERT(!replay_);
  if (at == chain_.head) return {};
  if (at == chain_.begin()) return reset(at);
  if (at.seq <= chain_.begin().seq || at.seq >= chain_.head.seq) return not_in_the_log(at);
  const std::size_t last = chain_.segment_after({at.epoch, Seq{at.seq.value - 1}});
  const auto end = find_frame_end(chain_.segments[last], at);
  if (!end) return end.error();
  auto begun = files_.begin_segment(at, SegmentBegins::cut);
  if (!begun) return begun.error();
  // It is done: what is above belongs to the log no more, whoever opens it.
  std::erase_if(chain_.segments[last].index, [&](const ResumePoint& entry) { return entry.offset >= *end; });
  chain_.segments[last].end = *end;
  std::vector<std::string> left_over;
  while (chain_.segments.size() > last + 1) {
    left_over.push_back(std::move(chain_.segments.back().name));
    chain_.segments.pop_back();
  }
  chain_.segments.push_back(std::move(*begun));
  chain_.head = at;
  chain_.epochs.cut(at);
  for (const std::string& name : left_over) {
    if (auto removed = files_.disk().remove(name); !removed) return removed;
  }
  return {};
}

Result<void> Log::append(const std::vector<FrameBytes>& frames, Position last) {
  if (auto unsealed = files_.unseal(); !unsealed) return unsealed;
  if (chain_.segments.empty() || chain_.segments.back().end >= options_.segment_bytes) {
    auto begun = files_.begin_segment(chain_.head,
                                      chain_.segments.empty() ? SegmentBegins::anew : SegmentBegins::next);
    // On a full disk the last one may have grown in advance.
    if (!begun && (chain_.segments.empty() || begun.error().code != Errc::disk_full)) return begun.error();
    if (begun) chain_.segments.push_back(std::move(*begun));
  }
  OpenSegment& segment = chain_.segments.back();
  const std::string marker = encode_marker(segment.end, segment.header.salt, frames);
  std::vector<std::string_view> parts;
  parts.reserve(frames.size() + 2);
  parts.push_back(marker);
  std::uint64_t bytes = marker.size();
  for (const FrameBytes& frame : frames) {
    parts.push_back(*frame);
    bytes += frame->size();
  }
  const std::uint64_t size_before = segment.file->size();
  const std::uint64_t ahead = step_bytes_ / kShareLeft;
  const bool grows = bytes < kLargeTurnBytes && segment.end + bytes + ahead > segment.file->size();
  if (grows) parts.emplace_back(zeros_.data(), step_bytes_);
  auto written =
      grows ? segment.file->write(segment.end, parts) : segment.file->write_tail(segment.end, parts);
  if (!written && written.error().code == Errc::disk_full && grows) {
    parts.pop_back();
    written = segment.file->write(segment.end, parts);
  }
  // A turn that does not fit must not take the last bytes from the other shards.
  if (!written && written.error().code == Errc::disk_full) segment.file->shrink(size_before);
  if (!written) return written;
  if (auto synced = segment.file->sync(); !synced) return synced;
  segment.note(chain_.head, segment.end);
  segment.end += bytes;
  extend_epochs(frames, last);
  chain_.head = last;
  return {};
}

/// Before chain_.head moves. Only frames among which a new epoch begins are looked at.
void Log::extend_epochs(const std::vector<FrameBytes>& frames, Position last) {
  if (last.epoch != chain_.head.epoch && frames.size() > 1) {
    for (const FrameBytes& bytes : frames) {
      if (const auto frame = decode_frame(*bytes)) chain_.epochs.extend(frame->last());
    }
  }
  chain_.epochs.extend(last);
}

/// It stays as it is unless the disk takes a new one with `room` for turns.
Result<void> Log::leave_last_segment(std::size_t room) {
  if (auto removed = files_.remove_spares(0); !removed) return removed;
  auto begun =
      files_.begin_segment(chain_.head, SegmentBegins::next, std::string_view(zeros_).substr(0, room));
  if (!begun) return begun.error().code == Errc::disk_full ? Result<void>{} : begun.error();
  if (room > 0) chain_.segments.back().file->shrink(chain_.segments.back().end);
  chain_.segments.push_back(std::move(*begun));
  return {};
}

Result<void> Log::trim(Seq upto, bool make_room, std::uint64_t tail_bytes) {
  step_bytes_ = zeros_.size();
  if (!make_room || chain_.segments.empty()) return free_segments(upto, options_.retain_bytes, !make_room);
  const std::uint64_t small_segment = tail_bytes / kTailSegments;
  step_bytes_ = std::min<std::uint64_t>(step_bytes_, std::max(tail_bytes / 2, kLeastStepBytes));
  const OpenSegment& last = chain_.segments.back();
  last.file->shrink(last.end + std::max<std::uint64_t>(step_bytes_, tail_bytes));
  if (last.end > kSegmentHeaderBytes + small_segment && (tail_bytes > 0 || chain_.head.seq <= upto)) {
    // A large segment that is about to be deleted frees more than the room that it holds.
    const bool holds_room =
        tail_bytes > 0 && (chain_.head.seq > upto || last.end < kTailSegments * tail_bytes);
    if (auto left = leave_last_segment(holds_room ? step_bytes_ : 0); !left) return left;
  }
  return free_segments(upto, std::min(whole_segment_bytes(upto, tail_bytes), options_.retain_bytes), false);
}

/// The size of the newest segments that end at or before `upto`, as many as fit into `most` bytes.
std::uint64_t Log::whole_segment_bytes(Seq upto, std::uint64_t most) const {
  std::uint64_t bytes = 0;
  for (std::size_t next = chain_.segments.size() - 1; next > 0; --next) {
    if (chain_.segments[next].header.prev.seq > upto) continue;
    if (bytes + chain_.segments[next - 1].end > most) break;
    bytes += chain_.segments[next - 1].end;
  }
  return bytes;
}

Result<void> Log::trim_idle(Seq upto, std::uint64_t retained) {
  return free_segments(upto, std::min(retained, options_.retain_bytes), false);
}

std::uint64_t Log::file_bytes() const {
  std::uint64_t bytes = files_.spares() * options_.segment_bytes;
  for (const OpenSegment& segment : chain_.segments) bytes += segment.file->size();
  return bytes;
}

Result<void> Log::free_segments(Seq upto, std::uint64_t retained, bool keeps_spares) {
  // The segments that nobody must have, and what they take.
  std::size_t count = 0;
  std::uint64_t bytes = 0;
  while (count + 1 < chain_.segments.size() && chain_.segments[count + 1].header.prev.seq <= upto) {
    bytes += chain_.segments[count++].end;
  }
  std::size_t freed = 0;
  while (freed < count && bytes - chain_.segments[freed].end >= retained)
    bytes -= chain_.segments[freed++].end;
  return files_.free_oldest(chain_, freed, keeps_spares);
}

}  // namespace dkv
