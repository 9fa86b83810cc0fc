#include "gateway/recovery/salvage/other_copies.hpp"

#include <algorithm>
#include <filesystem>
#include <utility>

#include "gateway/common/folder/copy_markers.hpp"
#include "topology/members.hpp"

namespace dkv {

namespace {

bool is_same_folder(const std::filesystem::path& one, const std::filesystem::path& other) {
  std::error_code code;
  return std::filesystem::equivalent(one, other, code);
}

/// The register's entry for this folder, or null.
const MemberFolder* registered_as(const std::string& folder, const ShardInfo& shard) {
  const auto file = read_protected(folder + "/" + DataFolder::kIncarnationFile, kIncarnationFormat);
  const auto found = std::ranges::find_if(shard.folders, [&](const MemberFolder& one) {
    return file && file->text == incarnation_text(one.incarnation);
  });
  return found == shard.folders.end() ? nullptr : &*found;
}

bool shares_a_founder(const std::string& data, const SavedState& own) {
  const auto other = read_saved_state(data);
  return other && std::ranges::find_first_of(own.founders, other->founders) != own.founders.end();
}

std::vector<std::filesystem::path> copies_of_shard_in(const std::string& path, const ShardInfo& shard) {
  std::vector<std::filesystem::path> folders{path};
  if (DataFolder::is_taken(path)) {
    folders = set_aside_folders(path, shard.name, {"damaged-", "replaced-", "salvaged-"});
    folders.insert(folders.begin(), path + "/shard-" + shard.name);
  }
  std::erase_if(folders, [&](const std::filesystem::path& folder) {
    if (registered_as(folder, shard) != nullptr) return false;
    const auto log = DamagedLog::read(folder);
    return !log || log->shard() != shard.id;
  });
  return folders;
}

}  // namespace

Result<OtherCopies> find_other_copies(const std::vector<std::string>& paths, const ShardInfo& shard,
                                      const DataFolder& own, const SavedState& saved) {
  OtherCopies found;
  for (const std::string& path : paths) {
    const std::string data = DataFolder::is_taken(path) ? path : path + "/..";
    const auto is_it = [&](const DataFolder& locked) { return is_same_folder(locked.path(), data); };
    if (DataFolder::is_taken(data) && !is_it(own) && std::ranges::none_of(found.locks, is_it)) {
      auto locked = DataFolder::inspect(data);
      if (!locked) return locked.error();
      found.locks.push_back(std::move(*locked));
    }
    auto folders = copies_of_shard_in(path, shard);
    std::erase_if(folders,
                  [&](const auto& one) { return is_same_folder(one, own.shard_paths(shard.name).log); });
    if (folders.empty())
      return Error{Errc::bad_request,
                   path + " has no other copy of shard " + shard.name + "; nothing was changed"};
    for (const std::filesystem::path& folder : folders) {
      const MemberFolder* known = registered_as(folder, shard);
      if (known == nullptr && !shares_a_founder(data, saved)) found.unproven = folder;
      std::error_code code;
      const bool is_in_sync = known != nullptr && known->node != saved.node &&
                              (known->node == shard.primary || contains(shard.in_sync, known->node)) &&
                              !std::filesystem::exists(folder / kSalvagedFile, code);
      found.copies.push_back({folder, is_in_sync});
    }
  }
  return found;
}

}  // namespace dkv
