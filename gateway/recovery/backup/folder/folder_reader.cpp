#include "gateway/recovery/backup/folder/folder_reader.hpp"

#include <algorithm>
#include <mutex>
#include <string>
#include <utility>

#include "gateway/recovery/backup/folder/base_file.hpp"
#include "gateway/recovery/backup/folder/block_file.hpp"
#include "gateway/recovery/backup/folder/layout.hpp"
#include "gateway/recovery/backup/folder/manifest.hpp"
#include "gateway/recovery/backup/folder/point_files.hpp"
#include "gateway/recovery/backup/folder/point_times.hpp"

namespace dkv::backup {

namespace {

using LogProgress = std::function<void(std::uint64_t done, std::uint64_t total)>;

/// The point files that the manifest needs. Empty unless `listed` has exactly one of each number.
std::vector<PointInfo> listed_log_files(const Manifest& manifest, Points listed) {
  const auto first = std::ranges::find(listed, manifest.first_needed());
  const auto last = std::find(first, listed.end(), manifest.self);
  const auto is_break = [](const PointInfo& a, const PointInfo& b) { return a.number + 1 != b.number; };
  if (last == listed.end() || std::adjacent_find(first, last + 1, is_break) != last + 1) return {};
  return {first, last + 1};
}

class FolderPoint final : public StoredPoint {
 public:
  FolderPoint(std::filesystem::path folder, Descriptor pin, Manifest manifest, TopologyPtr topology,
              Points listed)
      : folder_(std::move(folder)),
        pin_(std::move(pin)),
        manifest_(std::move(manifest)),
        point_{std::move(topology), manifest_.cuts()},
        log_files_(listed_log_files(manifest_, listed)) {}

  PointInfo info() const override { return manifest_.self; }
  const RestorePoint& point() const override { return point_; }
  std::uint64_t base_records() const override;
  Result<void> verify(const std::function<void(std::uint64_t done, std::uint64_t total)>& progress) override;
  std::unique_ptr<ChainSource> chain(ShardId shard, LogProgress progress) override;

  const std::filesystem::path& folder() const { return folder_; }
  /// The point files that it needs, oldest first. The first call may look them up.
  const Result<std::vector<PointInfo>>& log_files();

 private:
  Result<std::vector<PointInfo>> find_log_files() const;

  std::filesystem::path folder_;
  Descriptor pin_;
  Manifest manifest_;
  RestorePoint point_;
  std::once_flag looked_up_;
  Result<std::vector<PointInfo>> log_files_;
};

class FolderChain final : public ChainSource {
 public:
  FolderChain(FolderPoint& point, const ShardEntry& entry, LogProgress progress)
      : point_(point), entry_(entry), progress_(std::move(progress)) {}

  Result<std::unique_ptr<BaseReader>> open_base(std::string_view from_key) override {
    return open_base_file(point_.folder(), base_file(entry_.base.first_use, entry_.cut.shard), from_key);
  }

  Result<void> read_log(const std::function<Result<void>(std::string_view frames)>& visit) override {
    if (entry_.base.first_log.number == 0) return {};
    const auto& files = point_.log_files();
    if (!files) return files.error();
    const Points needed = Points(*files).subspan(entry_.base.first_log.number - files->front().number);
    PointFiles opened(point_.folder(), needed);
    for (std::size_t done = 0; done < needed.size(); ++done) {
      if (progress_) progress_(done, needed.size());
      const auto file = opened.next();
      if (!file) return file.error();
      auto visited = file->for_each([&](const BlockReader::Block& block) -> Result<void> {
        if (block.stream != entry_.chain) return {};
        const auto frames = file->read(block);
        return frames ? visit(*frames) : frames.error();
      });
      if (!visited) return visited;
    }
    return {};
  }

 private:
  FolderPoint& point_;
  const ShardEntry& entry_;
  LogProgress progress_;
};

std::uint64_t FolderPoint::base_records() const {
  std::uint64_t records = 0;
  for (const ShardEntry& entry : manifest_.shards) {
    const std::string name = base_file(entry.base.first_use, entry.cut.shard);
    records += entry.base.records - reserved_records_in_base(folder_, name);
  }
  return records;
}

Result<void> FolderPoint::verify(
    const std::function<void(std::uint64_t done, std::uint64_t total)>& progress) {
  const auto linked = find_log_files();
  if (!linked) return linked.error();
  std::vector<std::string> names = manifest_.shared_files();
  for (const PointInfo& file : *linked) names.push_back(point_file(file));
  std::uint64_t total = 0;
  for (const std::string& name : names) {
    const auto file = BlockReader::open(folder_, name);
    if (!file) return file.error();
    total += file->size();
  }
  std::uint64_t done = 0;
  for (const std::string& name : names) {
    const auto file = BlockReader::open(folder_, name);
    if (!file) return file.error();
    auto verified = file->verify([&](std::uint64_t bytes) {
      if (progress) progress(done += bytes, total);
    });
    if (!verified) return verified;
  }
  return {};
}

std::unique_ptr<ChainSource> FolderPoint::chain(ShardId shard, LogProgress progress) {
  const auto entry = std::find_if(manifest_.shards.begin(), manifest_.shards.end(),
                                  [&](const ShardEntry& one) { return one.cut.shard == shard; });
  DKV_ASSERT(entry != manifest_.shards.end());
  return std::make_unique<FolderChain>(*this, *entry, std::move(progress));
}

const Result<std::vector<PointInfo>>& FolderPoint::log_files() {
  std::call_once(looked_up_, [this] {
    if (log_files_->empty()) log_files_ = find_log_files();
  });
  return log_files_;
}

// Follows the manifests backwards, so that a missing file has a name.
Result<std::vector<PointInfo>> FolderPoint::find_log_files() const {
  std::vector<PointInfo> files{manifest_.self};
  const std::uint64_t first = manifest_.first_needed().number;
  for (PointInfo file = manifest_.previous; file.number >= first;) {
    const auto earlier = read_manifest(folder_, file);
    if (!earlier) return earlier.error();
    files.push_back(std::exchange(file, earlier->previous));
  }
  std::reverse(files.begin(), files.end());
  return files;
}

Result<std::unique_ptr<StoredPoint>> load_point(const std::filesystem::path& folder, Descriptor pin,
                                                PointInfo info, Points listed = {}) {
  auto manifest = read_manifest(folder, info);
  if (!manifest) return manifest.error();
  auto topology = read_topology(folder, manifest->topology);
  if (!topology) return topology.error();
  if (!manifest->matches(**topology))
    return Error{Errc::corrupt, (folder / point_file(info)).string() + " does not match its topology"};
  return std::unique_ptr<StoredPoint>(std::make_unique<FolderPoint>(
      folder, std::move(pin), std::move(*manifest), std::move(*topology), listed));
}

/// `wanted` follows the words "no restore point".
Error no_such_point_error(const std::filesystem::path& folder, const std::string& wanted) {
  const auto points = list_points(folder);
  if (!points) return points.error();
  if (points->empty())
    return {Errc::not_found, folder.string() + " has no restore point: no backup into it has finished"};
  return {Errc::not_found, folder.string() + " has no restore point " + wanted + "; its points range from " +
                               utc_text(points->front().time_ms) + " to " + utc_text(points->back().time_ms) +
                               ", with the numbers " + std::to_string(points->front().number) + " to " +
                               std::to_string(points->back().number)};
}

/// Fails if a missing file may be a better match than `found`.
Result<void> check_no_point_is_skipped(const std::filesystem::path& folder, Points points, PointInfo found) {
  const auto next = std::find(points.begin(), points.end(), found) + 1;
  if (next == points.end() || next->number == found.number + 1) return {};
  const auto manifest = read_manifest(folder, *next);
  if (!manifest) return manifest.error();
  return Error{Errc::corrupt, (folder / point_file(manifest->previous)).string() +
                                  " is missing; the last point before the gap is " + utc_text(found.time_ms)};
}

/// `choose` picks one of all point files, or number 0.
template <class Choose>
Result<std::unique_ptr<StoredPoint>> open_point_by(const std::filesystem::path& folder,
                                                   const std::string& wanted, const Choose& choose) {
  auto pin = pin_folder(folder);
  if (!pin) return pin.error();
  const auto points = all_point_files(folder);
  if (!points) return points.error();
  const Result<PointInfo> info = choose(*points);
  if (!info) return info.error();
  if (info->number == 0) return no_such_point_error(folder, wanted);
  auto point = load_point(folder, std::move(*pin), *info, *points);
  const auto newest = last_intact_manifest(folder, *points);
  if (!newest) return newest.error();
  // A copy of the folder from which nothing is deleted still has the files of expired points.
  const bool is_gone = info->number < newest->oldest.number && !(point && (*point)->verify({}));
  if (is_gone) return no_such_point_error(folder, wanted);
  return point;
}

}  // namespace

Result<std::vector<PointInfo>> list_points(const std::filesystem::path& folder) {
  const auto pin = pin_folder(folder);
  if (!pin) return pin.error();
  auto points = all_point_files(folder);
  if (!points) return points;
  const auto newest = last_intact_manifest(folder, *points);
  if (!newest) return newest.error();
  std::erase_if(*points, [&](const PointInfo& point) { return point.number < newest->oldest.number; });
  return points;
}

Result<std::unique_ptr<StoredPoint>> open_point(const std::filesystem::path& folder,
                                                std::optional<std::uint64_t> time_ms, std::uint64_t now_ms) {
  const auto choose = [&](const std::vector<PointInfo>& points) -> Result<PointInfo> {
    if (points.empty()) return PointInfo{};
    const PointInfo found = time_ms ? point_at(folder, points, *time_ms, now_ms) : points.back();
    if (found.number == 0 || time_ms == found.time_ms) return found;
    auto checked = check_not_merged(folder, points);
    if (checked) checked = check_no_point_is_skipped(folder, points, found);
    return checked ? Result<PointInfo>(found) : checked.error();
  };
  return open_point_by(folder, "at or before " + utc_text(time_ms.value_or(now_ms)), choose);
}

Result<std::unique_ptr<StoredPoint>> open_numbered_point(const std::filesystem::path& folder,
                                                         std::uint64_t number) {
  const auto choose = [&](const std::vector<PointInfo>& points) -> Result<PointInfo> {
    if (const auto single = check_not_merged(folder, points); !single) return single.error();
    const auto found = std::find_if(points.begin(), points.end(),
                                    [&](const PointInfo& point) { return point.number == number; });
    return found == points.end() ? PointInfo{} : *found;
  };
  return open_point_by(folder, "number " + std::to_string(number), choose);
}

Result<std::unique_ptr<StoredPoint>> open_known_point(const std::filesystem::path& folder, PointInfo info) {
  auto pin = pin_folder(folder);
  if (!pin) return pin.error();
  return load_point(folder, std::move(*pin), info);
}

}  // namespace dkv::backup
