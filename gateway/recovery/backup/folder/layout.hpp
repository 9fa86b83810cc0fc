// The names of the files in a backup folder, and how to find them. README.md describes the format.
#pragma once

#include <cstdint>
#include <filesystem>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "actors/runtime/descriptor.hpp"
#include "gateway/recovery/backup/folder/folder_reader.hpp"

namespace dkv::backup {

inline constexpr const char* kFormatFile = "FORMAT";
inline constexpr std::string_view kFormatLine = "distri-kv backup format 1\n";
/// The same, but times need not rise. Releases that order the points by time must not use such a folder.
inline constexpr std::string_view kUnorderedFormatLine = "distri-kv backup format 2\n";
inline constexpr const char* kPointsFolder = "points";
inline constexpr const char* kBasesFolder = "bases";
/// Like the bases, it sorts before the points, so rsync ships it first.
inline constexpr const char* kTopologiesFolder = "cluster";

/// "2026-12-25T21:48:31.123Z".
std::string utc_text(std::uint64_t unix_ms);

/// Paths relative to the folder. A base and a topology are named after the first point that uses them.
std::string point_file(PointInfo point);
std::string base_file(PointInfo first_use, ShardId shard);
std::string topology_file(PointInfo first_use);

/// The point that a file name starts with.
std::optional<PointInfo> point_in_name(std::string_view name);

/// The sorted entries of a folder. A missing folder has none, because rclone does not copy empty ones.
Result<std::vector<std::string>> names_in(const std::filesystem::path& folder);
/// The size of all files in it and its subfolders. Files that cannot be examined are left out.
std::uint64_t bytes_below(const std::filesystem::path& folder);

/// All point files, ordered by number. Expired ones that still hold a needed log are included.
Result<std::vector<PointInfo>> all_point_files(const std::filesystem::path& folder);
/// Fails with corrupt if two of them have the same number, so that their order is unknown.
Result<void> check_not_merged(const std::filesystem::path& folder, const std::vector<PointInfo>& points);

/// Errors: not_found if `folder` is no backup; wrong_version; corrupt; io_error.
Result<void> check_format(const std::filesystem::path& folder);

/// Durably changes the format to kUnorderedFormatLine.
Result<void> allow_unordered_times(const std::filesystem::path& folder);

/// Checks the format. No file is deleted as long as the result is open.
Result<Descriptor> pin_folder(const std::filesystem::path& folder);

}  // namespace dkv::backup
