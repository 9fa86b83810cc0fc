// What the blocking routes of a queue share: its name, the right to use it, its scans and their cursors.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "gateway/common/queue/job_requests.hpp"
#include "gateway/common/queue/job_scan.hpp"
#include "gateway/server/http/context.hpp"

namespace dkv::http {

/// The queue that the path names. `code`: get or put. Errors: bad_request; those of admit_to_queue().
Result<jobs::Queue> admitted_queue(const Context& context, const Request& request, OpCode code);

/// With the caller's grants. Its scans fail fast. Both arguments must outlive it.
jobs::Scanner queue_scanner(const Context& context, const Request& request);
Answer answer_of_queue_scan(Result<Answer> answer);

/// With the caller's grants. Errors: that of the first operation that has failed.
Result<std::vector<OperationResult>> execute_in_queue(const Context& context, const Request& request,
                                                      jobs::RequestBuilder batch);

/// No key of the queue has a higher version, and all later writes do, also after a failover or a migration.
Result<ShardPositions> position_of_queue(const jobs::Scanner& scan, const jobs::Queue& queue);

Error bad_job_id();

/// Text is cut between characters, so that it stays text.
std::string_view preview_of(std::string_view value, std::size_t bytes);

/// Where a request for jobs goes on. Both names are what follows the folder in a key.
struct JobCursor {
  /// From the parameter 'cursor'. Without that, the request begins now, which takes one scan. Errors:
  /// bad_request; those of the scan.
  static Result<JobCursor> read(const Parameters& parameters, const jobs::Scanner& scan,
                                const jobs::Queue& queue);
  /// The hex digits of: from, zero byte, began_at [zero byte, last].
  std::string text() const;
  /// Whether a job with this version was there at the start. Each move writes it again, under a new name. So
  /// without the newer ones no job is met twice, whatever the clocks say.
  bool covers(Position version) const { return version <= began_at; }

  std::string from;
  Position began_at{};  // of the queue's shard
  std::string last{};   // a job's name; empty: there is no end
};

}  // namespace dkv::http
