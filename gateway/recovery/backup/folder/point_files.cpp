#include "gateway/recovery/backup/folder/point_files.hpp"

#include <algorithm>
#include <string>
#include <vector>

#include "gateway/recovery/backup/folder/layout.hpp"

namespace dkv::backup {

namespace {

/// These two keep the four readers of a restore far below the usual limit of 1,024 open files.
constexpr std::size_t kPointFilesPerBatch = 32;
constexpr std::size_t kPointBatchesAhead = 3;

}  // namespace

Result<BlockReader> PointFiles::next() {
  if (ready_.empty()) {
    while (opening_.size() < kPointBatchesAhead && !unopened_.empty()) {
      const auto points = unopened_.first(std::min(unopened_.size(), kPointFilesPerBatch));
      unopened_ = unopened_.subspan(points.size());
      opening_.push_back(std::async([this, points] { return open(points); }));
    }
    DKV_ASSERT(!opening_.empty());
    ready_ = opening_.front().get();
    opening_.pop_front();
  }
  Result<BlockReader> file = std::move(ready_.front());
  ready_.pop_front();
  return file;
}

PointFiles::Batch PointFiles::open(std::span<const PointInfo> points) const {
  std::vector<std::string> names(points.size());
  std::ranges::transform(points, names.begin(), point_file);
  return BlockReader::open_all(folder_, names);
}

}  // namespace dkv::backup
