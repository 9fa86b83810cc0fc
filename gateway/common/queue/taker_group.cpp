#include "gateway/common/queue/taker_group.hpp"

#include <algorithm>

namespace dkv::jobs {

namespace {

using namespace std::chrono_literals;

/// Between scans, while the watch has not opened or has stalled.
constexpr auto kPollInterval = 1s;
/// After a failed request, or without memory for a job.
constexpr auto kFailurePause = 100ms;
/// A taker that has waited this long relies on the watch. Any other needs a scan to find the queue empty.
constexpr auto kWatchLag = 1s;

/// Without another lost claim, jobs go in strict order again after this time.
constexpr auto kContentionTime = 1s;
constexpr std::size_t kFirstSpread = 8;
constexpr std::chrono::microseconds kFirstPatience = 4ms;
/// A lost claim doubles the spread or the patience, and a won claim takes off one part in so many. They
/// settle where about one claim in twelve is lost.
constexpr int kRecoveryParts = 16;

bool is_transient(Errc code) {
  return code == Errc::unavailable || code == Errc::overloaded || code == Errc::unknown_outcome ||
         code == Errc::moved || code == Errc::repeat;
}

}  // namespace

// ---- takers

void TakerGroup::add(TakerId id, const Taker& taker, Time now) {
  if (newest_ == 0) checked_for_ = id;  // nothing has been read yet
  newest_ = id;
  takers_.emplace(id, Member{taker, now});
  waiting_.insert(id);
}

void TakerGroup::time_out(TakerId id, Time now, Time gives_up_at) {
  const auto taker = takers_.find(id);
  if (taker == takers_.end()) return;
  taker->second.timed_out_at = now;
  taker->second.gives_up_at = gives_up_at;
  if (taker->second.stage == Stage::waiting) timed_out_.insert(id);
}

void TakerGroup::remove(TakerId id) {
  const auto taker = takers_.find(id);
  if (taker == takers_.end()) return;
  taker->second.presence = Presence::gone;
  *taker->second.is_abandoned = true;
  if (taker->second.stage == Stage::waiting) end({id});
}

bool TakerGroup::finish_step(TakerId id) {
  const auto taker = takers_.find(id);
  if (taker == takers_.end() || taker->second.stage == Stage::waiting) return false;
  taker->second.presence = Presence::leaving;
  return true;
}

void TakerGroup::end(Outcome outcome) {
  waiting_.erase(outcome.taker);
  timed_out_.erase(outcome.taker);
  if (takers_.extract(outcome.taker).mapped().presence != Presence::gone)
    work_.outcomes.push_back(std::move(outcome));
}

// ---- the window

void TakerGroup::on_watch_start() {
  is_watched_ = true;
  start_over(true);
}

void TakerGroup::start_over(bool has_gap) {
  window_.forget(has_gap);
  checked_for_ = newest_;
  poll_at_ = Time::max();
}

void TakerGroup::on_changes(const std::vector<JobChange>& changes, Time now) {
  for (const JobChange& change : changes) window_.apply(change, now);
}

void TakerGroup::on_page(const Result<JobPage>& page, Time now) {
  window_.end_scan(page ? &*page : nullptr);
  poll_at_ = now + kPollInterval;
  if (page) return;
  if (is_transient(page.error().code)) return pause({Errc::unavailable, page.error().message}, now);
  while (!waiting_.empty()) end({*waiting_.begin(), {}, page.error()});
}

void TakerGroup::pause(const Error& error, Time now) {
  paused_until_ = now + kFailurePause;
  for (const TakerId id : std::set<TakerId>(timed_out_)) {
    if (now >= takers_.at(id).gives_up_at) end({id, {}, error});
  }
}

// ---- serving

TakerGroup::Work TakerGroup::tend(const Moment& now, Time& next) {
  next = Time::max();
  if (!waiting_.empty() && !window_.is_scanning())
    next = now.steady < paused_until_ ? paused_until_ : serve(now);
  return std::exchange(work_, {});
}

Time TakerGroup::serve(const Moment& now) {
  if (now.steady >= contended_until_) spread_ = 1;
  if (!trusts_watch() && now.steady >= poll_at_) start_over(false);
  while (!waiting_.empty()) {
    work_.scan = window_.begin_scan(spread_, newest_, now);
    if (work_.scan) {
      ++totals_.scans;
      break;
    }
    const auto patience = timed_out_.empty() ? patience_ : 0us;
    if (auto candidate = window_.pick({spread_, patience, random_()}, now)) {
      if (!claim_next(std::move(*candidate), now.steady)) return paused_until_;
    } else if (!timed_out_.empty()) {
      end_timed_out();
    } else {
      return std::min(window_.next_available(patience, now), trusts_watch() ? Time::max() : poll_at_);
    }
  }
  return Time::max();
}

/// Returns false if the job must wait for memory.
bool TakerGroup::claim_next(JobWindow::Candidate candidate, Time now) {
  const TakerId id = *waiting_.begin();
  Member& taker = takers_.at(id);
  if (!reserve_(taker.memory, taker.sender, candidate.bytes)) {
    window_.end_claim(candidate.job, true);
    pause({Errc::overloaded, "too many large responses are being sent; retry later"}, now);
    return false;
  }
  waiting_.erase(id);
  timed_out_.erase(id);
  taker.candidate = std::move(candidate);
  taker.tries = {};  // most jobs have had no try, which saves a read
  send(id, Stage::claiming, claim_request(queue_, taker.candidate.job, taker.tries, taker.hold));
  return true;
}

/// No job is available. The watch may lag, so those that have just arrived need a new scan.
void TakerGroup::end_timed_out() {
  for (const TakerId id : std::set<TakerId>(timed_out_)) {
    const Member& taker = takers_.at(id);
    if (id <= checked_for_ || (trusts_watch() && taker.timed_out_at >= taker.arrived_at + kWatchLag))
      end({id});
  }
  if (!timed_out_.empty()) start_over(false);
}

void TakerGroup::send(TakerId id, Stage stage, rpc::Request request) {
  Member& taker = takers_.at(id);
  taker.stage = stage;
  work_.steps.push_back(
      {id, taker.sender, std::move(request), stage == Stage::releasing ? nullptr : taker.is_abandoned});
}

// ---- results

void TakerGroup::on_results(TakerId id, std::vector<OperationResult> results, Time now) {
  const Member& taker = takers_.at(id);
  const OperationResult* failure = failure_in(results);
  if (taker.stage == Stage::releasing) return wait_again(id, true);
  if (failure == nullptr) {
    if (taker.stage == Stage::claiming) return on_won(id, results);
    if (taker.stage == Stage::reading) return on_read(id, results, now);
    ++totals_.set_aside;
    return wait_again(id, false);
  }
  if (failure->code != Errc::condition_failed) return on_failure(id, queue_error(*failure), now);
  if (taker.stage != Stage::claiming) return wait_again(id, true);
  if (failure != &results[kClaimedTriesResult]) return on_lost(id, now);
  if (taker.presence != Presence::present) return wait_again(id, true);
  send(id, Stage::reading, read_request(queue_, taker.candidate.job));
}

void TakerGroup::on_won(TakerId id, std::vector<OperationResult>& results) {
  ++totals_.claims_won;
  spread_ -= (spread_ + random_() % kRecoveryParts) / kRecoveryParts;
  spread_ = std::max<std::size_t>(spread_, 1);
  patience_ = std::max(patience_ - patience_ / kRecoveryParts - kFirstPatience / kRecoveryParts, 0us);
  Member& taker = takers_.at(id);
  Receipt receipt{queue_, taker.candidate.job, results[kClaimedTriesResult].version};
  if (taker.presence == Presence::gone)
    return send(id, Stage::releasing, release_request(receipt, taker.tries.count));
  window_.end_claim(receipt.job, false);
  end({id, TakenJob{std::move(receipt), taker.tries.count + 1, std::move(results[kJobResult]),
                    std::move(taker.memory)}});
}

void TakerGroup::on_read(TakerId id, std::vector<OperationResult>& results, Time now) {
  Member& taker = takers_.at(id);
  if (results[kJobResult].code != Errc::ok) return on_lost(id, now);
  if (taker.presence != Presence::present) return wait_again(id, true);
  const JobPath& job = taker.candidate.job;
  taker.tries = Tries::of(results[kTriesResult]);
  if (taker.tries.count < taker.max_tries)
    return send(id, Stage::claiming, claim_request(queue_, job, taker.tries, taker.hold));
  send(id, Stage::setting_aside, set_aside_request(queue_, job, std::move(results[kJobResult]), taker.tries));
}

/// A lone worker that moves between nodes also loses claims, to itself, and must keep its order. Only a job
/// that was free after the taker's arrival proves a rival.
void TakerGroup::on_lost(TakerId id, Time now) {
  ++totals_.claims_lost;
  const JobWindow::Candidate& lost = takers_.at(id).candidate;
  if (lost.is_new) patience_ = std::clamp(2 * patience_, kFirstPatience, JobWindow::kMaxPatience);
  if (now < contended_until_ || lost.scan >= id) {
    spread_ = std::clamp(2 * spread_, kFirstSpread, kMaxScanItems);
    contended_until_ = now + kContentionTime;
  } else {
    start_over(false);
  }
  wait_again(id, false);
}

/// If a claim has succeeded after all, its hold expires.
void TakerGroup::on_failure(TakerId id, const Error& error, Time now) {
  if (!is_transient(error.code)) {
    window_.end_claim(takers_.at(id).candidate.job, true);
    return end({id, {}, error});
  }
  const bool has_gone = takers_.at(id).presence == Presence::gone;
  wait_again(id, true);
  if (has_gone) return;
  if (error.code == Errc::overloaded) return pause(error, now);
  pause({Errc::unavailable, "the queue's shard did not answer; retry"}, now);
}

void TakerGroup::wait_again(TakerId id, bool may_be_free) {
  Member& taker = takers_.at(id);
  window_.end_claim(taker.candidate.job, may_be_free);
  if (taker.presence != Presence::present)
    return end({id, {}, Error{Errc::unavailable, "the take has ended"}});
  taker.stage = Stage::waiting;
  taker.memory.release();
  waiting_.insert(id);
  if (taker.timed_out_at != Time::max()) timed_out_.insert(id);
}

}  // namespace dkv::jobs
