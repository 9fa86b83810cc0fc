// Prints the counts and the jobs of queues, as the nodes' JSON describes them.
#pragma once

#include <array>
#include <cstddef>
#include <string_view>

#include "gateway/cli/console.hpp"

namespace dkv::cli {

inline constexpr std::array kJobStates{"ready", "held", "delayed", "dead"};

/// A table shows at most this much of a job.
inline constexpr std::size_t kJobPreviewBytes = 40;

/// One row for each queue. `has_names`: with their names, and whether they are paused.
void print_queue_counts(const Json& queues, bool has_names);

/// `state`: ready, held, delayed or dead. Errors: bad_request if a job is malformed.
Result<void> print_job_table(std::string_view state, Json& jobs);

/// A job with its `state`, and its whole error. Errors: as above; io_error.
Result<void> print_found_job(const Json& job);

/// One line for each job: its JSON, or its id and its value. `with_errors`: followed by its whole error.
/// Errors: as above; io_error.
Result<void> print_job_lines(Json& jobs, bool json, bool with_errors);

}  // namespace dkv::cli
