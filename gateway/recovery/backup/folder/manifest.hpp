// The manifest is the last block of a point file. It names the other files that the point needs.
#pragma once

#include <cstdint>
#include <filesystem>
#include <string>
#include <vector>

#include "gateway/recovery/backup/folder/block_file.hpp"
#include "gateway/recovery/backup/folder/folder_reader.hpp"

namespace dkv::backup {

/// The stream of every block that is not a log. A log's stream is its chain id.
inline constexpr std::uint64_t kPlainStream = 0;

/// A PointInfo with number 0 stands for no point.
struct BaseEntry {
  PointInfo first_use{};  // names its file
  std::uint64_t records = 0;
  std::uint64_t bytes = 0;      // before compression
  PointInfo first_log{};        // the first point file with events after the base's start
  std::uint64_t log_bytes = 0;  // from there on, before compression
};

struct ShardEntry {
  ShardCut cut{};
  std::uint64_t chain = 0;
  Position log_end{};
  BaseEntry base{};
};

struct Manifest {
  PointInfo self{};  // from the file name
  PointInfo previous{};
  PointInfo oldest{};    // earlier points have expired
  PointInfo topology{};  // names its file
  std::vector<ShardEntry> shards{};

  std::vector<ShardCut> cuts() const;
  /// Whether both have the same shards.
  bool matches(const Topology& stored) const;
  /// The point needs every point file from this one to its own.
  PointInfo first_needed() const;
  /// The names of its topology and its bases.
  std::vector<std::string> shared_files() const;
  /// Those files and its first point file exist, and are not truncated. Their contents are not read.
  bool seems_complete(const std::filesystem::path& folder) const;
};

std::string encode_manifest(const Manifest& manifest);

/// Errors: those of BlockReader.
Result<Manifest> read_manifest(const std::filesystem::path& folder, PointInfo point);
Result<Manifest> read_manifest(const BlockReader& file, PointInfo point);
Result<TopologyPtr> read_topology(const std::filesystem::path& folder, PointInfo first_use);

/// The newest manifest of `points` that is not damaged, or an empty one.
Result<Manifest> last_intact_manifest(const std::filesystem::path& folder,
                                      const std::vector<PointInfo>& points);

}  // namespace dkv::backup
