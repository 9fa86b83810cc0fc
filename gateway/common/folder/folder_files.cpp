#include "gateway/common/folder/folder_files.hpp"

#include <filesystem>

#include "actors/keeper/keeper_file.hpp"
#include "actors/runtime/posix_disk.hpp"
#include "gateway/common/folder/clock_files.hpp"
#include "gateway/common/folder/known_identity.hpp"
#include "gateway/common/folder/protected_file.hpp"
#include "gateway/common/folder/saved_state.hpp"

namespace dkv {

namespace {

struct FolderFile {
  std::string name;
  const FileFormat* format = nullptr;
  const char* if_lost = "";
  bool is_needed = true;
};

Result<std::vector<FolderFile>> protected_files(const DataFolder& data) {
  std::vector<FolderFile> files{
      {DataFolder::kIdentityFile, &kIdentityFormat, "restore it from a copy of the folder"},
      {DataFolder::kTopologyFile, &kTopologyFormat, "remove it, and start this node with --join"},
      {DataFolder::kFoundersFile, &kFoundersFormat, "the node gets it from its cluster again", false}};
  const auto shards = data.shard_names();
  if (!shards) return shards.error();
  for (const std::string& shard : *shards) {
    const std::string folder = data.shard_paths(shard).log.substr(data.path().size() + 1) + "/";
    files.push_back({folder + DataFolder::kIncarnationFile, &kIncarnationFormat,
                     "the node rebuilds the shard from a sound replica, if there is one"});
    files.push_back({folder + DataFolder::kClockFile, &kClockFormat,
                     "the next start takes the time from another replica, or from the system clock", false});
  }
  return files;
}

void check_keeper_files(const DataFolder& data, std::vector<FileDamage>& found) {
  PosixDisk disk(data.path() + "/" + DataFolder::kKeeperFolder, PosixDisk::Access::read_only);
  const std::vector<std::string> damaged = KeeperFile::damaged_files(disk);
  const bool is_repairable = damaged.size() == 1;
  for (const std::string& name : damaged) {
    found.push_back({std::string(DataFolder::kKeeperFolder) + "/" + name, is_repairable,
                     is_repairable
                         ? "the next start repairs it from the keeper's other file"
                         : "remove both of the keeper's files; the node then rejoins as a new keeper"});
  }
}

}  // namespace

Result<std::vector<FileDamage>> check_small_files(const DataFolder& data) {
  using State = ProtectedFile::State;
  const auto files = protected_files(data);
  if (!files) return files.error();
  std::vector<FileDamage> found;
  for (const FolderFile& file : *files) {
    const auto read = read_protected(data.path() + "/" + file.name, *file.format);
    if (!read) return read.error();
    if (read->state == State::damaged)
      found.push_back({file.name, true, "the next start repairs it from its copy"});
    if (read->state == State::copy_damaged)
      found.push_back({copy_name(file.name), true, "the next start writes it again"});
    if (read->state == State::lost) found.push_back({file.name, !file.is_needed, file.if_lost});
  }
  check_keeper_files(data, found);
  return found;
}

void repair_small_files(const DataFolder& data, const std::function<void(const std::string&)>& warn) {
  using State = ProtectedFile::State;
  const auto files = protected_files(data);
  if (!files) return warn(files.error().message);
  for (const FolderFile& file : *files) {
    const std::string path = data.path() + "/" + file.name;
    const auto read = read_protected(path, *file.format);
    if (!read) continue;  // whoever needs the file reports this
    if (std::error_code ignored; !read->text) {
      std::filesystem::remove(copy_name(path), ignored);
      continue;
    }
    if (read->state == State::lost) warn(path + " is damaged, and has no intact copy: " + file.if_lost);
    if (read->state == State::sound || read->state == State::lost) continue;
    const auto written = write_protected(path, *read->text);
    const std::string outcome = written ? "repaired" : "not repaired yet: " + written.error().message;
    std::string damage;
    if (read->state == State::damaged) damage = path + " was damaged; its copy is used. The file is ";
    if (read->state == State::copy_damaged) damage = copy_name(path) + " was damaged. The file is ";
    if (!damage.empty()) warn(damage + outcome);
  }
}

}  // namespace dkv
