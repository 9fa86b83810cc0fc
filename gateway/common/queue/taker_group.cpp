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

/// After so many conflicts, a taker's finishes go without its claims.
constexpr int kMaxConflictsBesideFinishes = 2;

bool is_transient(Errc code) {
  return code == Errc::unavailable || code == Errc::overloaded || code == Errc::unknown_outcome ||
         code == Errc::moved || code == Errc::repeat;
}

}  // namespace

// ---- takers

void TakerGroup::add(TakerId id, Taker taker, Time now) {
  if (newest_ == 0) checked_for_ = id;  // nothing has been read yet
  newest_ = id;
  Member& member = takers_.emplace(id, Member{{queue_, std::move(taker)}, now}).first->second;
  if (member.batch.has_finishes()) {
    member.stage = Stage::arrived_with_receipts;
    finishers_.push_back(id);
  } else {
    waiting_.insert(id);
  }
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
  resume();
}

void TakerGroup::resume() {
  is_paused_ = false;
  ++resumes_;
}

void TakerGroup::on_changes(const std::vector<JobChange>& changes, Time now) {
  for (const JobChange& change : changes)
    change.kind == JobChange::Kind::resumed ? resume() : window_.apply(change, now);
}

void TakerGroup::on_page(const Result<JobPage>& page, Time now) {
  window_.end_scan(page ? &*page : nullptr);
  poll_at_ = now + kPollInterval;
  if (page) return;
  if (is_transient(page.error().code)) return back_off({Errc::unavailable, page.error().message}, now);
  while (!waiting_.empty()) end({*waiting_.begin(), page.error()});
}

void TakerGroup::back_off(const Error& error, Time now) {
  backs_off_until_ = now + kFailurePause;
  for (const TakerId id : std::set<TakerId>(timed_out_)) {
    if (now >= takers_.at(id).gives_up_at) end({id, error});
  }
}

// ---- serving

TakerGroup::Work TakerGroup::tend(const Moment& now, Time& next) {
  next = Time::max();
  if (now.steady >= contended_until_) spread_ = 1;
  if (!waiting_.empty() && !window_.is_scanning())
    next = now.steady < backs_off_until_ ? backs_off_until_ : serve(now);
  for (const TakerId id : std::exchange(finishers_, {})) serve_finisher(id, now);
  return std::exchange(work_, {});
}

Time TakerGroup::serve(const Moment& now) {
  if (!trusts_watch() && now.steady >= poll_at_) start_over(false);
  while (!waiting_.empty()) {
    if (!is_paused_) work_.scan = window_.begin_scan(spread_, newest_, now);
    if (work_.scan) {
      ++totals_.scans;
      break;
    }
    const TakerId id = *waiting_.begin();
    const auto patience = timed_out_.empty() ? patience_ : 0us;
    const Result<bool> has_jobs = pick_jobs(takers_.at(id), patience, now);
    if (!has_jobs) {
      back_off(has_jobs.error(), now.steady);
      return backs_off_until_;
    }
    if (*has_jobs) {
      waiting_.erase(id);
      timed_out_.erase(id);
      go_on(id, Stage::committing);
    } else if (!timed_out_.empty()) {
      end_timed_out();
    } else {
      return std::min(is_paused_ ? Time::max() : window_.next_available(patience, now),
                      trusts_watch() ? Time::max() : poll_at_);
    }
  }
  return Time::max();
}

void TakerGroup::serve_finisher(TakerId id, const Moment& now) {
  // Without a trusted watch, only the takers that wait keep the window current.
  if (waiting_.empty() && trusts_watch() && now.steady >= backs_off_until_ &&
      !window_.needs_scan(spread_, now))
    static_cast<void>(pick_jobs(takers_.at(id), patience_, now));
  go_on(id, Stage::committing);
}

/// Returns whether it has found any. Errors: overloaded, if they must wait for memory.
Result<bool> TakerGroup::pick_jobs(Member& taker, std::chrono::microseconds patience, const Moment& now) {
  if (is_paused_) return false;
  std::size_t bytes = 0;
  for (std::size_t count = 0; count < taker.batch.taker().count && !window_.needs_scan(1, now); ++count) {
    const std::size_t max_bytes = count == 0 ? SIZE_MAX : kMaxTakeBytes - std::min(bytes, kMaxTakeBytes);
    auto candidate = window_.pick({spread_, patience, random_(), max_bytes}, now);
    if (!candidate) break;
    bytes += candidate->bytes;
    taker.batch.add_claim(std::move(*candidate));
  }
  if (!taker.batch.has_claims()) return false;
  taker.resumes = resumes_;
  taker.conflicts = 0;
  if (reserve_(taker.memory, taker.batch.taker().sender, bytes)) return true;
  drop_claims(taker);
  return Error{Errc::overloaded, "too many large responses are being sent; retry later"};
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
  const bool outlives_taker = stage == Stage::releasing || taker.batch.has_finishes();
  work_.steps.push_back(
      {id, taker.batch.taker().sender, std::move(request), outlives_taker ? nullptr : taker.is_abandoned});
}

/// Commits or reads what is left of its batch.
void TakerGroup::go_on(TakerId id, Stage stage) {
  Member& taker = takers_.at(id);
  if (taker.presence != Presence::present) drop_claims(taker);
  if (!taker.batch.has_finishes() && !taker.batch.has_claims()) return wait_again(id);
  send(id, stage, stage == Stage::reading ? taker.batch.read_request() : taker.batch.commit_request(random_));
}

// ---- results

void TakerGroup::on_results(TakerId id, std::vector<OperationResult> results, Time now) {
  Member& taker = takers_.at(id);
  if (taker.stage == Stage::releasing) {
    for (const TakenJob& job : taker.released) window_.end_claim(job.receipt.job, true);
    return end({id});
  }
  if (const OperationResult* failure = failure_in(results)) {
    if (failure->code != Errc::condition_failed) return on_failure(id, queue_error(*failure), now);
    return on_conflict(id, static_cast<std::size_t>(failure - results.data()), now);
  }
  if (taker.stage == Stage::committing) return on_committed(id, results);
  on_lost(id, taker.batch.on_read(results), now);
  go_on(id, Stage::committing);
}

void TakerGroup::on_committed(TakerId id, std::vector<OperationResult>& results) {
  Member& taker = takers_.at(id);
  auto [jobs, set_aside] = taker.batch.on_committed(results);
  totals_.set_aside += set_aside.size();
  for (const JobWindow::Candidate& dead : set_aside) window_.end_claim(dead.job, false);
  if (jobs.empty()) return wait_again(id);
  totals_.claims_won += jobs.size();
  for (std::size_t i = 0; i < jobs.size(); ++i) {
    spread_ -= (spread_ + random_() % kRecoveryParts) / kRecoveryParts;
    spread_ = std::max<std::size_t>(spread_, 1);
    patience_ = std::max(patience_ - patience_ / kRecoveryParts - kFirstPatience / kRecoveryParts, 0us);
  }
  if (taker.presence == Presence::gone) {
    RequestBuilder release;
    for (const TakenJob& job : jobs) add_release(release, job.receipt, job.earlier);
    taker.released = std::move(jobs);
    return send(id, Stage::releasing, std::move(release.request));
  }
  for (const TakenJob& job : jobs) window_.end_claim(job.receipt.job, false);
  end({id, {}, std::move(jobs), taker.batch.finished(), std::move(taker.memory)});
}

void TakerGroup::on_conflict(TakerId id, std::size_t place, Time now) {
  Member& taker = takers_.at(id);
  const TakeBatch::Conflict conflict = taker.batch.on_conflict(place);
  if (conflict.is_paused) {
    is_paused_ = is_paused_ || taker.resumes == resumes_;
    drop_claims(taker);
    const bool is_over = taker.timed_out_at != Time::max() && !taker.batch.has_receipts();
    return is_over ? end({id}) : go_on(id, Stage::committing);
  }
  on_lost(id, conflict.lost, now);
  if (++taker.conflicts >= kMaxConflictsBesideFinishes && taker.batch.has_finishes()) drop_claims(taker);
  go_on(id, Stage::reading);
}

/// A lone worker that moves between nodes also loses claims, to itself, and must keep its order. Only a job
/// that was free after the taker's arrival proves a rival.
void TakerGroup::on_lost(TakerId id, const TakeBatch::Candidates& lost, Time now) {
  totals_.claims_lost += lost.size();
  for (const JobWindow::Candidate& candidate : lost) {
    if (candidate.is_new) patience_ = std::clamp(2 * patience_, kFirstPatience, JobWindow::kMaxPatience);
    if (now < contended_until_ || candidate.scan >= id) {
      spread_ = std::clamp(2 * spread_, kFirstSpread, kMaxScanItems);
      contended_until_ = now + kContentionTime;
    } else {
      start_over(false);
    }
    window_.end_claim(candidate.job, false);
  }
}

/// If a claim has succeeded after all, its hold expires.
void TakerGroup::on_failure(TakerId id, const Error& error, Time now) {
  Member& taker = takers_.at(id);
  const bool had_claims = taker.batch.has_claims();
  drop_claims(taker);
  const bool has_receipts = taker.batch.has_receipts();
  // Such as a full disk, which refuses only the claims.
  if (!is_transient(error.code))
    return has_receipts && had_claims ? go_on(id, Stage::committing) : end({id, error});
  const Error silence{Errc::unavailable, "the queue's shard did not answer; retry"};
  if (has_receipts) {
    const bool is_for_clients = error.code == Errc::overloaded || error.code == Errc::unknown_outcome;
    return end({id, is_for_clients ? error : silence});
  }
  const bool has_gone = taker.presence == Presence::gone;
  wait_again(id);
  if (!has_gone) back_off(error.code == Errc::overloaded ? error : silence, now);
}

/// Their jobs may be free.
void TakerGroup::drop_claims(Member& taker) {
  for (const JobWindow::Candidate& dropped : taker.batch.drop_claims()) window_.end_claim(dropped.job, true);
  taker.memory.release();
}

/// Its batch is empty, and it has no job.
void TakerGroup::wait_again(TakerId id) {
  Member& taker = takers_.at(id);
  if (taker.batch.has_receipts()) return end({id, {}, {}, taker.batch.finished()});
  if (taker.presence != Presence::present) return end({id, Error{Errc::unavailable, "the take has ended"}});
  taker.stage = Stage::waiting;
  taker.memory.release();
  waiting_.insert(id);
  if (taker.timed_out_at != Time::max()) timed_out_.insert(id);
}

}  // namespace dkv::jobs
