// The finishes and claims of one taker, which commit as one atomic batch. It does no I/O.
//
// The first batch assumes that all receipts are the newest, and that all jobs are free and have had no try.
// If a condition fails, one read shows which parts are wrong, and the next batch leaves them out.
#pragma once

#include <chrono>
#include <optional>
#include <random>
#include <span>
#include <string>
#include <vector>

#include "actors/flow/budget.hpp"
#include "gateway/common/queue/job_requests.hpp"
#include "gateway/common/queue/job_window.hpp"

namespace dkv::jobs {

/// Of one take, for its receipts and for its jobs. Together they fit into a batch.
inline constexpr std::size_t kMaxTakeCount = 256;
/// Of the jobs of one take, unless it has only one.
inline constexpr std::size_t kMaxTakeBytes = kMaxJobBytes;

struct Taker {
  SenderId sender = 0;
  std::chrono::milliseconds hold{};
  std::uint64_t max_tries = 1;
  std::string worker{};
  std::size_t count = 1;            // of jobs, at most
  std::vector<Receipt> receipts{};  // to finish
};

struct TakenJob {
  std::uint64_t try_number() const { return earlier.count + 1; }

  Receipt receipt;
  Tries earlier;
  OperationResult record;
};

class TakeBatch {
 public:
  using Candidates = std::vector<JobWindow::Candidate>;

  /// What a failed condition has shown.
  struct Conflict {
    bool is_paused = false;
    Candidates lost{};
  };
  struct Committed {
    std::vector<TakenJob> jobs;
    Candidates set_aside;
  };

  /// `queue` must outlive it.
  TakeBatch(const Queue& queue, Taker taker);

  const Taker& taker() const { return taker_; }
  bool has_receipts() const { return !taker_.receipts.empty(); }
  bool has_finishes() const { return !open_finishes_.empty(); }
  bool has_claims() const { return !claims_.empty(); }
  /// For each receipt: whether this batch has finished its job.
  const std::vector<bool>& finished() const { return finished_; }

  void add_claim(JobWindow::Candidate candidate) { claims_.push_back({std::move(candidate)}); }
  Candidates drop_claims();

  /// Requires finishes or claims. Pass its results to one of the next two, unless it fails in another way.
  rpc::Request commit_request(std::minstd_rand& random);
  Committed on_committed(std::span<OperationResult> results);
  /// Leaves out the part that the operation at this place has refuted, if it has.
  Conflict on_conflict(std::size_t place);

  rpc::Request read_request() const;
  /// Returns the claims that are lost.
  Candidates on_read(std::span<OperationResult> results);

 private:
  struct Claim {
    JobWindow::Candidate candidate;
    Tries tries{};
    std::optional<OperationResult> spent{};  // the job, if its tries are used
    std::size_t place = 0;                   // of its first operation in the last commit_request()
  };

  bool is_being_finished(const JobPath& job) const;

  const Queue& queue_;
  Taker taker_;
  std::vector<std::size_t> open_finishes_;  // indexes of receipts
  std::vector<bool> finished_;
  std::vector<Claim> claims_;
};

}  // namespace dkv::jobs
