// Reads a queue's keys: pages of jobs for takers, and the counts. All functions block, and skip other keys.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "gateway/common/queue/job_names.hpp"
#include "messages/scan.hpp"

namespace dkv::jobs {

/// A count stops here, so that it takes only milliseconds.
inline constexpr std::uint64_t kCountCap = 10'000;

using Scanner = std::function<Result<ScanResult>(ScanOptions)>;

/// A scan of the folder's keys, without their values. `from`: what follows the folder in the first key.
ScanOptions keys_in(const Queue& queue, Folder folder, std::string_view from, std::size_t limit);

struct PageAsked {
  Folder folder = Folder::ready;  // or later
  std::string from;               // what follows the folder in the first key
  std::size_t limit = 0;          // of keys
  std::uint64_t now_us = 0;
};

struct JobPage {
  struct Job {
    std::string name;
    std::size_t bytes = 0;
    bool is_due = true;
    bool is_held = false;  // only known if it is due
    Position version{};
  };
  std::vector<Job> jobs;
  std::optional<std::string> next;  // the `from` of the next page, if there is one
};

Result<JobPage> read_job_page(const Scanner& scan, const Queue& queue, const PageAsked& asked);

/// They are not of one instant.
struct QueueCounts {
  std::uint64_t ready = 0;  // due and not held
  std::uint64_t held = 0;
  std::uint64_t delayed = 0;
  std::uint64_t retrying = 0;  // those of the delayed that have used a try
  std::uint64_t dead = 0;
  std::optional<std::uint64_t> oldest_age_ms;  // since a job that is ready or held became due
  std::optional<std::uint64_t> oldest_ready_age_ms;
  std::optional<std::uint64_t> last_death_us;  // of the dead jobs that remain
  bool is_capped = false;                      // some counts may be too low
  bool is_paused = false;
};

/// A queue whose keys fit into one page costs one scan, and another if it has dead jobs.
Result<QueueCounts> count_jobs(const Scanner& scan_store, const Queue& queue, std::uint64_t now_us);

}  // namespace dkv::jobs
