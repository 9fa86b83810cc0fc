// Searches a queue for a job's id. Names begin with a time, so it reads the keys of all jobs, a page at a
// time.
//
// A job that moves can pass behind the pages, any number of times. But each move is a put in the shard's log.
// So a job is missing only if neither the pages nor the log since their start show where it is.
#pragma once

#include <chrono>
#include <deque>
#include <optional>
#include <string>

#include "gateway/common/queue/job_scan.hpp"
#include "gateway/server/http/queues/job_moves.hpp"

namespace dkv::http {

class JobSearch {
 public:
  JobSearch(jobs::Queue queue, std::string id);

  /// Reads pages for a short time, and then the log, unless it knows of a place already. Returns where the
  /// job has been, or nothing if it must be called again. Errors: not_found; those of the scans and of
  /// JobMoves::last_move(), after which it may be called again.
  Result<std::optional<jobs::JobPath>> advance(const jobs::Scanner& scan, JobMoves& moves,
                                               std::chrono::milliseconds timeout);
  /// The job is no longer where advance() has said.
  void note_gone() { lead_.reset(); }

 private:
  Result<void> read_page(const jobs::Scanner& scan);

  const jobs::Queue queue_;
  const std::string id_;
  std::deque<ScanOptions>
      pages_;                // the next of each folder. They take turns, so that a long one hides no other
  ShardPositions log_read_;  // empty before the first page
  std::optional<jobs::JobPath> lead_;
};

}  // namespace dkv::http
