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

/// Text is cut between characters, so that it stays text.
std::string_view preview_of(std::string_view value, std::size_t bytes);

/// Where a request for jobs goes on. Both parts are what follows the folder in a key.
struct JobCursor {
  /// Empty without the parameter 'cursor'. Errors: bad_request.
  static Result<JobCursor> read(const Parameters& parameters);
  /// The hex digits of: from [zero byte, last]. To a node that knows no `last`, that is a key just after
  /// `from`.
  std::string text() const;
  bool operator==(const JobCursor&) const = default;

  std::string from;
  std::string last{};  // a job's name; empty: there is no end
};

}  // namespace dkv::http
