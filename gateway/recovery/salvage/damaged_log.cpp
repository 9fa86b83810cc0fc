#include "gateway/recovery/salvage/damaged_log.hpp"

#include <algorithm>
#include <utility>

#include "gateway/common/folder/survey_log.hpp"

namespace dkv {

Result<DamagedLog> DamagedLog::read(std::string folder) {
  DamagedLog log;
  log.folder_ = std::move(folder);
  auto survey = survey_log(log.folder_, std::nullopt, [&](std::string_view, const FrameView& frame) {
    if (log.runs_.empty() || log.runs_.back().last != frame.prev)
      log.runs_.push_back({frame.prev, {}, EpochHistory(frame.prev)});
    log.runs_.back().last = frame.last();
    log.runs_.back().epochs.extend(frame.last());
  });
  if (!survey) return survey.error();
  log.survey_ = std::move(*survey);
  return log;
}

Position DamagedLog::end() const { return std::max(survey_.end, survey_.sealed_end); }

bool DamagedLog::is_complete() const {
  return runs_.size() == 1 && runs_.front().after == Position{} && runs_.front().last == end() &&
         (survey_.is_sealed || survey_.problems.count == 0);
}

Result<void> DamagedLog::replay_run(const Run& run, Seq upto, const Log::Take& take) const {
  Position at = run.after;
  const auto survey = survey_log(folder_, std::nullopt, [&](std::string_view bytes, const FrameView& frame) {
    if (frame.prev != at || at.seq >= upto || !run.holds(frame.last())) return;
    at = frame.last();
    take(bytes, frame);
  });
  if (!survey) return survey.error();
  if (at.seq >= upto) return {};
  return Error{Errc::io_error, "two reads of the log in " + folder_ + " differ; copy it to a sound disk"};
}

Result<std::vector<LostEvents>> DamagedLog::replay(const Log::StoreReach& store,
                                                   const Log::Take& take) const {
  std::vector<LostEvents> lost;
  Position at = store.applied;
  std::optional<Seq> first;
  for (const Run& run : runs_) {
    if (!first && run.last.seq < at.seq) continue;
    if (first || run.after.seq > at.seq) lost.push_back({at, run.after});
    if (!first) first = run.after.seq;
    at = run.last;
  }
  const auto survey = survey_log(folder_, store, [&](std::string_view bytes, const FrameView& frame) {
    if (first && frame.prev.seq >= *first) take(bytes, frame);
  });
  if (!survey) return survey.error();
  const Position known_end = std::max(end(), store.reached);
  if (at.seq < known_end.seq) {
    lost.push_back({at, survey_.is_sealed ? std::optional(known_end) : std::nullopt});
  } else if (lost.empty() && !survey_.is_sealed && survey->problems.count > 0) {
    lost.push_back({at, std::nullopt});
  }
  return lost;
}

}  // namespace dkv
