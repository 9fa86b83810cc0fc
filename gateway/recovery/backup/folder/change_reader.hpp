// Lists the writes between the restore points of a folder. ../reading.md has the rules.
#pragma once

#include <cstdint>
#include <deque>
#include <filesystem>
#include <functional>
#include <span>
#include <vector>

#include "gateway/recovery/backup/folder/manifest.hpp"
#include "gateway/recovery/backup/folder/point_files.hpp"
#include "gateway/recovery/backup/record_map.hpp"
#include "messages/frame.hpp"

namespace dkv::backup {

struct LoggedChange {
  enum class Kind : std::uint8_t { put, remove, expire };
  Kind kind = Kind::put;
  RestoredRecord record{};  // its TTL is what was left at the next point, and at least 1 ms
};

/// It takes no lock, so retention may delete its files. Errors: corrupt, io_error, wrong_version.
class ChangeReader {
 public:
  using Visit = std::function<Result<void>(const LoggedChange&)>;

  /// `points` are ordered by number, and not empty. They and `keys` must outlive the reader.
  ChangeReader(const std::filesystem::path& folder, std::span<const PointInfo> points, KeySelection keys)
      : folder_(folder), unread_(points), keys_(keys), files_(folder, points) {}

  /// Goes to the first point. Call this first.
  Result<void> start();
  /// Goes to the next point, which must exist, and calls `visit` with the writes on the way. Those of one key
  /// are in order. Returns the shards of that point whose selected keys may have had further writes.
  Result<std::vector<ShardId>> advance(const Visit& visit);
  /// From now on, advance() also visits the end of a gap: the writes since a new chain's base was begun.
  void include_new_chains() { includes_new_chains_ = true; }
  /// Of the current point.
  const Topology& topology() const { return *topology_; }

 private:
  struct OpenPoint {
    BlockReader file;
    Manifest manifest;
  };
  /// The part of a chain that is still to be read.
  struct Cursor {
    const ShardEntry* entry = nullptr;
    Position reached{};
    Epoch epoch{};  // no unread frame has a lower one
  };

  Result<void> open_next();
  bool has_unread_frames(const Manifest& earlier) const;
  bool has_selected_keys(ShardId shard) const;
  std::vector<ShardId> find_gaps(const Manifest& before, const Topology& earlier) const;
  Result<void> read_epoch(Cursor& cursor, const Visit& visit) const;
  Result<void> visit_frame(const FrameView& frame, std::uint64_t clock_ms, const Visit& visit) const;
  const Manifest& current() const { return recent_.back().manifest; }

  std::filesystem::path folder_;
  std::span<const PointInfo> unread_;
  KeySelection keys_;
  PointFiles files_;
  std::deque<OpenPoint> recent_;  // the current point, after those that hold frames beyond its marks
  TopologyPtr topology_;          // of the current point
  bool includes_new_chains_ = false;
};

}  // namespace dkv::backup
