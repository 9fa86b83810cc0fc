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
  std::uint64_t dead = 0;
  std::optional<std::uint64_t> oldest_age_ms;  // since a job that is ready or held became due
  bool is_capped = false;                      // some counts may be too low
};

Result<QueueCounts> count_jobs(const Scanner& scan, const Queue& queue, std::uint64_t now_us);

}  // namespace dkv::jobs
