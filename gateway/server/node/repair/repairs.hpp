// The node's part in repairing its copies: it records damage in `shard-NAME/damaged`, sets a copy aside once
// its member has released it, and deletes the old files when the new copy is in sync. The member decides when
// that is safe; see actors/member/README.md.
//
// Each step is one durable rename or write, and all state is in the folder, so a crash only delays a repair.
#pragma once

#include <atomic>
#include <filesystem>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "actors/runtime/actor.hpp"
#include "actors/store/copy_health.hpp"
#include "gateway/common/folder/data_folder.hpp"
#include "gateway/server/node/repair/repair_history.hpp"
#include "topology/topology.hpp"

namespace dkv {

class Repairs {
 public:
  struct Actions {
    /// Ends the copy's actors, and calls forget(). The caller of tend() starts the copy again.
    std::function<void(ShardId)> suspend;
    std::function<void(LogLevel, std::string_view)> log;
    /// From any thread: tend() should be called now. May be empty.
    std::function<void()> wake{};
    /// By how much a new copy of that shard would exceed the present one.
    std::function<std::uint64_t(const std::string& shard)> expansion_bytes;
  };

  Repairs(const DataFolder& data, Actions actions);

  /// For a copy that is about to start. It is damaged if its folder has the marker.
  std::shared_ptr<CopyHealth> track(const ShardInfo& shard);
  void forget(ShardId id) { copies_.erase(id); }
  /// Every second or so. It waits for the disk.
  void tend(RepairHistory::Time now);
  /// Call when the actors have stopped, so that damage found since the last tend() is not forgotten.
  void write_markers();
  /// From any thread. Without the scrub interval.
  DiskHealth disk_health() const;

 private:
  struct Copy {
    std::string name;
    bool is_volatile = false;
    std::shared_ptr<CopyHealth> health;
    std::vector<std::filesystem::path> old_folders{};  // set aside, and with the marker
    bool has_marker = false;
    bool is_salvaged = false;  // it has that file
    bool is_approved = false;  // its member has been told that there is room
  };

  void mark(Copy& copy, const CopyHealth::State& state) const;
  void assess(Copy& copy, const CopyHealth::State& state) const;
  CopyHealth::Obstacle obstacle_to(const Copy& copy, bool is_damaged) const;
  std::uintmax_t bytes_promised_beside(const Copy& copy) const;
  void rebuild(ShardId id, const CopyHealth::State& state, RepairHistory::Time now);
  void keep_old_folders(Copy& copy) const;
  void delete_old_folders(Copy& copy, const std::string& reason) const;
  void log(LogLevel level, const std::string& shard, const std::string& text) const;

  const DataFolder& data_;
  Actions actions_;
  RepairHistory history_;
  std::map<ShardId, Copy> copies_;
  std::atomic<std::size_t> recent_repairs_ = 0;
};

}  // namespace dkv
