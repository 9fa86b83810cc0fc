// How Log detects a damaged end, and how it goes on after damage in events that the store has already.
#include <algorithm>
#include <utility>

#include "actors/log/log.hpp"

namespace dkv {

Result<void> Log::read_seal(bool exists) {
  seal_.reset();
  is_seal_damaged_ = false;
  if (!exists) return {};
  const auto file = disk_->open(kSealFile, false);
  if (!file) return file.error();
  const auto bytes = (*file)->read(0, (*file)->size());
  if (!bytes && bytes.error().code != Errc::corrupt) return bytes.error();
  if (bytes) seal_ = decode_log_seal(*bytes);
  is_seal_damaged_ = !seal_;
  return {};
}

Result<void> Log::write_seal(const LogSeal& seal) {
  const auto file = disk_->open(kSealFile, true);
  if (!file) return file.error();
  if (auto written = (*file)->write(0, {encode_log_seal(seal)}); !written) return written;
  return (*file)->sync();
}

Result<void> Log::seal() {
  DKV_ASSERT(!replaying_);
  if (segments_.empty()) return {};
  seal_ = LogSeal{.head = head_, .is_final = true, .headers = {}};
  for (const Segment& segment : segments_) seal_->headers.emplace(segment.number, segment.header);
  auto written = write_seal(*seal_);
  // Half a seal would be reported as damage.
  if (!written && disk_->remove(kSealFile)) seal_.reset();
  return written;
}

Result<void> Log::unseal() {
  if (!seal_ || !seal_->is_final) return {};
  seal_->is_final = false;
  return write_seal(*seal_) ? Result<void>{} : disk_->remove(kSealFile);
}

/// Null if there is none, or if it is about an earlier last segment, or about another log.
const LogSeal* Log::current_seal() const {
  if (!seal_) return nullptr;
  if (segments_.empty()) return &*seal_;
  const Segment& last = segments_.back();
  const auto sealed = seal_->headers.find(last.number);
  return sealed != seal_->headers.end() && sealed->second.salt == last.header.salt ? &*seal_ : nullptr;
}

bool Log::is_sealed_at(Position at) const {
  const LogSeal* const seal = current_seal();
  return seal != nullptr && seal->is_final && seal->head == at;
}

/// D11: where the next turn would be, an unreadable block may hide acknowledged events.
Result<void> Log::check_readable_end(SegmentReader& reader) const {
  if (!reader.has_unreadable() || is_sealed_at(head_) || !options_.readable_end) return {};
  const auto begun = reader.begun_bytes();
  if (!begun) return begun.error();
  if (!reader.has_unreadable(reader.end(), reader.end() + std::max<std::uint64_t>(*begun, kMarkerBytes)))
    return {};
  return Error{Errc::corrupt, "the disk cannot read the end of the log"};
}

/// The name of the segment that the log ended with at its last clean stop, if that file is gone.
std::optional<std::string> Log::missing_last_segment() const {
  const LogSeal* const seal = current_seal();
  if (seal == nullptr || (!segments_.empty() && segments_.back().number == seal->last_segment()))
    return std::nullopt;
  return segment_name(seal->last_segment());
}

Result<std::optional<Log::Resume>> Log::find_resume(const Segment& segment, std::uint64_t damaged_at) {
  SegmentReader reader(*segment.file, segment.header, damaged_at, damaged_at);
  const auto turn = reader.skip_to_whole_turn();
  if (!turn) return turn.error();
  if (!*turn) return std::optional<Resume>();
  const auto found = reader.next();
  if (!found) return found.error();
  if (*found != SegmentReader::Found::frame) return std::optional<Resume>();
  return std::optional(Resume{reader.frame().prev, **turn});
}

/// Makes the log begin at `resume`, which is in segments_[at]. The files before it become left over.
void Log::drop_before(std::size_t at, Resume resume) {
  for (std::size_t i = 0; i < at; ++i) left_over_.push_back(segments_[i].number);
  segments_.erase(segments_.begin(), segments_.begin() + static_cast<std::ptrdiff_t>(at));
  Segment& first = segments_.front();
  first.start = resume;
  std::erase_if(first.index, [&](const Resume& entry) { return entry.offset < resume.offset; });
}

void Log::warn_of_dropped(const std::string& place, Position upto) {
  warnings_.push_back("log: " + place +
                      " is damaged or missing. No data is lost: the store has the events up to " +
                      to_string(upto) + ". Replicas, watches and backups that are further behind start over");
}

/// The turns of the segment being replayed end before the checkpoint. True if the replay can continue.
Result<bool> Log::skip_in_replay() {
  Replaying& replaying = *replaying_;
  const Segment& segment = segments_[replaying.at];
  const std::uint64_t damaged_at = replaying.reader->end();
  const std::string place = segment.name + " at offset " + std::to_string(damaged_at);
  const auto resume = find_resume(segment, damaged_at);
  if (!resume) return resume.error();
  if (!*resume && is_sealed_at(replaying.applied)) {
    drop_all(place);
    return true;
  }
  if (!*resume || (*resume)->after.seq > replaying.applied.seq) return false;
  drop_before(replaying.at, **resume);
  head_ = begin();
  epochs_ = EpochHistory(head_);
  warn_of_dropped(place, head_);
  replaying.first = replaying.at = 0;
  replaying.reader.reset();
  return true;
}

/// The seal proves that the store has every event. finish_replay() starts a new log.
void Log::drop_all(const std::string& place) {
  replaying_->reader.reset();
  replaying_->first = replaying_->at = 0;
  segments_.clear();
  head_ = replaying_->applied;
  epochs_ = EpochHistory(head_);
  warn_of_dropped(place, head_);
}

/// A read has met damage in segments_[at]. True if the log now begins after it.
Result<bool> Log::skip_in_read(std::size_t at, std::uint64_t damaged_at) {
  const Segment& segment = segments_[at];
  const std::string place = segment.name + " at offset " + std::to_string(damaged_at);
  const bool is_last = at + 1 == segments_.size();
  const auto found = find_resume(segment, damaged_at);
  if (!found) return found.error();
  Resume resume = is_last ? Resume{head_, segment.end} : segments_[at + 1].start;
  const bool is_within = *found && (*found)->after.seq < resume.after.seq;
  if (is_within) resume = **found;
  if (resume.after.seq > checkpoint_) return false;
  drop_before(is_within || is_last ? at : at + 1, resume);
  epochs_.trim(begin());
  warn_of_dropped(place, begin());
  static_cast<void>(remove_left_over());  // else the next start finds the damage again
  return true;
}

/// Oldest first.
Result<void> Log::remove_left_over() {
  std::ranges::sort(left_over_);
  for (const std::uint64_t number : std::exchange(left_over_, {})) {
    if (auto removed = disk_->remove(segment_name(number)); !removed) return removed;
  }
  return {};
}

Result<void> Log::repair_files() {
  if (std::exchange(is_seal_damaged_, false)) {
    warnings_.emplace_back("log: the seal is damaged; the log is recovered as after a crash");
    if (auto removed = disk_->remove(kSealFile); !removed) return removed;
  }
  for (Segment& segment : segments_) {
    if (!std::exchange(segment.has_damaged_header, false) || segment.has_bad_sector) continue;
    warnings_.push_back("log: the header of " + segment.name + " was damaged; restored from the seal");
    auto written = segment.file->write(0, {encode_segment_header(segment.header)});
    if (written) written = segment.file->sync();
    if (!written && written.error().code != Errc::disk_full) return written;
  }
  return {};
}

}  // namespace dkv
