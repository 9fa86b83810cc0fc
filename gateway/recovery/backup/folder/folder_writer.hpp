// Adds restore points to a backup folder. It reads no clock: the caller passes the times.
#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "actors/runtime/descriptor.hpp"
#include "gateway/recovery/backup/folder/admin_tokens.hpp"
#include "gateway/recovery/backup/folder/block_file.hpp"
#include "gateway/recovery/backup/folder/idle_compressor.hpp"
#include "gateway/recovery/backup/folder/manifest.hpp"
#include "gateway/recovery/backup/folder/needed_files.hpp"

namespace dkv::backup {

/// After an error of a ChainSink function or of commit(), only abandon_and_expire(), lacks_subfolders() and
/// resume() may be called. The destructor deletes the files that are not complete.
class FolderWriter final : public ChainSink {
 public:
  /// Points expire once a newer one is `keep_ms` old. 0: never.
  FolderWriter(std::filesystem::path folder, std::uint64_t keep_ms);

  /// Creates the folder if needed, locks it, and removes what an interrupted run left. Errors: bad_request if
  /// it holds something else, or two backups; in_use; disk_full; those of list_points().
  Result<void> open();
  /// Of the newest point that can be read. nullptr if there is none.
  const TopologyPtr& last_topology() const { return topology_; }
  /// Checks the files of the newest point, and returns the chains that can be continued. After an error the
  /// writer can still start new chains. Errors: those of StoredPoint::verify().
  Result<std::vector<ChainEnd>> resume(
      const std::function<void(std::uint64_t done, std::uint64_t total)>& progress);

  Result<void> begin_chain(ShardId shard, Position start) override;
  Result<void> add_frames(ShardId shard, std::string_view frames, Position last) override;
  Result<void> begin_base(ShardId shard, Position start) override;
  Result<void> add_chunk(ShardId shard, std::string records) override;
  Result<void> finish_base(ShardId shard) override;
  /// Only bases that a point uses can be read.
  std::unique_ptr<BaseReader> open_last_base(ShardId shard) override;

  /// The next point records that the first admin has had this token.
  void add_admin_token(const std::string& hash);
  /// Whether it has the same contents as the newest point.
  bool is_unchanged(const RestorePoint& point) const;
  /// Makes the point durable. Its time is `now_ms`, unless that is wrong: see time_of_new_point().
  Result<PointInfo> commit(const RestorePoint& point, std::uint64_t now_ms);
  /// PointTime::clock_lead_ms of the last commit().
  std::int64_t clock_lead_ms() const { return clock_lead_ms_; }
  /// Deletes up to about `max_files` files of expired points. An error leaves the writer usable.
  Result<void> prune(std::size_t max_files);
  /// Makes room on a full disk: deletes what was written since the last point, and applies the retention
  /// without a new cut. Returns whether that has freed any space. It must be the last call.
  /// `clocks` has the shards' clocks; without any, those of the newest point count.
  Result<bool> abandon_and_expire(std::uint64_t now_ms, const std::vector<ShardCut>& clocks = {});

  /// Whether files of the newest point are gone or have changed. Then resume() names one and starts over.
  /// Each call looks at `max_points` of its point files.
  bool has_lost_files(std::size_t max_points);
  /// Whether a subfolder that the writer needs was deleted. Then resume() makes it again.
  bool lacks_subfolders() const;
  /// Replaces the lock file if it was deleted. Errors: in_use if another writer has used the folder since.
  Result<void> keep_lock();
  /// Whether the logs are so old or so long that it is time for Copier::renew_bases().
  bool wants_new_bases(std::uint64_t now_ms) const;
  /// Number 0: none.
  PointInfo newest() const { return points_.empty() ? PointInfo{} : points_.back(); }
  /// The size of the files that this writer has completed.
  std::uint64_t stored_bytes() const { return stored_bytes_; }

 private:
  struct Base {
    Position start{};
    BaseEntry entry{};
    std::unique_ptr<BlockWriter> file{};  // until a point uses it
    bool is_complete = false;
  };
  struct Chain {
    std::uint64_t id = 0;
    Position log_end{};
    PointInfo first_log{};
    std::vector<Base> bases{};  // oldest first; only the last can be incomplete
  };

  Result<void> lock_folder();
  Result<void> lock_file();
  Result<void> load_newest();
  std::unique_ptr<BlockWriter> new_file();
  Result<void> publish(BlockWriter& file, const std::string& name);
  Result<void> store_topology(const TopologyPtr& topology, Manifest& manifest);
  Result<ShardEntry> store_base(const ShardCut& cut, PointInfo point);
  void date_new_logs(PointInfo point);
  void expire(Manifest& manifest, const std::vector<ShardCut>& clocks, std::uint64_t now_ms);
  Result<void> store_point(Manifest manifest);

  std::filesystem::path folder_;
  std::uint64_t keep_ms_;
  Descriptor folder_lock_;
  Descriptor file_lock_;
  std::vector<PointInfo> points_;  // all point files, ordered by number
  Manifest last_;                  // the newest that can be read
  TopologyPtr topology_;
  AdminTokens admin_tokens_;
  bool has_new_admin_token_ = false;
  bool builds_on_last_ = false;  // its files are known to be intact
  NeededFiles needed_{folder_};
  std::map<ShardId, Chain> chains_;
  std::unique_ptr<BlockWriter> log_;  // becomes the next point file
  IdleCompressor unwritten_log_;      // blocks for log_
  std::uint64_t files_begun_ = 0;
  std::uint64_t stored_bytes_ = 0;
  std::uint64_t next_expiry_ms_ = 0;
  std::int64_t clock_lead_ms_ = 0;
  PointInfo pruned_up_to_;
};

}  // namespace dkv::backup
