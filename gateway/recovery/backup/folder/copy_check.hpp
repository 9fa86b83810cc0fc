// Checks what a copy of a backup folder lacks, without reading again what the copy has.
#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "messages/result.hpp"

namespace dkv::backup {

/// Files are named by their paths within the folder.
struct CopyCheck {
  /// The files that the copy lacks, without the damaged ones. Each point follows the files that it needs.
  std::vector<std::string> intact;
  /// The copy's files that the folder has deleted, and that no point needs. Empty if there is a problem.
  std::vector<std::string> expired;
  std::vector<std::string> problems;  // each names a missing, truncated or damaged file
  bool is_newest_intact = false;      // no problem concerns a file of the newest point
};

/// Reads each file that is not in `copied`, and reports the bytes read so far. The other files only have to
/// exist. But once a base has expired, it reads all files of the newest point, because the copy is about to
/// lose an older chain. Errors: those of list_points() and check_not_merged().
Result<CopyCheck> check_for_copy(const std::filesystem::path& folder, const std::set<std::string>& copied,
                                 const std::function<void(std::uint64_t done)>& progress);

}  // namespace dkv::backup
