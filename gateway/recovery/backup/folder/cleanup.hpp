// Deletes the files of a backup folder that no restore point needs. Only the folder's writer may call these.
#pragma once

#include <cstddef>
#include <filesystem>
#include <vector>

#include "gateway/recovery/backup/folder/folder_reader.hpp"

namespace dkv::backup {

/// Deletes the bases and topologies that an interrupted run stored for a point after `newest`.
Result<void> delete_orphans(const std::filesystem::path& folder, PointInfo newest);

/// Deletes what only the points before `oldest` need. A durable manifest must have declared them expired.
/// Returns false if it has to be called again: it has deleted `max_files`, or a reader has pinned the folder.
/// `points` are all point files, ordered by number. The deleted ones are removed from it.
Result<bool> delete_expired(const std::filesystem::path& folder, std::vector<PointInfo>& points,
                            PointInfo oldest, std::size_t max_files);

}  // namespace dkv::backup
