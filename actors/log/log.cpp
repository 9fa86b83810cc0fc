#include "actors/log/log.hpp"

#include <algorithm>
#include <limits>
#include <xxhash.h>

namespace dkv {

namespace {
// Between two entries of a segment's index: what a read skips over at most, beside one frame.
constexpr std::uint64_t kIndexStrideBytes = std::uint64_t{64} << 10;
// A file that is no segment yet, or none any more: "spare-new", or with the number that the segment had.
constexpr std::string_view kSparePrefix = "spare-";
// With a turn of this size a file does not grow in advance: it gains nothing from that.
constexpr std::uint64_t kLargeTurnBytes = std::uint64_t{64} << 10;
// It grows again when this part of the last growth is left: on a full disk that takes the deletes that make
// room.
constexpr std::uint64_t kShareLeft = 4;
// On a low disk, the tail that a log keeps consists of about this many segments. Their files grow in smaller
// steps too, down to this size.
constexpr std::uint64_t kTailSegments = 4;
constexpr std::uint64_t kLeastStepBytes = std::uint64_t{16} << 10;

/// Of one life of a file: segment numbers are used once.
std::uint64_t life_salt(std::uint64_t salt, std::uint64_t number) {
  return XXH3_64bits_withSeed(&number, sizeof number, salt);
}

std::string spare_name(const std::string& what) { return std::string(kSparePrefix) + what; }

Error at_offset(Errc code, const std::string& file, std::uint64_t offset, const std::string& what) {
  return {code, "log: " + file + " at offset " + std::to_string(offset) + ": " + what};
}

Error not_in_the_log(Position at) { return {Errc::bad_request, "log: no frame ends at " + to_string(at)}; }

/// Says where; an io_error names its file already.
Error at_offset(const Error& error, const std::string& file, std::uint64_t offset) {
  return error.code == Errc::io_error ? error : at_offset(error.code, file, offset, error.message);
}
}  // namespace

void Log::note(Segment& segment, Position prev, std::uint64_t offset) {
  if (segment.index.empty() || offset >= segment.index.back().offset + kIndexStrideBytes) {
    segment.index.push_back({prev, offset});
  }
}

/// The last segment that begins at or before what follows `from`.
std::size_t Log::segment_after(Position from) const {
  const auto after =
      std::upper_bound(segments_.begin(), segments_.end(), from.seq,
                       [](Seq seq, const Segment& segment) { return seq < segment.header.prev.seq; });
  return after == segments_.begin() ? 0 : static_cast<std::size_t>(after - segments_.begin()) - 1;
}

/// Where to begin to read a segment for the frame that follows `from`: there, or at some frame before.
Log::Resume Log::start_before(const Segment& segment, Seq from) {
  const auto after = std::upper_bound(segment.index.begin(), segment.index.end(), from,
                                      [](Seq seq, const Resume& entry) { return seq < entry.after.seq; });
  return after == segment.index.begin() ? segment.start : *std::prev(after);
}

/// Where a segment ends that `next`, if any, follows, if that can be known before it is read.
Seq Log::end_before(const Segment* next) {
  const bool was_cut = next != nullptr && next->header.begins == SegmentBegins::cut;
  return was_cut ? next->header.prev.seq : Seq{std::numeric_limits<std::uint64_t>::max()};
}

Result<Log::Names> Log::list() {
  auto files = disk_->list();
  if (!files) return files.error();
  if (auto read = read_seal(std::ranges::find(*files, kSealFile) != files->end()); !read) return read.error();
  Names names;
  for (std::string& name : *files) {
    if (name.starts_with(kSparePrefix))
      names.spares.push_back(std::move(name));
    else if (const std::uint64_t number = segment_number(name); number != 0)
      names.segments.push_back(number);
  }
  if (!names.segments.empty()) next_number_ = names.segments.back() + 1;
  if (seal_) next_number_ = std::max(next_number_, seal_->last_segment() + 1);  // its file may be missing
  return names;
}

/// Of whichever shard. Errors: io_error; corrupt, without the file's name.
Result<Log::Segment> Log::open_segment(std::uint64_t number) const {
  Segment segment;
  segment.number = number;
  segment.name = segment_name(number);
  auto file = disk_->open(segment.name, false);
  if (!file) return file.error();
  segment.file = std::move(*file);
  auto bytes = segment.file->read(0, kSegmentHeaderBytes);
  if (!bytes && bytes.error().code != Errc::corrupt) return bytes.error();
  segment.has_bad_sector = !bytes;
  auto header = bytes ? decode_segment_header(*bytes) : bytes.error();
  if (!header && !(seal_ && seal_->headers.contains(number))) return header.error();
  segment.has_damaged_header = !header;
  segment.header = header ? *header : seal_->headers.at(number);
  segment.start.after = segment.header.prev;
  segment.end = std::max<std::uint64_t>(segment.file->size(), kSegmentHeaderBytes);  // until it is scanned
  return segment;
}

/// Whether a segment that is older than all in segments_ holds only what a cut has forgotten.
bool Log::is_cut_off(const Segment& older) const {
  if (segments_.empty() || segments_.front().header.begins != SegmentBegins::cut) return false;
  return older.header.prev.seq >= segments_.front().header.prev.seq;
}

Result<void> Log::open_segments(Position applied) {
  auto names = list();
  if (!names) return names.error();
  spares_ = std::move(names->spares);
  // From the newest back to where the log begins.
  while (!names->segments.empty()) {
    auto segment = open_segment(names->segments.back());
    if (!segment) {
      const std::string name = segment_name(names->segments.back());
      const bool is_needed = segments_.empty() || begin().seq > applied.seq;
      if (is_needed || segment.error().code != Errc::corrupt) return at_offset(segment.error(), name, 0);
      warn_of_dropped("the header of " + name, begin());
      break;
    }
    if (segment->header.shard != options_.shard) {
      return at_offset(Errc::in_use, segment->name, 0,
                       "the segment belongs to shard number " + std::to_string(segment->header.shard.value));
    }
    names->segments.pop_back();
    if (is_cut_off(*segment)) {
      left_over_.push_back(segment->number);
      continue;
    }
    segments_.insert(segments_.begin(), std::move(*segment));
    if (segments_.front().header.begins == SegmentBegins::anew) break;
  }
  left_over_.insert(left_over_.end(), names->segments.begin(), names->segments.end());
  return {};
}

Result<void> Log::remove_spares(std::size_t kept) {
  while (spares_.size() > kept) {
    if (auto removed = disk_->remove(spares_.back()); !removed) return removed;
    spares_.pop_back();
  }
  return {};
}

Result<void> Log::open(const StoreReach& store) {
  const Position applied = store.applied;
  replaying_.emplace(Replaying{}).applied = applied;
  replaying_->reached = store.reached;
  segments_.clear();
  spares_.clear();
  left_over_.clear();
  warnings_.clear();
  checkpoint_ = applied.seq;
  if (auto opened = open_segments(applied); !opened) return opened;
  head_ = {};
  epochs_ = EpochHistory();
  if (const auto missing = missing_last_segment()) {
    if (!is_sealed_at(applied)) return Error{Errc::corrupt, "log: " + *missing + " is missing"};
    drop_all(*missing);
  }
  if (segments_.empty()) return {};
  if (auto reaches = check_begin(applied); !reaches) {
    return at_offset(reaches.error(), segments_.front().name, 0);
  }
  replaying_->first = replaying_->at = segment_after(applied);
  learn_epochs(replaying_->first);
  head_ = segments_[replaying_->at].header.prev;
  return {};
}

/// What epochs are in the first `segments`, which replay() passes over. Those that begin and end in the same
/// epoch need not be read. One that cannot be read keeps no log from opening: the history then begins after
/// it.
void Log::learn_epochs(std::size_t segments) {
  epochs_ = EpochHistory(segments_.front().header.prev);
  for (std::size_t i = 0; i < segments; ++i) {
    const Position end = segments_[i + 1].header.prev;
    if (end.epoch == segments_[i].header.prev.epoch)
      epochs_.extend(end);
    else if (!read_epochs(segments_[i], end))
      epochs_ = EpochHistory(end);
  }
}

/// False when the segment does not read back up to `end`.
bool Log::read_epochs(const Segment& segment, Position end) {
  SegmentReader reader(*segment.file, segment.header, kSegmentHeaderBytes, segment.end);
  Position at = segment.header.prev;
  while (at.seq < end.seq) {
    const auto found = reader.next();
    if (!found || *found != SegmentReader::Found::frame || reader.frame().prev != at) return false;
    at = reader.frame().last();
    epochs_.extend(at);
  }
  return at == end;
}

Result<void> Log::open(Position applied, const Take& take) {
  if (auto opened = open(applied); !opened) return opened;
  const auto replayed = replay(std::numeric_limits<std::uint64_t>::max(), take);
  if (!replayed) return replayed.error();
  return {};
}

Result<bool> Log::replay(std::uint64_t max_bytes, const Take& take) {
  auto more = scan(max_bytes, take);
  if (!more || *more) return more;
  if (auto finished = finish_replay(); !finished) return finished.error();
  return false;
}

/// The part of replay() that only reads.
Result<bool> Log::scan(std::uint64_t max_bytes, const Take& take) {
  DKV_ASSERT(replaying_.has_value());
  Replaying& replaying = *replaying_;
  std::uint64_t bytes = 0;
  while (replaying.at < segments_.size()) {
    if (bytes >= max_bytes) return true;
    Segment& segment = segments_[replaying.at];
    const Segment* const next = replaying.at + 1 < segments_.size() ? &segments_[replaying.at + 1] : nullptr;
    if (!replaying.reader) {
      replaying.last_turn = segment.end = segment.start.offset;
      replaying.reader =
          std::make_unique<SegmentReader>(*segment.file, segment.header, segment.end, segment.end);
    }
    SegmentReader& reader = *replaying.reader;
    const std::uint64_t start = reader.end();
    const auto replayed = read_turn(segment, reader, end_before(next),
                                    [&](std::string_view frame_bytes, const FrameView& frame) {
                                      epochs_.extend(frame.last());
                                      if (frame.last().seq <= replaying.applied.seq) return;
                                      bytes += frame_bytes.size();
                                      take(frame_bytes, frame);
                                    });
    if (!replayed) return at_offset(replayed.error(), segment.name, reader.offset());
    if (*replayed) {
      replaying.last_turn = start;
      continue;
    }
    segment.has_bad_sector = segment.has_bad_sector || reader.has_unreadable();
    const auto skipped = head_.seq < replaying.applied.seq ? skip_in_replay() : Result<bool>(false);
    if (!skipped) return skipped.error();
    if (*skipped) continue;
    if (auto ended = check_end(segment, next, reader); !ended) {
      return at_offset(ended.error(), segment.name, reader.end());
    }
    segment.has_bad_sector = segment.has_bad_sector || reader.has_unreadable();
    replaying.reader.reset();
    ++replaying.at;
  }
  if (auto reaches = check_reach({replaying.applied, replaying.reached}); !reaches) {
    return Error{reaches.error().code, "log: " + reaches.error().message};
  }
  return false;
}

/// Calls `take` with the frames of the reader's next turn, which must follow head_, and moves that and the
/// segment's end past them. False when no whole one follows, or the segment was cut at `upto`. Errors:
/// io_error; corrupt, without the place, which is the reader's offset().
Result<bool> Log::read_turn(Segment& segment, SegmentReader& reader, Seq upto, const Take& take) {
  if (head_.seq >= upto) return false;
  auto extended = reader.extend();
  if (!extended || !*extended) return extended;
  for (;;) {
    if (head_.seq >= upto) return true;
    auto found = reader.next();
    if (!found) return found.error();
    if (*found == SegmentReader::Found::end) return true;
    if (*found == SegmentReader::Found::bad || reader.frame().prev != head_) {
      return Error{Errc::corrupt, "a synced frame is damaged or does not follow " + to_string(head_)};
    }
    note(segment, head_, reader.offset());
    head_ = reader.frame().last();
    segment.end = reader.offset() + reader.frame_bytes().size();
    take(reader.frame_bytes(), reader.frame());
  }
}

Result<void> Log::finish_replay() {
  if (auto repaired = repair_files(); !repaired) return repaired;
  if (auto removed = remove_left_over(); !removed) return removed;
  if (auto removed = remove_spares(kFewestSpares); !removed) return removed;
  if (segments_.empty() && seal_) {
    // After drop_all(). On a full disk, the first append begins the new log.
    if (auto begun = reset(head_); !begun && begun.error().code != Errc::disk_full) return begun;
  } else if (!segments_.empty()) {
    if (auto settled = settle_last_segment(); !settled) return settled;
  }
  replaying_.reset();
  return {};
}

/// After this, the last turn counts as durable.
Result<void> Log::settle_last_segment() {
  Segment& last = segments_.back();
  if (auto wiped = wipe_torn_marker(last); !wiped) return wiped;
  if (auto written = write_again(last, replaying_->last_turn); !written) return written;
  if (auto synced = last.file->sync(); !synced) return synced;
  if (!last.has_bad_sector) return {};
  warnings_.push_back("log: " + last.name + " has an unreadable sector. No data is lost");
  return leave_last_segment();
}

/// What stands from `offset` on, the last turn, may be in the page cache only: after a kill, or after a sync
/// that failed, when the kernel calls it clean and would not write it at the next one (R2).
Result<void> Log::write_again(Segment& segment, std::uint64_t offset) {
  const auto turn = segment.file->read(offset, static_cast<std::size_t>(segment.end - offset));
  if (!turn) return turn.error();
  return segment.file->write(offset, {*turn});
}

/// Whether the log begins where the checkpoint ends, or before.
Result<void> Log::check_begin(Position applied) const {
  if (segments_.front().header.prev.seq <= applied.seq) return {};
  return Error{Errc::corrupt, "the log begins after " + to_string(segments_.front().header.prev) +
                                  ", but the checkpoint ends at " + to_string(applied) +
                                  ": the store is outdated, or log files are missing"};
}

/// Whether it ends there, or later.
Result<void> Log::check_reach(const StoreReach& store) const {
  const bool has_checkpoint = head_.seq >= store.applied.seq;
  if (has_checkpoint && (store.reached == store.applied || head_ >= store.reached)) return {};
  return Error{Errc::corrupt,
               "the log ends at " + to_string(head_) +
                   (has_checkpoint ? ", but the store has events up to " + to_string(store.reached)
                                   : ", before the checkpoint at " + to_string(store.applied)) +
                   ": log files are missing"};
}

Log::Progress Log::progress() const {
  Progress progress;
  if (!replaying_) return progress;
  for (std::size_t i = replaying_->first; i < segments_.size(); ++i) {
    progress.bytes_total += segments_[i].file->size();
    if (i < replaying_->at) progress.bytes_done += segments_[i].file->size();
  }
  if (replaying_->reader) progress.bytes_done += replaying_->reader->end();
  return progress;
}

/// A torn turn may lack little. The next one is written over it, and when that is torn too, the rest of the
/// first must not become whole: its marker goes.
Result<void> Log::wipe_torn_marker(Segment& segment) {
  const auto left = segment.file->read(segment.end, kMarkerBytes);
  if (!left)
    return left.error().code == Errc::corrupt && segment.has_bad_sector ? Result<void>{} : left.error();
  if (left->find_first_not_of('\0') == std::string::npos) return {};
  if (!is_sealed_at(head_)) {
    warnings_.push_back("log: " + segment.name + " ends with invalid data at offset " +
                        std::to_string(segment.end) + ", after position " + to_string(head_) +
                        ". This is normal if a crash interrupted a write. If the disk damaged it instead, "
                        "this copy has lost the writes after that position");
  }
  return segment.file->write(segment.end, {std::string(left->size(), '\0')});
}

/// Whether a segment's turns end here, before `next`, because nothing more was synced. Errors as read_turn();
/// the place is the reader's end().
Result<void> Log::check_end(const Segment& segment, const Segment* next, SegmentReader& reader) const {
  const auto lost_up_to = [](Position end, const char* or_else) {
    return Error{Errc::corrupt, "data synced up to " + to_string(end) + " is unreadable, or " + or_else +
                                    "; the disk may be failing"};
  };
  if (next != nullptr) {
    if (next->header.prev != head_) return lost_up_to(next->header.prev, "a file is missing");
    return {};
  }
  const LogSeal* const seal = current_seal();
  if (seal != nullptr && segment.number == seal->last_segment() && head_.seq < seal->head.seq)
    return lost_up_to(seal->head, "the file is truncated");
  const auto lost = reader.marker_follows();
  if (!lost) return lost.error();
  if (*lost) return Error{Errc::corrupt, "synced data is unreadable; the disk may be failing"};
  return check_readable_end(reader);
}

Result<Log::Segment> Log::begin_segment(Position prev, SegmentBegins begins, std::size_t room) {
  if (spares_.empty()) spares_.push_back(spare_name("new"));
  Segment segment;
  segment.number = next_number_;
  segment.name = segment_name(segment.number);
  segment.header = {options_.shard, life_salt(options_.salt, segment.number), prev, begins};
  segment.start.after = prev;
  auto file = disk_->open(spares_.back(), true);
  if (!file) return file.error();
  segment.file = std::move(*file);
  const std::string header = encode_segment_header(segment.header);
  auto written = segment.file->write(0, {header, std::string_view(zeros_).substr(0, room)});
  if (written) written = segment.file->sync();
  if (!written) {
    if (room > 0 && written.error().code == Errc::disk_full) segment.file->shrink(0);
    // A spare with a bad sector would stop the log after every start.
    if (written.error().code == Errc::io_error && disk_->remove(spares_.back())) spares_.pop_back();
    return written.error();
  }
  if (auto renamed = disk_->rename(spares_.back(), segment.name); !renamed) return renamed.error();
  spares_.pop_back();
  ++next_number_;
  return segment;
}

Result<void> Log::reset(Position at) {
  auto names = list();
  if (!names) return names.error();
  spares_ = std::move(names->spares);
  auto begun = begin_segment(at, SegmentBegins::anew);
  if (!begun) return begun.error();
  replaying_.reset();
  segments_.clear();
  segments_.push_back(std::move(*begun));
  head_ = at;
  checkpoint_ = at.seq;
  epochs_ = EpochHistory(at);
  left_over_ = std::move(names->segments);
  return remove_left_over();
}

/// Where the frame that ends at `at` does, in a segment that begins before. Errors: as cut().
Result<std::uint64_t> Log::find_end(Segment& segment, Position at) {
  SegmentReader reader(*segment.file, segment.header, start_before(segment, Seq{at.seq.value - 1}).offset,
                       segment.end);
  for (;;) {
    const auto found = reader.next();
    if (!found) return found.error();
    if (*found != SegmentReader::Found::frame) {
      return at_offset(Errc::corrupt, segment.name, reader.offset(), "a frame is damaged");
    }
    const Position last = reader.frame().last();
    if (last == at) return reader.offset() + reader.frame_bytes().size();
    if (last.seq >= at.seq) return not_in_the_log(at);
  }
}

Result<void> Log::cut(Position at) {
  DKV_ASSERT(!replaying_);
  if (at == head_) return {};
  if (at == begin()) return reset(at);
  if (at.seq <= begin().seq || at.seq >= head_.seq) return not_in_the_log(at);
  const std::size_t last = segment_after({at.epoch, Seq{at.seq.value - 1}});
  const auto end = find_end(segments_[last], at);
  if (!end) return end.error();
  auto begun = begin_segment(at, SegmentBegins::cut);
  if (!begun) return begun.error();
  // It is done: what is above belongs to the log no more, whoever opens it.
  std::erase_if(segments_[last].index, [&](const Resume& entry) { return entry.offset >= *end; });
  segments_[last].end = *end;
  std::vector<std::string> left_over;
  while (segments_.size() > last + 1) {
    left_over.push_back(std::move(segments_.back().name));
    segments_.pop_back();
  }
  segments_.push_back(std::move(*begun));
  head_ = at;
  epochs_.cut(at);
  for (const std::string& name : left_over) {
    if (auto removed = disk_->remove(name); !removed) return removed;
  }
  return {};
}

Result<void> Log::append(const std::vector<FrameBytes>& frames, Position last) {
  if (auto unsealed = unseal(); !unsealed) return unsealed;
  if (segments_.empty() || segments_.back().end >= options_.segment_bytes) {
    auto begun = begin_segment(head_, segments_.empty() ? SegmentBegins::anew : SegmentBegins::next);
    // On a full disk the last one may have grown in advance.
    if (!begun && (segments_.empty() || begun.error().code != Errc::disk_full)) return begun.error();
    if (begun) segments_.push_back(std::move(*begun));
  }
  Segment& segment = segments_.back();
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
  note(segment, head_, segment.end);
  segment.end += bytes;
  extend_epochs(frames, last);
  head_ = last;
  return {};
}

/// Before head_ moves. Only frames among which a new epoch begins are looked at.
void Log::extend_epochs(const std::vector<FrameBytes>& frames, Position last) {
  if (last.epoch != head_.epoch && frames.size() > 1) {
    for (const FrameBytes& bytes : frames) {
      if (const auto frame = decode_frame(*bytes)) epochs_.extend(frame->last());
    }
  }
  epochs_.extend(last);
}

/// It stays as it is unless the disk takes a new one with `room` for turns.
Result<void> Log::leave_last_segment(std::size_t room) {
  if (auto removed = remove_spares(0); !removed) return removed;
  auto begun = begin_segment(head_, SegmentBegins::next, room);
  if (!begun) return begun.error().code == Errc::disk_full ? Result<void>{} : begun.error();
  if (room > 0) segments_.back().file->shrink(segments_.back().end);
  segments_.push_back(std::move(*begun));
  return {};
}

Result<void> Log::trim(Seq upto, bool make_room, std::uint64_t tail_bytes) {
  step_bytes_ = zeros_.size();
  if (!make_room || segments_.empty()) return free_segments(upto, options_.retain_bytes, !make_room);
  const std::uint64_t small_segment = tail_bytes / kTailSegments;
  step_bytes_ = std::min<std::uint64_t>(step_bytes_, std::max(tail_bytes / 2, kLeastStepBytes));
  const Segment& last = segments_.back();
  last.file->shrink(last.end + std::max<std::uint64_t>(step_bytes_, tail_bytes));
  if (last.end > kSegmentHeaderBytes + small_segment && (tail_bytes > 0 || head_.seq <= upto)) {
    // A large segment that is about to be deleted frees more than the room that it holds.
    const bool holds_room = tail_bytes > 0 && (head_.seq > upto || last.end < kTailSegments * tail_bytes);
    if (auto left = leave_last_segment(holds_room ? step_bytes_ : 0); !left) return left;
  }
  return free_segments(upto, std::min(whole_segment_bytes(upto, tail_bytes), options_.retain_bytes), false);
}

/// The size of the newest segments that end at or before `upto`, as many as fit into `most` bytes.
std::uint64_t Log::whole_segment_bytes(Seq upto, std::uint64_t most) const {
  std::uint64_t bytes = 0;
  for (std::size_t next = segments_.size() - 1; next > 0; --next) {
    if (segments_[next].header.prev.seq > upto) continue;
    if (bytes + segments_[next - 1].end > most) break;
    bytes += segments_[next - 1].end;
  }
  return bytes;
}

Result<void> Log::trim_idle(Seq upto, std::uint64_t retained) {
  return free_segments(upto, std::min(retained, options_.retain_bytes), false);
}

std::uint64_t Log::file_bytes() const {
  std::uint64_t bytes = spares_.size() * options_.segment_bytes;
  for (const Segment& segment : segments_) bytes += segment.file->size();
  return bytes;
}

Result<void> Log::free_segments(Seq upto, std::uint64_t retained, bool keeps_spares) {
  // The segments that nobody must have, and what they take.
  std::size_t count = 0;
  std::uint64_t bytes = 0;
  while (count + 1 < segments_.size() && segments_[count + 1].header.prev.seq <= upto) {
    bytes += segments_[count++].end;
  }
  std::size_t freed = 0;
  while (freed < count && bytes - segments_[freed].end >= retained) bytes -= segments_[freed++].end;
  // What one checkpoint frees fills up until the next. One that frees fewer does not yet mean that all do.
  most_spares_ = std::max({kFewestSpares, freed, most_spares_ - 1});
  // One at a time, each durably: a crash in between leaves a log without a gap.
  for (; freed > 0; --freed) {
    if (auto done = free_segment(segments_.front(), keeps_spares); !done) return done;
    segments_.erase(segments_.begin());
    epochs_.trim(begin());
  }
  return remove_spares(keeps_spares ? most_spares_ : 0);
}

Result<void> Log::free_segment(const Segment& segment, bool keeps_spares) {
  const bool fits = segment.file->size() < 2 * options_.segment_bytes && !segment.has_bad_sector;
  if (!keeps_spares || !fits || spares_.size() >= most_spares_) return disk_->remove(segment.name);
  std::string spare = spare_name(std::to_string(segment.number));
  if (auto renamed = disk_->rename(segment.name, spare); !renamed) {
    // Whichever name it has, this one must not stay in the way of the segments behind it.
    if (renamed.error().code != Errc::disk_full) return disk_->remove(segment.name);
    return renamed;
  }
  spares_.push_back(std::move(spare));
  return {};
}

Result<Log::ReadResult> Log::read_after(Position from, std::uint64_t max_bytes, From kind) {
  for (;;) {  // each round shortens the log
    auto read = try_read(from, max_bytes, kind);
    if (!read) return read.error();
    if (*read) return std::move(**read);
  }
}

/// Nothing if the read has met harmless damage, after which the log now begins.
Result<std::optional<Log::ReadResult>> Log::try_read(Position from, std::uint64_t max_bytes, From kind) {
  ReadResult result;
  if (from.seq < begin().seq) {
    result.reach = LogReach::too_old;
  } else if (from == head_) {
    result.reach = LogReach::found;
  }
  if (from.seq < begin().seq || from.seq >= head_.seq) return std::optional(result);
  for (std::size_t i = segment_after(from); i < segments_.size(); ++i) {
    const Seq last = i + 1 < segments_.size() ? segments_[i + 1].header.prev.seq : head_.seq;
    const auto damaged_at = read_segment(segments_[i], last, from, max_bytes, kind, result);
    if (!damaged_at) return damaged_at.error();
    if (*damaged_at) {
      const auto skipped = skip_in_read(i, **damaged_at);
      if (!skipped) return skipped.error();
      if (*skipped) return std::optional<ReadResult>();
      return at_offset(Errc::corrupt, segments_[i].name, **damaged_at, "a frame is damaged");
    }
    if (result.reach != LogReach::found || result.frames.size() >= max_bytes) break;
  }
  return std::optional(std::move(result));
}

/// Collects the frames that follow `from` of a segment whose last event is `last`, and moves `from` past
/// them.
Result<Log::DamagedAt> Log::read_segment(Segment& segment, Seq last, Position& from, std::uint64_t max_bytes,
                                         From kind, ReadResult& result) {
  const Resume start = start_before(segment, from.seq);
  SegmentReader reader(*segment.file, segment.header, start.offset, segment.end);
  Position at = start.after;
  while (from.seq < last && result.frames.size() < max_bytes) {
    auto found = reader.next();
    if (!found) return found.error();
    segment.has_bad_sector = segment.has_bad_sector || reader.has_unreadable();
    const FrameView& frame = reader.frame();
    if (*found != SegmentReader::Found::frame || frame.prev != at) return DamagedAt(reader.offset());
    note(segment, frame.prev, reader.offset());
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
