// Compares the records of a restore point with those of a serving cluster.
#pragma once

#include <cstdint>
#include <functional>

#include "gateway/cli/restore/record_stream.hpp"
#include "gateway/cli/restore/restore_job.hpp"

namespace dkv::cli {

struct ComparedKey {
  enum class State : std::uint8_t {
    missing,
    differing,
    equal,
    leased_at_point,
    leased_now,
    file_lock,
    expired,  // only with --original-expiry
  };

  State state;
  /// For a missing or differing key, it requires that the key is still as it was found. So a key that gets a
  /// lease meanwhile is kept too.
  Operation put;
  /// The cluster's record of a differing key.
  OperationResult found{};
};
using TakeComparedKey = std::function<Result<void>(ComparedKey)>;

/// Empties the batch, and calls `take` for each of its selected keys until that fails. `take` may add puts to
/// the batch again. Errors: those of a read.
Result<void> compare_batch(const RestoreJob& job, const Topology& target, backup::PointInfo point,
                           RecordBatch& batch, const TakeComparedKey& take);

}  // namespace dkv::cli
