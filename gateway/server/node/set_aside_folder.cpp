#include "gateway/server/node/set_aside_folder.hpp"

#include <algorithm>
#include <filesystem>
#include <iterator>
#include <set>

#include "actors/log/set_aside_file.hpp"
#include "actors/runtime/posix_disk.hpp"
#include "gateway/common/diagnosis/finding_codes.hpp"
#include "gateway/common/folder/copy_markers.hpp"
#include "gateway/server/node/repair/repairs.hpp"
#include "gateway/text/escaping.hpp"
#include "messages/explanation.hpp"

namespace dkv {

namespace {

constexpr const char* kKeptFolder = "old files are kept in ";
constexpr const char* kPrecaution =
    "This is only a precaution, unless it follows a forced command, a repair, a salvage or a rollback";

/// A copy without known damage, which was removed or replaced.
bool is_precaution(const std::filesystem::path& folder) {
  const std::string name = folder.filename().string();
  return name.starts_with(DataFolder::kKeptPrefix) || name.starts_with("replaced-");
}

std::set<std::filesystem::path> set_aside_files_in(const std::filesystem::path& folder) {
  std::set<std::filesystem::path> files;
  std::error_code code;
  for (std::filesystem::directory_iterator entry(folder, code), end; !code && entry != end;
       entry.increment(code)) {
    if (entry->path().extension() == kSetAsideSuffix) files.insert(entry->path());
  }
  return files;
}

/// Those that Repairs will not delete. It deletes a marked one once its shard's new copy is in sync.
std::set<std::filesystem::path> kept_folders_in(const std::filesystem::path& data,
                                                const std::vector<std::string>& shards) {
  std::set<std::filesystem::path> folders;
  std::error_code code;
  for (std::filesystem::directory_iterator entry(data, code), end; !code && entry != end;
       entry.increment(code)) {
    const std::string name = entry->path().filename().string();
    for (const char* kind : {"damaged-", "replaced-", "salvaged-", "split-", DataFolder::kKeptPrefix}) {
      if (name.starts_with(kind)) folders.insert(entry->path());
    }
  }
  if (folders.empty()) return folders;
  for (const std::string& shard : shards) {
    for (const auto& folder : marked_folders_of(data.string(), shard)) folders.erase(folder);
  }
  return folders;
}

/// `reader` is the command that reads `path`, which is its last argument.
NodeCondition old_data_problem(FindingCode code, Explanation problem, const std::filesystem::path& path,
                               const char* cleanup, const std::string& reader) {
  problem.advice = {{cleanup},
                    {.text = "To read it, run on that node:",
                     .local_command = reader + " " + quoted_for_shell(path.string())}};
  return explained_condition(std::string(name_of(code)), std::move(problem), path.string());
}

NodeCondition set_aside_file_problem(const std::filesystem::path& file) {
  const bool is_kept = file.string().ends_with(kPrecautionSuffix);
  const Explanation kept{kKeptFolder + file.string(), {kPrecaution}};
  const Explanation lost{
      "a shard continued without writes that may have been acknowledged, and they were set aside"};
  return old_data_problem(is_kept ? FindingCode::old_files_kept : FindingCode::writes_set_aside,
                          is_kept ? kept : lost, file, "Delete the file once you have what you need",
                          "distrikv export-set-aside");
}

NodeCondition kept_folder_problem(const std::filesystem::path& folder) {
  std::error_code code;
  const bool has_diverged = std::filesystem::exists(folder / kDivergedFile, code);
  Explanation kept{kKeptFolder + folder.string(), {"They may hold records that the cluster lacks"}};
  if (is_precaution(folder)) kept.details.emplace_back(kPrecaution);
  const Explanation diverged{
      "a removed copy has another history than the cluster, as after a rollback of machines",
      {"Keys may be missing that only this copy has"}};
  return old_data_problem(has_diverged ? FindingCode::writes_set_aside : FindingCode::old_files_kept,
                          has_diverged ? diverged : kept, folder,
                          "Delete the folder when you no longer need it", "distrikv export --data");
}

}  // namespace

void SetAsideFolder::collect() {
  const auto shards = data_.shard_names();
  if (!shards) return;
  std::error_code code;
  const std::filesystem::path data = std::filesystem::absolute(data_.path(), code);
  const std::filesystem::path folder = data / "set-aside";
  std::set<std::filesystem::path> files = set_aside_files_in(folder);
  for (const std::string& shard : *shards) {
    for (const std::filesystem::path& file : set_aside_files_in(data_.shard_paths(shard).log)) {
      const std::filesystem::path target = folder / (shard + "-" + file.filename().string());
      std::filesystem::create_directory(folder, code);
      const bool has_folder = !code && sync_folder(data_.path());
      if (has_folder) std::filesystem::rename(file, target, code);
      (void)sync_folder(folder);
      files.insert(has_folder && !code ? target : file);
    }
  }
  std::vector<NodeCondition> found;
  std::ranges::transform(files, std::back_inserter(found), set_aside_file_problem);
  std::ranges::transform(kept_folders_in(data, *shards), std::back_inserter(found), kept_folder_problem);
  const std::lock_guard lock(mutex_);
  problems_ = std::move(found);
}

std::vector<NodeCondition> SetAsideFolder::problems() const {
  const std::lock_guard lock(mutex_);
  return problems_;
}

}  // namespace dkv
