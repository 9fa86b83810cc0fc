// Checks all restore points of a backup folder, reading each file once.
#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <string>
#include <vector>

#include "gateway/recovery/backup/folder/folder_reader.hpp"

namespace dkv::backup {

struct FolderCheck {
  std::vector<std::string> problems;  // each names a missing, truncated or damaged file
  std::uint64_t points = 0;
  std::uint64_t restorable = 0;
  PointInfo newest_restorable;  // number 0: none
  std::uint64_t files = 0;
  std::uint64_t bytes = 0;
};

/// Reports progress in bytes. Errors: those of list_points() and check_not_merged().
Result<FolderCheck> check_folder(
    const std::filesystem::path& folder,
    const std::function<void(std::uint64_t done, std::uint64_t total)>& progress);

}  // namespace dkv::backup
