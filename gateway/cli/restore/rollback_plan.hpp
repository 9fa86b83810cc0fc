// What the preview of `restore --prefix` saw in the cluster. A rollback changes only keys that are still in
// that state, however long the user takes to confirm. The keys are kept in temporary files.
#pragma once

#include <memory>
#include <string_view>
#include <vector>

#include "gateway/backup/scratch.hpp"
#include "gateway/cli/data/key_group.hpp"
#include "gateway/cli/restore/restore_job.hpp"
#include "gateway/cli/restore/undo_file.hpp"

namespace dkv::cli {

/// Call its functions in this order. All can fail with the errors of a scratch map.
class RollbackPlan {
 public:
  RollbackPlan(const RestoreJob& job, UndoFile& undo) : job_(job), undo_(undo) {}

  Result<void> open();
  /// The backup has this key, so it is not deleted.
  Result<void> add_key(std::string_view key);
  /// The same, and the preview lists this conditional put. It fits in place if it replaces a value that is at
  /// least as large.
  Result<void> add_put(const Operation& put, bool fits_in_place);

  /// Scans the cluster for the other selected keys, and tells the undo file what to expect. Live state goes
  /// to `leased` and `file_locks` instead. Errors: those of a scan.
  Result<KeyGroup> find_extra_keys(const Topology& target, KeyGroup& leased, KeyGroup& file_locks);

  /// Saves them first. Returns how many are gone. Those that have changed go to `kept`. Errors: those of a
  /// delete, and of the undo file.
  Result<std::uint64_t> delete_extra_keys(KeyGroup& kept);
  /// Whether the preview listed this put, with the same condition.
  Result<bool> has_put(const Operation& put);
  /// Whether the preview listed a put of this key that fits in place.
  Result<bool> fits_in_place(std::string_view key);

 private:
  Result<ScanResult> scan(const ScanOptions& range) const;
  Result<void> inspect_extra_keys(std::vector<rpc::ScanItem>& items, KeyGroup& file_locks);
  Result<void> save_batch(const std::vector<Operation>& removes);
  Result<void> delete_batch(std::vector<Operation> removes, KeyGroup& kept);

  const RestoreJob& job_;
  UndoFile& undo_;
  RateLimit rate_ = job_.settings.rate;
  /// Nothing without a put. Otherwise a byte that says whether it fits in place, and the version it replaces.
  std::unique_ptr<backup::Scratch> backed_up_;
  std::unique_ptr<backup::Scratch> extra_;  // the version
};

}  // namespace dkv::cli
