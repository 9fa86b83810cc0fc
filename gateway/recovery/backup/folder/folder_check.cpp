#include "gateway/recovery/backup/folder/folder_check.hpp"

#include <algorithm>
#include <map>
#include <system_error>
#include <utility>

#include "gateway/recovery/backup/folder/block_file.hpp"
#include "gateway/recovery/backup/folder/layout.hpp"
#include "gateway/recovery/backup/folder/manifest.hpp"

namespace dkv::backup {

namespace {

/// Takes the point files in order.
class FolderChecker {
 public:
  FolderChecker(std::filesystem::path folder, PointInfo oldest,
                std::function<void(std::uint64_t done)> progress)
      : folder_(std::move(folder)), oldest_(oldest), progress_(std::move(progress)) {}

  void check_point_file(PointInfo point, std::uint64_t first_needed) {
    const bool is_listed = point.number >= oldest_.number;
    result_.points += is_listed ? 1 : 0;
    const PointInfo before = std::exchange(last_seen_, point);
    const auto manifest = check_file(point_file(point)) ? read_manifest(folder_, point) : Manifest{};
    if (!manifest) result_.problems.push_back(manifest.error().message);
    if (!manifest || manifest->self != point) {
      last_bad_ = point.number;
      return;
    }
    if (manifest->previous != before && manifest->previous.number >= first_needed) {
      last_bad_ = manifest->previous.number;
      result_.problems.push_back(describe_gap(manifest->previous, std::max(before.number + 1, first_needed)));
    }
    if (!is_listed || !check_shared_files(*manifest) || last_bad_ >= manifest->first_needed().number) return;
    ++result_.restorable;
    result_.newest_restorable = point;
  }

  const FolderCheck& result() const { return result_; }

 private:
  std::string describe_gap(PointInfo last_missing, std::uint64_t first_missing) const {
    std::string text = (folder_ / point_file(last_missing)).string() + " is missing";
    if (first_missing >= last_missing.number) return text;
    return text + ", and so are the point files from number " + std::to_string(first_missing) + " up to it";
  }

  bool check_shared_files(const Manifest& manifest) {
    bool are_intact = true;
    for (const std::string& name : manifest.shared_files()) {
      const auto [known, is_new] = shared_.try_emplace(name);
      if (is_new) known->second = check_file(name);
      are_intact = are_intact && known->second;
    }
    return are_intact;
  }

  bool check_file(const std::string& name) {
    ++result_.files;
    const auto file = BlockReader::open(folder_, name);
    const auto verified =
        file ? file->verify([this](std::uint64_t bytes) { progress_(result_.bytes += bytes); })
             : file.error();
    if (!verified) result_.problems.push_back(verified.error().message);
    return verified.has_value();
  }

  std::filesystem::path folder_;
  PointInfo oldest_;
  std::function<void(std::uint64_t done)> progress_;
  std::map<std::string, bool> shared_;  // whether each base and topology is intact
  PointInfo last_seen_;
  std::uint64_t last_bad_ = 0;  // the number of the last missing or damaged point file
  FolderCheck result_;
};

}  // namespace

Result<FolderCheck> check_folder(
    const std::filesystem::path& folder,
    const std::function<void(std::uint64_t done, std::uint64_t total)>& progress) {
  const auto pin = pin_folder(folder);
  if (!pin) return pin.error();
  const auto points = all_point_files(folder);
  if (!points) return points.error();
  if (const auto single = check_not_merged(folder, *points); !single) return single.error();
  const auto newest = last_intact_manifest(folder, *points);
  if (!newest) return newest.error();
  std::uint64_t first_needed = std::max<std::uint64_t>(newest->oldest.number, 1);
  for (const PointInfo& point : *points) {
    const auto manifest = point.number >= newest->oldest.number ? read_manifest(folder, point) : Error{};
    if (!manifest) continue;
    first_needed = std::min(first_needed, manifest->first_needed().number);
    break;
  }
  const std::uint64_t total = bytes_below(folder);
  FolderChecker checker(folder, newest->oldest, [&](std::uint64_t done) { progress(done, total); });
  for (const PointInfo& point : *points) {
    if (point.number >= first_needed) checker.check_point_file(point, first_needed);
  }
  return checker.result();
}

}  // namespace dkv::backup
