#include "gateway/recovery/salvage/merge.hpp"

#include <algorithm>
#include <utility>

namespace dkv {

namespace {

/// The longest unbroken sequence of events up to one position that the copies' logs hold together.
class JoinedLog {
 public:
  /// `copies` must outlive it.
  JoinedLog(const std::vector<CopyRemains>& copies, Position end) : begin_(end), end_(end) {
    while (std::ranges::any_of(copies, [this](const CopyRemains& copy) { return extend_back(copy.log); })) {
    }
    std::ranges::reverse(pieces_);
  }

  Position begin() const { return begin_; }

  bool holds(Position at) const {
    return at == end_ || std::ranges::any_of(pieces_, [&](const Piece& piece) {
             return at.seq <= piece.upto.seq && piece.run->holds(at);
           });
  }

  /// Whether a replay brings every record of this copy's store to the end.
  bool continues(const CopyRemains& copy) const {
    return !copy.store.is_partial && holds(copy.applied()) && holds(copy.reached());
  }

  Result<void> replay(const SalvageSink& sink) const {
    const auto apply = [&](std::string_view, const FrameView& frame) { apply_frame(frame, sink); };
    for (const Piece& piece : pieces_) {
      if (auto done = piece.log->replay_run(*piece.run, piece.upto.seq, apply); !done) return done;
    }
    return {};
  }

 private:
  struct Piece {
    const DamagedLog* log;
    const DamagedLog::Run* run;
    Position upto;
  };

  bool extend_back(const DamagedLog& log) {
    for (const DamagedLog::Run& run : log.runs()) {
      if (run.after.seq >= begin_.seq || !run.holds(begin_)) continue;
      pieces_.push_back({&log, &run, std::exchange(begin_, run.after)});
      return true;
    }
    return false;
  }

  Position begin_;
  Position end_;
  std::vector<Piece> pieces_;
};

/// `copies` has the salvaged one, and then `others`. Every in-sync copy had all acknowledged writes, so the
/// longest one says where a log with a damaged tail ended.
Merged choose_end(const std::vector<CopyRemains>& copies, const std::vector<OtherCopy>& others) {
  const auto may_lack_tail = [](const CopyRemains& copy) {
    return !copy.log.is_sealed() && !copy.lost_events.empty();
  };
  Merged merged{copies.front().end()};
  bool is_end_known = !may_lack_tail(copies.front());
  for (std::size_t i = 0; i < others.size(); ++i) {
    const CopyRemains& other = copies[i + 1];
    if (!others[i].is_in_sync || other.end() < merged.end) continue;
    if (is_end_known && !JoinedLog(copies, other.end()).holds(merged.end)) continue;
    merged.end = other.end();
    is_end_known = is_end_known || !may_lack_tail(other);
  }
  if (!is_end_known) merged.lost_events.push_back({merged.end, std::nullopt});
  return merged;
}

Result<Merged> fill_gaps(const std::vector<CopyRemains>& copies, Merged merged, const SalvageSink& sink,
                         SafetyRule same_position) {
  const CopyRemains& own = copies.front();
  const JoinedLog log(copies, merged.end);
  std::vector<LostRange>& missing = merged.lost_ranges;
  if (log.begin() != Position{}) missing.emplace_back();
  const SalvageSink fill = [&](std::string_view key, const Record& record) {
    if (covers(missing, key)) sink(key, record);
  };
  for (const CopyRemains& copy : copies) {
    if (!log.continues(copy) && same_position) {
      if (&copy != &own) merged.unmatched.push_back(copy.folder);
    } else if (!missing.empty()) {
      if (auto read = copy.read_store(fill); !read) return read.error();
      missing = intersection(missing, copy.store.lost);
    }
  }
  if (!missing.empty() && !log.continues(own)) {  // as without other copies, for the keys that they lack
    auto again = CopyRemains::read(own.folder, fill);
    if (!again) return again.error();
    missing = intersection(missing, again->lost_ranges());
    if (!again->lost_events.empty()) merged.lost_events = std::move(again->lost_events);
  }
  if (auto replayed = log.replay(sink); !replayed) return replayed.error();
  return merged;
}

}  // namespace

Result<Merged> merge_copies(const std::string& folder, const std::vector<OtherCopy>& others,
                            const SalvageSink& sink, SafetyRule same_position) {
  const SalvageSink ignore = [](std::string_view, const Record&) {};
  auto own = CopyRemains::read(folder, others.empty() ? sink : ignore);
  if (!own) return own.error();
  if (others.empty()) return Merged{own->end(), own->lost_ranges(), own->lost_events};
  std::vector<CopyRemains> copies{std::move(*own)};
  for (const OtherCopy& other : others) {
    auto copy = CopyRemains::read(other.folder, ignore);
    if (!copy) return copy.error();
    copies.push_back(std::move(*copy));
  }
  return fill_gaps(copies, choose_end(copies, others), sink, same_position);
}

}  // namespace dkv
