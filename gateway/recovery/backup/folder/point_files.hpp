// Opens a run of point files in order. A day has 86,400 small ones, and the writer drops them from the page
// cache, so waiting for the disk once per file would take most of a reader's time.
#pragma once

#include <deque>
#include <filesystem>
#include <future>
#include <span>
#include <utility>

#include "gateway/recovery/backup/folder/block_file.hpp"
#include "gateway/recovery/backup/folder/folder_reader.hpp"

namespace dkv::backup {

/// Other threads open the next few dozen files meanwhile.
class PointFiles {
 public:
  /// `points` must outlive this object.
  PointFiles(std::filesystem::path folder, std::span<const PointInfo> points)
      : folder_(std::move(folder)), unopened_(points) {}

  /// Call it at most once for each point. Errors: those of BlockReader::open().
  Result<BlockReader> next();

 private:
  using Batch = std::deque<Result<BlockReader>>;

  Batch open(std::span<const PointInfo> points) const;

  const std::filesystem::path folder_;
  std::span<const PointInfo> unopened_;
  Batch ready_;
  std::deque<std::future<Batch>> opening_;
};

}  // namespace dkv::backup
