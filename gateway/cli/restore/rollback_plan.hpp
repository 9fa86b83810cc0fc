// What the preview of `restore --prefix` saw in the cluster. A rollback changes only keys that are still in
// that state, however long the user takes to confirm. The keys are kept in temporary files.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "gateway/cli/data/key_group.hpp"
#include "gateway/cli/restore/restore_job.hpp"
#include "gateway/cli/restore/undo_file.hpp"
#include "gateway/recovery/backup/scratch.hpp"
#include "gateway/recovery/restore/space_forecast.hpp"
#include "gateway/text/queue_keys.hpp"

namespace dkv::cli {

/// Writes are sent in this order. So no step needs more space than the start or the result.
enum class WritePass : std::uint8_t {
  deletes,
  in_place,  ///< puts that replace a value that is at least as large
  others,
};

/// Call its functions in this order. All can fail with the errors of a scratch map.
class RollbackPlan {
 public:
  RollbackPlan(const RestoreJob& job, UndoFile& undo, SpaceForecast& space)
      : job_(job), undo_(undo), space_(space) {}

  Result<void> open();
  /// The backup has this key, so it is not deleted.
  Result<void> add_key(std::string_view key);
  /// The same, and the preview lists this conditional write.
  Result<void> add_put(const Operation& put, WritePass pass);

  /// Scans the cluster for the other selected keys, and tells the undo file what to expect. Live state goes
  /// to `leased`, `file_locks` and `queues` instead. Errors: those of a scan.
  Result<KeyGroup> find_extra_keys(const Topology& target, KeyGroup& leased, KeyGroup& file_locks,
                                   QueueKeys& queues);

  /// Saves them first. Returns how many are gone. Those that have changed go to `kept`. Errors: those of a
  /// delete, and of the undo file.
  Result<std::uint64_t> delete_extra_keys(KeyGroup& kept);
  /// Whether the preview listed this put, with the same condition.
  Result<bool> has_put(const Operation& put);
  /// WritePass::others if the preview listed no write of this key.
  Result<WritePass> pass_of(std::string_view key);

 private:
  Result<ScanResult> scan(const ScanOptions& range) const;
  Result<void> inspect_extra_keys(std::vector<rpc::ScanItem>& items, KeyGroup& file_locks);
  Result<void> save_batch(const std::vector<Operation>& removes);
  Result<void> delete_batch(std::vector<Operation> removes, KeyGroup& kept);

  const RestoreJob& job_;
  UndoFile& undo_;
  SpaceForecast& space_;
  RateLimit rate_ = job_.settings.rate;
  /// Nothing without a put. Otherwise a byte with its pass, and the version it replaces.
  std::unique_ptr<backup::Scratch> backed_up_;
  std::unique_ptr<backup::Scratch> extra_;  // the version
};

}  // namespace dkv::cli
