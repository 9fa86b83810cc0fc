// Compares the records of a restore point or an undo file with those of a serving cluster.
#pragma once

#include <cstdint>
#include <functional>

#include "gateway/cli/restore/restore_job.hpp"
#include "gateway/recovery/restore/record_stream.hpp"

namespace dkv::cli {

struct ComparedKey {
  enum class State : std::uint8_t {
    missing,
    differing,
    equal,
    leased_at_point,
    leased_now,
    file_lock,
    of_queue,
    expired,  // never with --resume-ttls
    // Only of an undo:
    extra,    // the key is to be deleted, and `put` does that
    changed,  // since the restore
  };

  State state;
  /// For a missing or differing key, it requires that the key is still as it was found. So a key that gets a
  /// lease meanwhile is kept too.
  Operation put;
  /// The cluster's record of a differing or extra key.
  OperationResult found{};
  bool is_past_deadline = false;  // the earlier record is
};
using TakeComparedKey = std::function<Result<void>(ComparedKey)>;

/// Empties the batch, and calls `take` for each of its selected keys until that fails. `take` may add puts to
/// the batch again. Errors: those of a read.
Result<void> compare_batch(const RestoreJob& job, const Topology& target, backup::PointInfo point,
                           RecordBatch& batch, const TakeComparedKey& take);

/// The same for a batch of an undo file. A key is missing, differing or extra only if it is as the restore
/// has left it.
Result<void> compare_undo_batch(const RestoreJob& job, RecordBatch& batch, const TakeComparedKey& take);

}  // namespace dkv::cli
