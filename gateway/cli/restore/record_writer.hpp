// Sends a stream's records to the cluster, with many batches in flight.
//
// Every write has a condition. So it is safe to repeat after an unknown outcome, and never replaces what a
// client has written meanwhile.
#pragma once

#include <cstdint>
#include <functional>

#include "gateway/cli/restore/restore_job.hpp"
#include "gateway/recovery/restore/record_stream.hpp"

namespace dkv::cli {

struct WriteCounts {
  std::uint64_t written = 0;
  std::uint64_t deleted = 0;
  std::uint64_t kept = 0;  // the condition failed
};

struct WriteHooks {
  /// Optional. May remove puts, change them, and set `skipped_bytes`.
  std::function<Result<void>(RecordBatch&)> before{};
  /// Called once all puts of a batch have an answer.
  std::function<void(const RecordBatch&)> after{};
  /// Optional. Called for each key whose condition has failed.
  std::function<void(std::string_view key)> kept{};
};

/// Runs to the end of the stream. Errors: those of the stream and the hooks; unavailable if a batch has
/// failed for longer than the job's patience; a put's refusal, with its key.
Result<WriteCounts> write_records(const RestoreJob& job, BatchSource& stream, const WriteHooks& hooks);

}  // namespace dkv::cli
