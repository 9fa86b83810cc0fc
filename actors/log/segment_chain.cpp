#include "actors/log/segment_chain.hpp"

#include <algorithm>
#include <limits>

namespace dkv {

namespace {
// Between two entries of a segment's index: what a read skips over at most, beside one frame.
constexpr std::uint64_t kIndexStrideBytes = std::uint64_t{64} << 10;
}  // namespace

void OpenSegment::note(Position prev, std::uint64_t offset) {
  if (index.empty() || offset >= index.back().offset + kIndexStrideBytes) {
    index.push_back({prev, offset});
  }
}

ResumePoint OpenSegment::start_before(Seq from) const {
  const auto after =
      std::upper_bound(index.begin(), index.end(), from,
                       [](Seq seq, const ResumePoint& entry) { return seq < entry.after.seq; });
  return after == index.begin() ? start : *std::prev(after);
}

Result<std::optional<ResumePoint>> OpenSegment::find_resume(std::uint64_t damaged_at) const {
  SegmentReader reader(*file, header, damaged_at, damaged_at);
  const auto turn = reader.skip_to_whole_turn();
  if (!turn) return turn.error();
  if (!*turn) return std::optional<ResumePoint>();
  const auto found = reader.next();
  if (!found) return found.error();
  if (*found != SegmentReader::Found::frame) return std::optional<ResumePoint>();
  return std::optional(ResumePoint{reader.frame().prev, **turn});
}

std::size_t SegmentChain::segment_after(Position from) const {
  const auto after =
      std::upper_bound(segments.begin(), segments.end(), from.seq,
                       [](Seq seq, const OpenSegment& segment) { return seq < segment.header.prev.seq; });
  return after == segments.begin() ? 0 : static_cast<std::size_t>(after - segments.begin()) - 1;
}

bool SegmentChain::is_cut_off(const OpenSegment& older) const {
  if (segments.empty() || segments.front().header.begins != SegmentBegins::cut) return false;
  return older.header.prev.seq >= segments.front().header.prev.seq;
}

Seq SegmentChain::end_before(const OpenSegment* next) {
  const bool was_cut = next != nullptr && next->header.begins == SegmentBegins::cut;
  return was_cut ? next->header.prev.seq : Seq{std::numeric_limits<std::uint64_t>::max()};
}

Result<void> SegmentChain::check_begin(Position applied) const {
  if (segments.front().header.prev.seq <= applied.seq) return {};
  return Error{Errc::corrupt, "the log begins after " + to_string(segments.front().header.prev) +
                                  ", but the checkpoint ends at " + to_string(applied) +
                                  ": the store is outdated, or log files are missing"};
}

Result<void> SegmentChain::check_reach(const StoreReach& store) const {
  const bool has_checkpoint = head.seq >= store.applied.seq;
  if (has_checkpoint && (store.reached == store.applied || head >= store.reached)) return {};
  return Error{Errc::corrupt,
               "the log ends at " + to_string(head) +
                   (has_checkpoint ? ", but the store has events up to " + to_string(store.reached)
                                   : ", before the checkpoint at " + to_string(store.applied)) +
                   ": log files are missing"};
}

void SegmentChain::restart(Position at) {
  segments.clear();
  head = at;
  epochs = EpochHistory(at);
}

Result<bool> SegmentChain::read_turn(OpenSegment& segment, SegmentReader& reader, Seq upto,
                                     const TakeFrame& take) {
  if (head.seq >= upto) return false;
  auto extended = reader.extend();
  if (!extended || !*extended) return extended;
  for (;;) {
    if (head.seq >= upto) return true;
    auto found = reader.next();
    if (!found) return found.error();
    if (*found == SegmentReader::Found::end) return true;
    if (*found == SegmentReader::Found::bad || reader.frame().prev != head) {
      return Error{Errc::corrupt, "a synced frame is damaged or does not follow " + to_string(head)};
    }
    segment.note(head, reader.offset());
    head = reader.frame().last();
    segment.end = reader.offset() + reader.frame_bytes().size();
    take(reader.frame_bytes(), reader.frame());
  }
}

Error log_error_at(Errc code, const std::string& file, std::uint64_t offset, const std::string& what) {
  return {code, "log: " + file + " at offset " + std::to_string(offset) + ": " + what};
}

Error log_error_at(const Error& error, const std::string& file, std::uint64_t offset) {
  return error.code == Errc::io_error ? error : log_error_at(error.code, file, offset, error.message);
}

}  // namespace dkv
