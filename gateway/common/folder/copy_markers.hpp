// The files that mark a copy as damaged or salvaged, and the folders of copies that were set aside.
#pragma once

#include <filesystem>
#include <initializer_list>
#include <string>
#include <vector>

namespace dkv {

/// In a shard's folder: the copy is damaged. In a folder that was set aside: it may be deleted.
inline constexpr const char* kDamagedFile = "damaged";
/// The marker's name in a folder that only an operator may delete.
inline constexpr const char* kKeptMarkerFile = "damaged.kept";
/// In a shard's folder: it was salvaged, the shard has other copies, and it has not led since.
inline constexpr const char* kSalvagedFile = "salvaged";
/// In the folder of a removed copy: it has another history than the cluster, so `status` reports a problem.
inline constexpr const char* kDivergedFile = "diverged";

/// The folders KIND + SHARD + "-N" in the data folder `data`, such as damaged-delhi-1. Those of one kind
/// ascend by N.
std::vector<std::filesystem::path> set_aside_folders(const std::string& data, const std::string& shard,
                                                     std::initializer_list<const char*> kinds);
/// The shard's set-aside folders that Repairs deletes once the new copy is in sync.
std::vector<std::filesystem::path> marked_folders_of(const std::string& data, const std::string& shard);

}  // namespace dkv
