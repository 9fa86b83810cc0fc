// The node's part in the recovery from I/O errors, which actors/runtime/disk_faults.hpp describes. It only
// reads: a write during an outage can make a journaling file system read-only.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "actors/runtime/actor.hpp"
#include "actors/runtime/disk_faults.hpp"
#include "gateway/common/folder/data_folder.hpp"
#include "topology/topology.hpp"

namespace dkv {

class DiskRecovery {
 public:
  using Logger = std::function<void(LogLevel, std::string_view)>;

  DiskRecovery(const DataFolder& data, Logger log) : data_(data), log_(std::move(log)) {}

  /// Call before the copy's files are opened.
  void watch(const ShardInfo& shard);
  /// Turns `error` into corrupt if a part of the folder is unreadable. The copy is then rebuilt if that
  /// lasts, and reopened if it does not.
  Error on_open_failed(const ShardInfo& shard, const Error& error);
  /// Call when the copy's actors are about to start.
  std::shared_ptr<DiskFaults> on_opened(const ShardInfo& shard);
  /// Call when the copy's actors have ended.
  void on_ended(ShardId id, TimePoint now);
  /// Call about once a second. It may wait for the disk. Returns the copies to end and start again.
  std::vector<ShardId> tend(TimePoint now);
  bool may_recover(TimePoint now) const;
  /// A copy was closed, and could not be opened yet.
  bool is_reopening() const;

 private:
  struct Copy {
    std::string name;
    std::shared_ptr<DiskFaults> faults = std::make_shared<DiskFaults>();
    bool is_logged = false;
    bool is_reopening = false;
  };

  bool disk_works(const std::string& shard) const;

  const DataFolder& data_;
  Logger log_;
  std::map<ShardId, Copy> copies_;
};

}  // namespace dkv
