// What the preview of `restore --prefix` saw in the cluster. A rollback changes only keys that are still in
// that state, however long the user takes to confirm. The keys are kept in temporary files.
#pragma once

#include <memory>
#include <string_view>
#include <vector>

#include "gateway/backup/scratch.hpp"
#include "gateway/cli/data/key_group.hpp"
#include "gateway/cli/restore/restore_job.hpp"

namespace dkv::cli {

/// Call its functions in this order. All can fail with the errors of a scratch map.
class RollbackPlan {
 public:
  explicit RollbackPlan(const RestoreJob& job) : job_(job) {}

  Result<void> open();
  /// The backup has this key, so it is not deleted.
  Result<void> add_key(std::string_view key);
  /// The same, and the preview lists this conditional put.
  Result<void> add_put(const Operation& put);

  /// Scans the cluster for the other selected keys. Those with a lease go to `leased`. Errors: those of a
  /// scan.
  Result<KeyGroup> find_extra_keys(const Topology& target, KeyGroup& leased);

  /// Returns how many are gone. Those that have changed go to `kept`. Errors: those of a delete.
  Result<std::uint64_t> delete_extra_keys(KeyGroup& kept);
  /// Moves the puts that the preview did not list, with the same condition, to `kept`.
  Result<void> drop_unplanned(std::vector<Operation>& puts, KeyGroup& kept);

 private:
  Result<ScanResult> scan(const ScanOptions& range) const;
  Result<void> delete_batch(std::vector<Operation> removes, KeyGroup& kept) const;

  const RestoreJob& job_;
  std::unique_ptr<backup::Scratch> backed_up_;  // the version that a put replaces, or nothing without a put
  std::unique_ptr<backup::Scratch> extra_;      // the version
};

}  // namespace dkv::cli
