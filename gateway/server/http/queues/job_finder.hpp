// Finds the names of a queue's jobs in one state, by scans. A job may have left that state when it is read.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "gateway/common/queue/job_scan.hpp"
#include "gateway/server/http/queues/job_item.hpp"
#include "gateway/server/http/queues/queue_request.hpp"

namespace dkv::http {

/// Which jobs a list has.
struct JobSelection {
  enum class Order : std::uint8_t { oldest_first, newest_first };

  JobState state = JobState::ready;
  Order order = Order::oldest_first;  // newest_first is only for dead jobs
  std::size_t limit = 0;              // of the whole page
  JobCursor cursor{};
};

/// No more than one batch may read. There may be none although the list goes on.
struct FoundJobs {
  std::vector<jobs::JobPath> jobs{};
  std::optional<std::string> next{};  // the `from` of the next call; nothing: the list has ended
};

class JobFinder {
 public:
  /// `queue` and `selection` must outlive it. Jobs count as due or delayed as of its construction.
  JobFinder(jobs::Scanner scan, const jobs::Queue& queue, const JobSelection& selection);

  /// Returns up to `most` jobs, which must be positive. An empty `from` begins the list. Errors: those of the
  /// scans.
  Result<FoundJobs> find(const std::string& from, std::size_t most) const;

 private:
  struct Candidate {
    jobs::JobPath job;
    std::size_t value_bytes = 0;
  };
  /// The selected jobs of one page of each folder.
  struct Candidates {
    std::vector<Candidate> jobs;
    std::optional<std::string> unread;  // the lowest name that some folder's page has not reached
  };

  Result<FoundJobs> find_oldest(const std::string& from, std::size_t most) const;
  Result<FoundJobs> find_newest_dead(const std::string& before, std::size_t most) const;
  Result<std::optional<std::string>> first_possible_name(const std::string& from) const;
  Result<std::optional<std::string>> first_held_name(const std::string& from) const;
  Result<void> add_page(jobs::Folder folder, const std::string& from, Candidates& candidates) const;
  std::size_t bytes_to_read(std::size_t value_bytes) const;

  jobs::Scanner scan_;
  const jobs::Queue& queue_;
  const JobSelection& selection_;
  std::uint64_t now_us_ = jobs::now_us();
};

}  // namespace dkv::http
