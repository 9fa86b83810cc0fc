// Log::verify(): what open() looks at, and the rest, without ending at the first thing that is wrong.
#include "actors/log/log.hpp"

namespace dkv {

/// Opens the segments from the newest back to where the log begins, those that can be. How many do not belong
/// to it any more.
std::size_t Log::open_readable(std::vector<std::uint64_t> numbers, LogSurvey& survey) {
  std::size_t cut_off = 0;
  while (!numbers.empty()) {
    auto segment = open_segment(numbers.back());
    const std::string name = segment_name(numbers.back());
    numbers.pop_back();
    if (!segment) {
      survey.problems.add({name, 0, segment.error().message});
      continue;
    }
    if (segment->has_damaged_header)
      survey.problems.add({name, 0, "the segment header is damaged; the seal has a copy"});
    if (!survey.shard) survey.shard = segment->header.shard;
    if (segment->header.shard != *survey.shard) {
      survey.problems.add(
          {name, 0, "the segment belongs to shard number " + std::to_string(segment->header.shard.value)});
      continue;
    }
    if (is_cut_off(*segment)) {
      ++cut_off;
      continue;
    }
    segments_.insert(segments_.begin(), std::move(*segment));
    if (segments_.front().header.begins == SegmentBegins::anew) break;
  }
  return numbers.size() + cut_off;
}

/// The segment that follows, when there is no other in between, or none but those that it cut off.
const Log::Segment* Log::next_of(std::size_t at) const {
  if (at + 1 == segments_.size()) return nullptr;
  const Segment& next = segments_[at + 1];
  const bool follows = next.number == segments_[at].number + 1 || next.header.begins == SegmentBegins::cut;
  return follows ? &next : nullptr;
}

void Log::verify_segment(std::size_t at, const Take& take, const CheckProgress& progress, LogSurvey& survey) {
  Segment& segment = segments_[at];
  const auto add = [&](const Error& error, std::uint64_t offset) {
    survey.problems.add({segment.name, offset, error.message});
  };
  survey.bytes += kSegmentHeaderBytes;
  // Whether it follows the one before is said there.
  for (std::optional<Resume> from = segment.start; from;) {
    head_ = from->after;
    segment.end = from->offset;
    SegmentReader reader(*segment.file, segment.header, from->offset, from->offset);
    for (;;) {
      const std::uint64_t begin = reader.end();
      const auto turn = read_turn(segment, reader, end_before(next_of(at)), take);
      if (!turn) return add(turn.error(), reader.offset());
      if (!*turn) break;
      survey.bytes += reader.end() - begin;
      progress(reader.end() - begin);
    }
    const auto ended = check_end(segment, next_of(at), reader);
    if (ended) return;
    add(ended.error(), reader.end());
    const auto resume = find_resume(segment, reader.end());
    if (!resume || (*resume && (*resume)->after.seq >= end_before(next_of(at)))) return;
    from = *resume;
  }
}

Result<LogSurvey> Log::verify(const std::optional<StoreReach>& store, const CheckProgress& progress,
                              const Take& take) {
  LogSurvey survey;
  auto names = list();
  if (!names) return names.error();
  survey.spares = names->spares.size();
  survey.left_over = open_readable(names->segments, survey);
  survey.segments = segments_.size();
  survey.begin = begin();
  if (const auto missing = missing_last_segment())
    survey.problems.add({*missing, std::nullopt, "this file is missing"});
  bool same_history = !store || survey.begin.seq != store->applied.seq || survey.begin == store->applied;
  const auto count = [&](std::string_view bytes, const FrameView& frame) {
    ++survey.frames;
    survey.events += frame.events.size();
    if (take) take(bytes, frame);
    if (store && frame.prev.seq < store->applied.seq && store->applied.seq <= frame.last().seq)
      same_history = frame.epoch == store->applied.epoch;
  };
  for (std::size_t at = 0; at < segments_.size(); ++at) verify_segment(at, count, progress, survey);
  survey.end = head_;
  if (const LogSeal* const seal = current_seal()) {
    survey.sealed_end = seal->head;
    survey.is_sealed = seal->is_final && seal->head.seq >= head_.seq;
  }
  // Of a log with holes nobody can say where it should begin and end.
  if (survey.problems.count == 0) {
    if (auto checked = verify_ends(store, same_history, survey); !checked) return checked.error();
  }
  if (survey.problems.count > 0 && store && same_history &&
      would_open(*store, survey.shard.value_or(ShardId{})))
    std::swap(survey.problems, survey.harmless);
  if (is_seal_damaged_) survey.harmless.add({kSealFile, std::nullopt, "the seal is damaged"});
  return survey;
}

Result<void> Log::verify_ends(const std::optional<StoreReach>& store, bool same_history,
                              LogSurvey& survey) const {
  for (std::size_t at = 0; at + 1 < segments_.size(); ++at) {
    if (next_of(at) != nullptr) continue;
    survey.problems.add({segment_name(segments_[at].number + 1), std::nullopt, "this file is missing"});
  }
  if (store) check_fit(*store, same_history, survey);
  if (segments_.empty()) return {};
  const Segment& last = segments_.back();
  SegmentReader reader(*last.file, last.header, last.end, last.end);
  const auto begun = reader.begun_bytes();
  if (!begun) return begun.error();
  survey.unfinished_bytes = *begun;
  return {};
}

/// Reads the log as a start would.
bool Log::would_open(const StoreReach& store, ShardId shard) {
  options_.shard = shard;
  return open(store) && scan(UINT64_MAX, [](std::string_view, const FrameView&) {});
}

/// Whether the store's checkpoint is a place in this log.
void Log::check_fit(const StoreReach& store, bool same_history, LogSurvey& survey) const {
  const Position applied = store.applied;
  if (!segments_.empty()) {
    const std::string& first = segments_.front().name;
    if (auto begins = check_begin(applied); !begins) survey.problems.add({first, 0, begins.error().message});
  }
  const std::string last = segments_.empty() ? "" : segments_.back().name;
  if (auto reaches = check_reach(store); !reaches) {
    survey.problems.add({last, std::nullopt, reaches.error().message});
  } else if (!same_history) {
    survey.problems.add({last, std::nullopt,
                         "the checkpoint ends at " + to_string(applied) +
                             ", but the log has another epoch there: the log and the store do not match"});
  }
}

}  // namespace dkv
