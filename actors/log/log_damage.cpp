#include "actors/log/log_damage.hpp"

#include <algorithm>

namespace dkv {

const LogSeal* LogDamage::current_seal() const {
  const std::optional<LogSeal>& seal = files_.stored_seal();
  if (!seal) return nullptr;
  if (chain_.segments.empty()) return &*seal;
  const OpenSegment& last = chain_.segments.back();
  const auto sealed = seal->headers.find(last.number);
  return sealed != seal->headers.end() && sealed->second.salt == last.header.salt ? &*seal : nullptr;
}

bool LogDamage::is_sealed_at(Position at) const {
  const LogSeal* const seal = current_seal();
  return seal != nullptr && seal->is_final && seal->head == at;
}

std::optional<std::string> LogDamage::missing_last_segment() const {
  const LogSeal* const seal = current_seal();
  if (seal == nullptr || (!chain_.segments.empty() && chain_.segments.back().number == seal->last_segment()))
    return std::nullopt;
  return segment_name(seal->last_segment());
}

Result<void> LogDamage::check_end(const OpenSegment& segment, const OpenSegment* next,
                                  SegmentReader& reader) const {
  const auto lost_up_to = [](Position end, const char* or_else) {
    return Error{Errc::corrupt, "data synced up to " + to_string(end) + " is unreadable, or " + or_else +
                                    "; the disk may be failing"};
  };
  if (next != nullptr) {
    if (next->header.prev != chain_.head) return lost_up_to(next->header.prev, "a file is missing");
    return {};
  }
  const LogSeal* const seal = current_seal();
  if (seal != nullptr && segment.number == seal->last_segment() && chain_.head.seq < seal->head.seq)
    return lost_up_to(seal->head, "the file is truncated");
  const auto lost = reader.marker_follows();
  if (!lost) return lost.error();
  if (*lost) return Error{Errc::corrupt, "synced data is unreadable; the disk may be failing"};
  return check_readable_end(reader);
}

/// D11: where the next turn would be, an unreadable block may hide acknowledged events.
Result<void> LogDamage::check_readable_end(SegmentReader& reader) const {
  if (!reader.has_unreadable() || is_sealed_at(chain_.head) || !files_.options().readable_end) return {};
  const auto begun = reader.begun_bytes();
  if (!begun) return begun.error();
  if (!reader.has_unreadable(reader.end(), reader.end() + std::max<std::uint64_t>(*begun, kMarkerBytes)))
    return {};
  return Error{Errc::corrupt, "the disk cannot read the end of the log"};
}

/// Makes the log begin at `resume`, which is in chain_.segments[at]. The files before it become left over.
void LogDamage::drop_before(std::size_t at, ResumePoint resume) {
  for (std::size_t i = 0; i < at; ++i) files_.leave_over(chain_.segments[i].number);
  chain_.segments.erase(chain_.segments.begin(), chain_.segments.begin() + static_cast<std::ptrdiff_t>(at));
  OpenSegment& first = chain_.segments.front();
  first.start = resume;
  std::erase_if(first.index, [&](const ResumePoint& entry) { return entry.offset < resume.offset; });
}

void LogDamage::warn_of_dropped(const std::string& place, Position upto) {
  warnings_.push_back("log: " + place +
                      " is damaged or missing. No data is lost: the store has the events up to " +
                      to_string(upto) + ". Replicas, watches and backups that are further behind start over");
}

Result<bool> LogDamage::skip_in_replay(std::size_t at, std::uint64_t damaged_at, Position applied) {
  const OpenSegment& segment = chain_.segments[at];
  const std::string place = segment.name + " at offset " + std::to_string(damaged_at);
  const auto resume = segment.find_resume(damaged_at);
  if (!resume) return resume.error();
  if (!*resume && is_sealed_at(applied)) {
    drop_all(place, applied);
    return true;
  }
  if (!*resume || (*resume)->after.seq > applied.seq) return false;
  drop_before(at, **resume);
  chain_.head = chain_.begin();
  chain_.epochs = EpochHistory(chain_.head);
  warn_of_dropped(place, chain_.head);
  return true;
}

void LogDamage::drop_all(const std::string& place, Position applied) {
  chain_.restart(applied);
  warn_of_dropped(place, applied);
}

Result<bool> LogDamage::skip_in_read(std::size_t at, std::uint64_t damaged_at, Seq checkpoint) {
  const OpenSegment& segment = chain_.segments[at];
  const std::string place = segment.name + " at offset " + std::to_string(damaged_at);
  const bool is_last = at + 1 == chain_.segments.size();
  const auto found = segment.find_resume(damaged_at);
  if (!found) return found.error();
  ResumePoint resume = is_last ? ResumePoint{chain_.head, segment.end} : chain_.segments[at + 1].start;
  const bool is_within = *found && (*found)->after.seq < resume.after.seq;
  if (is_within) resume = **found;
  if (resume.after.seq > checkpoint) return false;
  drop_before(is_within || is_last ? at : at + 1, resume);
  chain_.epochs.trim(chain_.begin());
  warn_of_dropped(place, chain_.begin());
  static_cast<void>(files_.remove_left_over());  // else the next start finds the damage again
  return true;
}

Result<void> LogDamage::repair_files() {
  if (files_.is_seal_damaged()) {
    warnings_.emplace_back("log: the seal is damaged; the log is recovered as after a crash");
    if (auto removed = files_.remove_damaged_seal(); !removed) return removed;
  }
  for (OpenSegment& segment : chain_.segments) {
    if (!std::exchange(segment.has_damaged_header, false) || segment.has_bad_sector) continue;
    warnings_.push_back("log: the header of " + segment.name + " was damaged; restored from the seal");
    auto written = segment.file->write(0, {encode_segment_header(segment.header)});
    if (written) written = segment.file->sync();
    if (!written && written.error().code != Errc::disk_full) return written;
  }
  return {};
}

/// A torn turn may lack little. The next one is written over it, and when that is torn too, the rest of the
/// first must not become whole: its marker goes.
Result<void> LogDamage::wipe_torn_marker(OpenSegment& segment) {
  const auto left = segment.file->read(segment.end, kMarkerBytes);
  if (!left)
    return left.error().code == Errc::corrupt && segment.has_bad_sector ? Result<void>{} : left.error();
  if (left->find_first_not_of('\0') == std::string::npos) return {};
  if (!is_sealed_at(chain_.head)) {
    warnings_.push_back("log: " + segment.name + " ends with invalid data at offset " +
                        std::to_string(segment.end) + ", after position " + to_string(chain_.head) +
                        ". This is normal if a crash interrupted a write. If the disk damaged it instead, "
                        "this copy has lost the writes after that position");
  }
  return segment.file->write(segment.end, {std::string(left->size(), '\0')});
}

}  // namespace dkv
