#include "actors/log/log_verify.hpp"

#include "actors/log/log_replay.hpp"

namespace dkv {
/// Opens the segments from the newest back to where the log begins, those that can be. How many do not
/// belong to it any more.
std::size_t LogVerifier::open_readable(std::vector<std::uint64_t> numbers, LogSurvey& survey) {
  std::size_t cut_off = 0;
  while (!numbers.empty()) {
    auto segment = files_.open_segment(numbers.back());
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
    if (chain_.is_cut_off(*segment)) {
      ++cut_off;
      continue;
    }
    chain_.segments.insert(chain_.segments.begin(), std::move(*segment));
    if (chain_.segments.front().header.begins == SegmentBegins::anew) break;
  }
  return numbers.size() + cut_off;
}

/// The segment that follows, when there is no other in between, or none but those that it cut off.
const OpenSegment* LogVerifier::next_of(std::size_t at) const {
  if (at + 1 == chain_.segments.size()) return nullptr;
  const OpenSegment& next = chain_.segments[at + 1];
  const bool follows =
      next.number == chain_.segments[at].number + 1 || next.header.begins == SegmentBegins::cut;
  return follows ? &next : nullptr;
}

void LogVerifier::verify_segment(std::size_t at, const TakeFrame& take, const CheckProgress& progress,
                                 LogSurvey& survey) {
  OpenSegment& segment = chain_.segments[at];
  const auto add = [&](const Error& error, std::uint64_t offset) {
    survey.problems.add({segment.name, offset, error.message});
  };
  survey.bytes += kSegmentHeaderBytes;
  // Whether it follows the one before is said there.
  for (std::optional<ResumePoint> from = segment.start; from;) {
    chain_.head = from->after;
    segment.end = from->offset;
    SegmentReader reader(*segment.file, segment.header, from->offset, from->offset);
    for (;;) {
      const std::uint64_t begin = reader.end();
      const auto turn = chain_.read_turn(segment, reader, SegmentChain::end_before(next_of(at)), take);
      if (!turn) return add(turn.error(), reader.offset());
      if (!*turn) break;
      survey.bytes += reader.end() - begin;
      progress(reader.end() - begin);
    }
    const auto ended = damage_.check_end(segment, next_of(at), reader);
    if (ended) return;
    add(ended.error(), reader.end());
    const auto resume = segment.find_resume(reader.end());
    if (!resume || (*resume && (*resume)->after.seq >= SegmentChain::end_before(next_of(at)))) return;
    from = *resume;
  }
}

Result<LogSurvey> LogVerifier::verify(const std::optional<StoreReach>& store, const CheckProgress& progress,
                                      const TakeFrame& take) {
  LogSurvey survey;
  auto numbers = files_.list();
  if (!numbers) return numbers.error();
  survey.spares = files_.spares();
  survey.left_over = open_readable(*numbers, survey);
  survey.segments = chain_.segments.size();
  survey.begin = chain_.begin();
  if (const auto missing = damage_.missing_last_segment())
    survey.problems.add({*missing, std::nullopt, "this file is missing"});
  bool same_history = !store || survey.begin.seq != store->applied.seq || survey.begin == store->applied;
  const auto count = [&](std::string_view bytes, const FrameView& frame) {
    ++survey.frames;
    survey.events += frame.events.size();
    if (take) take(bytes, frame);
    if (store && frame.prev.seq < store->applied.seq && store->applied.seq <= frame.last().seq)
      same_history = frame.epoch == store->applied.epoch;
  };
  for (std::size_t at = 0; at < chain_.segments.size(); ++at) verify_segment(at, count, progress, survey);
  survey.end = chain_.head;
  if (const LogSeal* const seal = damage_.current_seal()) {
    survey.sealed_end = seal->head;
    survey.is_sealed = seal->is_final && seal->head.seq >= chain_.head.seq;
  }
  // Of a log with holes nobody can say where it should begin and end.
  if (survey.problems.count == 0) {
    if (auto checked = verify_ends(store, same_history, survey); !checked) return checked.error();
  }
  if (survey.problems.count > 0 && store && same_history &&
      would_open(*store, survey.shard.value_or(ShardId{})))
    std::swap(survey.problems, survey.harmless);
  if (files_.is_seal_damaged()) survey.harmless.add({kSealFile, std::nullopt, "the seal is damaged"});
  return survey;
}

Result<void> LogVerifier::verify_ends(const std::optional<StoreReach>& store, bool same_history,
                                      LogSurvey& survey) const {
  for (std::size_t at = 0; at + 1 < chain_.segments.size(); ++at) {
    if (next_of(at) != nullptr) continue;
    survey.problems.add({segment_name(chain_.segments[at].number + 1), std::nullopt, "this file is missing"});
  }
  if (store) check_fit(*store, same_history, survey);
  if (chain_.segments.empty()) return {};
  const OpenSegment& last = chain_.segments.back();
  SegmentReader reader(*last.file, last.header, last.end, last.end);
  const auto begun = reader.begun_bytes();
  if (!begun) return begun.error();
  survey.unfinished_bytes = *begun;
  return {};
}

/// Reads the log as a start would.
bool LogVerifier::would_open(const StoreReach& store, ShardId shard) {
  LogReplay replay(files_, chain_, damage_, store);
  return replay.open(shard) && replay.scan(UINT64_MAX, [](std::string_view, const FrameView&) {});
}

/// Whether the store's checkpoint is a place in this log.
void LogVerifier::check_fit(const StoreReach& store, bool same_history, LogSurvey& survey) const {
  const Position applied = store.applied;
  if (!chain_.segments.empty()) {
    const std::string& first = chain_.segments.front().name;
    if (auto begins = chain_.check_begin(applied); !begins)
      survey.problems.add({first, 0, begins.error().message});
  }
  const std::string last = chain_.segments.empty() ? "" : chain_.segments.back().name;
  if (auto reaches = chain_.check_reach(store); !reaches) {
    survey.problems.add({last, std::nullopt, reaches.error().message});
  } else if (!same_history) {
    survey.problems.add({last, std::nullopt,
                         "the checkpoint ends at " + to_string(applied) +
                             ", but the log has another epoch there: the log and the store do not match"});
  }
}

}  // namespace dkv
