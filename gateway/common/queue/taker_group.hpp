// The requests that take from one queue at one node. It is a state machine without I/O: its owner reports
// takers, watch news and replies, and then carries out what tend() asks for.
//
// Takers get jobs in the order of their arrival, and each has at most one request in flight. A job is claimed
// only for a taker that is there. One with receipts to finish never waits: it gets the jobs that the others
// have left. README.md explains how nodes avoid each other's jobs.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <set>
#include <vector>

#include "gateway/common/queue/queue_totals.hpp"
#include "gateway/common/queue/take_batch.hpp"

namespace dkv::jobs {

class TakerGroup {
 public:
  /// Above 0, and higher than those of all earlier takers.
  using TakerId = std::uint64_t;
  /// Takes memory for jobs of this size, or returns false.
  using Reserve = std::function<bool(Reservation&, SenderId, std::size_t bytes)>;

  /// Its results must come to on_results(), also after a timeout.
  struct Step {
    TakerId taker = 0;
    SenderId sender = 0;
    rpc::Request request;
    std::shared_ptr<const std::atomic<bool>> is_abandoned;  // set once the taker has gone
  };
  /// Ends a taker. Without jobs, receipts or an error, no job was due.
  struct Outcome {
    TakerId taker = 0;
    std::optional<Error> error{};  // its finishes may have committed all the same
    std::vector<TakenJob> jobs{};
    std::vector<bool> finished{};  // see TakeBatch
    Reservation memory{};          // of the jobs
  };
  struct Work {
    std::vector<Step> steps;
    std::optional<PageAsked> scan;  // its result must come to on_page()
    std::vector<Outcome> outcomes;
  };

  /// `totals` must outlive it.
  TakerGroup(Queue queue, Reserve reserve, QueueTotals& totals, std::uint64_t seed)
      : queue_(std::move(queue)), reserve_(std::move(reserve)), totals_(totals), random_(seed) {}
  TakerGroup(const TakerGroup&) = delete;
  TakerGroup& operator=(const TakerGroup&) = delete;

  const Queue& queue() const { return queue_; }
  /// Whether it has no takers, and expects no replies.
  bool is_idle() const { return takers_.empty() && !window_.is_scanning(); }
  void limit_pages(std::size_t max_keys) { window_.limit_pages(max_keys); }

  void add(TakerId id, Taker taker, Time now);
  // These three ignore a taker that has its outcome.
  /// Its wait is over. It still gets a job that was due when it arrived, and sits out failures until
  /// `gives_up_at`.
  void time_out(TakerId id, Time now, Time gives_up_at);
  /// It has gone. If a claim for it succeeds, the job is released. Its finishes still run.
  void remove(TakerId id);
  /// Returns whether it has a request in flight. It then gets an outcome with that request's results.
  bool finish_step(TakerId id);

  /// The watch has opened, or has left changes out.
  void on_watch_start();
  void on_watch_progress(bool is_stalled) { is_stalled_ = is_stalled; }
  void on_changes(const std::vector<JobChange>& changes, Time now);
  void on_page(const Result<JobPage>& page, Time now);
  void on_results(TakerId id, std::vector<OperationResult> results, Time now);

  /// Call it after any of the above, and at the time that it stores in `next`.
  Work tend(const Moment& now, Time& next);

 private:
  enum class Stage : std::uint8_t { waiting, arrived_with_receipts, committing, reading, releasing };
  enum class Presence : std::uint8_t { present, leaving, gone };

  struct Member {
    TakeBatch batch;
    Time arrived_at{};
    Time timed_out_at = Time::max();
    Time gives_up_at = Time::max();
    Stage stage = Stage::waiting;
    Presence presence = Presence::present;
    std::shared_ptr<std::atomic<bool>> is_abandoned = std::make_shared<std::atomic<bool>>(false);
    // Unless it is waiting:
    Reservation memory{};
    std::uint64_t resumes = 0;         // the group's, when its claims began
    int conflicts = 0;                 // of those claims
    std::vector<TakenJob> released{};  // at that stage
  };

  bool trusts_watch() const { return is_watched_ && !is_stalled_; }
  void start_over(bool has_gap);
  void resume();
  Time serve(const Moment& now);
  void serve_finisher(TakerId id, const Moment& now);
  Result<bool> pick_jobs(Member& taker, std::chrono::microseconds patience, const Moment& now);
  void end_timed_out();
  void send(TakerId id, Stage stage, rpc::Request request);
  void go_on(TakerId id, Stage stage);
  void on_committed(TakerId id, std::vector<OperationResult>& results);
  void on_conflict(TakerId id, std::size_t place, Time now);
  void on_lost(TakerId id, const TakeBatch::Candidates& lost, Time now);
  void on_failure(TakerId id, const Error& error, Time now);
  void drop_claims(Member& taker);
  void wait_again(TakerId id);
  void back_off(const Error& error, Time now);
  void end(Outcome outcome);

  const Queue queue_;
  const Reserve reserve_;
  QueueTotals& totals_;
  std::minstd_rand random_;
  JobWindow window_;
  Work work_;

  std::map<TakerId, Member> takers_;
  std::set<TakerId> waiting_;
  std::set<TakerId> timed_out_;     // of those that are waiting
  std::vector<TakerId> finishers_;  // that have just arrived
  TakerId newest_ = 0;
  TakerId checked_for_ = 0;  // the newest when the window last started over

  bool is_watched_ = false;
  bool is_stalled_ = false;
  Time poll_at_ = Time::max();  // unless it trusts the watch
  Time backs_off_until_{};

  bool is_paused_ = false;     // a claim has found the queue's pause, and nothing may have ended it since
  std::uint64_t resumes_ = 0;  // how often something may have

  std::size_t spread_ = 1;  // see JobWindow::Choice
  std::chrono::microseconds patience_{};
  Time contended_until_{};
};

}  // namespace dkv::jobs
