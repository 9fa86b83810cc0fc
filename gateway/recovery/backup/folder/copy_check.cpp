#include "gateway/recovery/backup/folder/copy_check.hpp"

#include <algorithm>
#include <charconv>
#include <map>
#include <optional>
#include <string_view>
#include <utility>

#include "gateway/recovery/backup/folder/block_file.hpp"
#include "gateway/recovery/backup/folder/layout.hpp"
#include "gateway/recovery/backup/folder/manifest.hpp"

namespace dkv::backup {

namespace {

/// The point that a point file, base or topology is named after. Nothing for any other path.
std::optional<PointInfo> point_in_path(const std::string& path) {
  constexpr std::string_view kShardWord = "-shard";
  const auto point = point_in_name(std::string_view(path).substr(path.rfind('/') + 1));
  if (!point) return std::nullopt;
  ShardId shard;
  if (const std::size_t word = path.rfind(kShardWord); word != std::string::npos)
    std::from_chars(path.data() + word + kShardWord.size(), path.data() + path.size(), shard.value);
  const bool is_ours =
      path == point_file(*point) || path == base_file(*point, shard) || path == topology_file(*point);
  return is_ours ? point : std::nullopt;
}

/// The bases and topologies, and then the points. Those of a later point may be leftovers.
Result<std::vector<std::string>> files_of_points(const std::filesystem::path& folder,
                                                 const std::vector<PointInfo>& points) {
  std::vector<std::string> files;
  for (const char* kind : {kBasesFolder, kTopologiesFolder}) {
    const auto names = names_in(folder / kind);
    if (!names) return names.error();
    for (const std::string& name : *names) {
      std::string path = std::filesystem::path(kind) / name;
      const auto first_use = point_in_path(path);
      if (first_use && first_use->number <= points.back().number) files.push_back(std::move(path));
    }
  }
  for (const PointInfo& point : points) files.push_back(point_file(point));
  return files;
}

class CopyChecker {
 public:
  CopyChecker(std::filesystem::path folder, const std::set<std::string>& copied,
              const std::function<void(std::uint64_t done)>& progress)
      : folder_(std::move(folder)), copied_(copied), progress_(progress) {}

  CopyCheck run(const std::vector<PointInfo>& points, const std::vector<std::string>& files) {
    for (const std::string& name : files) {
      if (!copied_.contains(name) && check_file(name)) result_.intact.push_back(name);
    }
    present_.insert(files.begin(), files.end());
    if (const auto newest = manifest_of(points.back())) {
      find_expired(newest->oldest);
      result_.is_newest_intact = check_newest(*newest, points);
    }
    if (!problems_.empty()) result_.expired.clear();
    for (auto& [name, problem] : problems_) result_.problems.push_back(std::move(problem));
    return std::move(result_);
  }

 private:
  bool check_file(const std::string& name) {
    const auto file = BlockReader::open(folder_, name);
    const auto verified =
        file ? file->verify([this](std::uint64_t bytes) { progress_(bytes_ += bytes); }) : file.error();
    if (!verified) problems_.try_emplace(name, verified.error().message);
    return verified.has_value();
  }

  std::optional<Manifest> manifest_of(PointInfo point) {
    auto manifest = read_manifest(folder_, point);
    if (manifest) return std::move(*manifest);
    problems_.try_emplace(point_file(point), manifest.error().message);
    return std::nullopt;
  }

  void note_missing(const std::string& name) {
    problems_.try_emplace(name, (folder_ / name).string() + " is missing");
  }

  /// Tells the expired files from those that the folder has lost, by the rule of delete_expired().
  void find_expired(PointInfo oldest) {
    const auto kept = oldest.number == 0 ? std::optional(Manifest{}) : manifest_of(oldest);
    if (!kept) return;
    const std::vector<std::string> used = kept->shared_files();
    for (const std::string& name : copied_) {
      const auto point = present_.contains(name) ? std::nullopt : point_in_path(name);
      if (!point) continue;
      const bool has_expired = name.starts_with(kPointsFolder)
                                   ? point->number < kept->first_needed().number
                                   : point->number <= oldest.number && std::ranges::count(used, name) == 0;
      if (has_expired) {
        result_.expired.push_back(name);
      } else {
        note_missing(name);
      }
    }
  }

  bool check_newest(const Manifest& newest, const std::vector<PointInfo>& points) {
    const auto is_base = [](const std::string& name) { return name.starts_with(kBasesFolder); };
    const bool reads_all = problems_.empty() && std::ranges::any_of(result_.expired, is_base);
    const std::vector<std::string> needed = files_needed_by(newest, points);
    for (const std::string& name : needed) {
      if (!present_.contains(name)) {
        note_missing(name);
      } else if (reads_all && copied_.contains(name)) {
        check_file(name);
      }
    }
    return std::ranges::none_of(needed, [&](const std::string& name) { return problems_.contains(name); });
  }

  /// Of each gap in the points, it has the last file, which the next manifest names.
  std::vector<std::string> files_needed_by(const Manifest& newest, const std::vector<PointInfo>& points) {
    std::vector<std::string> names = newest.shared_files();
    const std::uint64_t first = newest.first_needed().number;
    std::uint64_t expected = first;
    for (const PointInfo& point : points) {
      if (point.number < first) continue;
      names.push_back(point_file(point));
      if (std::exchange(expected, point.number + 1) == point.number) continue;
      if (const auto after_gap = manifest_of(point)) names.push_back(point_file(after_gap->previous));
    }
    return names;
  }

  std::filesystem::path folder_;
  const std::set<std::string>& copied_;
  const std::function<void(std::uint64_t done)>& progress_;
  std::set<std::string_view> present_;
  std::map<std::string, std::string> problems_;  // by the file's name
  std::uint64_t bytes_ = 0;
  CopyCheck result_;
};

}  // namespace

Result<CopyCheck> check_for_copy(const std::filesystem::path& folder, const std::set<std::string>& copied,
                                 const std::function<void(std::uint64_t done)>& progress) {
  const auto pin = pin_folder(folder);
  if (!pin) return pin.error();
  const auto points = all_point_files(folder);
  if (!points) return points.error();
  if (points->empty()) return Error{Errc::not_found, folder.string() + " has no restore point"};
  if (const auto single = check_not_merged(folder, *points); !single) return single.error();
  const auto files = files_of_points(folder, *points);
  if (!files) return files.error();
  return CopyChecker(folder, copied, progress).run(*points, *files);
}

}  // namespace dkv::backup
