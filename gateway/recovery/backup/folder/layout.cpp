#include "gateway/recovery/backup/folder/layout.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <cstdio>
#include <ctime>
#include <fcntl.h>
#include <sys/file.h>
#include <system_error>
#include <tuple>

#include "actors/runtime/posix_disk.hpp"
#include "messages/limits.hpp"

namespace dkv::backup {

namespace {

std::string file_stem_of(PointInfo point) {
  std::array<char, 48> text{};
  std::snprintf(text.data(), text.size(), "%010llu-%llu", static_cast<unsigned long long>(point.number),
                static_cast<unsigned long long>(point.time_ms));
  return text.data();
}

/// "2026-12-25T21".
std::string hour_folder_of(std::uint64_t unix_ms) {
  const std::string time = utc_text(unix_ms);
  return time.substr(0, time.find(':'));
}

Error missing_format_error(const std::filesystem::path& folder) {
  std::error_code ignored;
  if (!std::filesystem::exists(folder, ignored))
    return {Errc::not_found, "the folder " + folder.string() + " does not exist"};
  if (!std::filesystem::is_directory(folder, ignored))
    return {Errc::not_found, folder.string() + " is not a folder"};
  if (const auto points = all_point_files(folder); points && !points->empty())
    return {Errc::corrupt, (folder / kFormatFile).string() + " is missing"};
  return {Errc::not_found, folder.string() + " is not a backup folder: it has no file " + kFormatFile};
}

Result<Descriptor> open_format_file(const std::filesystem::path& folder) {
  const std::string path = folder / kFormatFile;
  Descriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (file.get() < 0)
    return errno == ENOENT || errno == ENOTDIR ? missing_format_error(folder)
                                               : system_error(errno, "cannot open", path);
  std::array<char, 64> buffer{};
  const ssize_t size = ::read(file.get(), buffer.data(), buffer.size());
  if (size < 0) return system_error(errno, "cannot read", path);
  const std::string_view line(buffer.data(), static_cast<std::size_t>(size));
  if (line == kFormatLine || line == kUnorderedFormatLine) return file;
  const std::string_view words = kFormatLine.substr(0, kFormatLine.rfind(' ') + 1);
  unsigned version = 0;
  if (line.starts_with(words))
    std::from_chars(line.data() + words.size(), line.data() + line.size(), version);
  if (version <= 2) return Error{Errc::corrupt, path + " is damaged"};
  return Error{Errc::wrong_version,
               path + " names backup format " + std::to_string(version) +
                   ", but this release reads only formats 1 and 2; use a newer distrikv"};
}

}  // namespace

std::string utc_text(std::uint64_t unix_ms) {
  const auto seconds = static_cast<std::time_t>(unix_ms / 1000);
  std::tm parts{};
  gmtime_r(&seconds, &parts);
  std::array<char, 48> text{};
  std::strftime(text.data(), text.size(), "%Y-%m-%dT%H:%M:%S.", &parts);
  return text.data() + std::to_string(1000 + unix_ms % 1000).substr(1) + 'Z';
}

std::string point_file(PointInfo point) {
  return std::string(kPointsFolder) + '/' + hour_folder_of(point.time_ms) + '/' + file_stem_of(point) +
         ".point";
}

std::string base_file(PointInfo first_use, ShardId shard) {
  return std::string(kBasesFolder) + '/' + file_stem_of(first_use) + "-shard" + std::to_string(shard.value) +
         ".base";
}

std::string topology_file(PointInfo first_use) {
  return std::string(kTopologiesFolder) + '/' + file_stem_of(first_use) + ".topology";
}

std::optional<PointInfo> point_in_name(std::string_view name) {
  PointInfo point;
  const char* const end = name.data() + name.size();
  const auto [dash, failure] = std::from_chars(name.data(), end, point.number);
  if (failure != std::errc{} || dash == end || *dash != '-' || point.number == 0) return std::nullopt;
  if (std::from_chars(dash + 1, end, point.time_ms).ec != std::errc{} || point.time_ms > kMaxTimeMs)
    return std::nullopt;
  return point;
}

Result<std::vector<std::string>> names_in(const std::filesystem::path& folder) {
  std::vector<std::string> names;
  std::error_code failure;
  for (std::filesystem::directory_iterator entry(folder, failure), end; !failure && entry != end;
       entry.increment(failure))
    names.push_back(entry->path().filename());
  if (failure && failure.value() != ENOENT && failure.value() != ENOTDIR)
    return system_error(failure.value(), "cannot list folder", folder);
  std::sort(names.begin(), names.end());
  return names;
}

Result<std::vector<PointInfo>> all_point_files(const std::filesystem::path& folder) {
  const auto hours = names_in(folder / kPointsFolder);
  if (!hours) return hours.error();
  std::vector<PointInfo> points;
  for (const std::string& hour : *hours) {
    const auto names = names_in(folder / kPointsFolder / hour);
    if (!names) return names.error();
    const std::string parent = std::string(kPointsFolder) + '/' + hour + '/';
    for (const std::string& name : *names) {
      // Other names are not ours. rsync and rclone use them while they copy a file.
      const auto point = point_in_name(name);
      if (point && point_file(*point) == parent + name) points.push_back(*point);
    }
  }
  std::sort(points.begin(), points.end(), [](const PointInfo& a, const PointInfo& b) {
    return std::tie(a.number, a.time_ms) < std::tie(b.number, b.time_ms);
  });
  return points;
}

Result<void> check_not_merged(const std::filesystem::path& folder, const std::vector<PointInfo>& points) {
  const auto twin =
      std::adjacent_find(points.begin(), points.end(),
                         [](const PointInfo& a, const PointInfo& b) { return a.number == b.number; });
  if (twin == points.end()) return {};
  return Error{Errc::corrupt,
               (folder / point_file(twin[0])).string() + " and " + (folder / point_file(twin[1])).string() +
                   " have the same number, so two backups were merged. Back up into a new "
                   "folder. To restore from this one, give --at a time from distrikv backup list --all"};
}

Result<void> check_format(const std::filesystem::path& folder) {
  if (const auto file = open_format_file(folder); !file) return file.error();
  return {};
}

// In place, because readers hold their locks on this file. Only one byte changes.
Result<void> allow_unordered_times(const std::filesystem::path& folder) {
  const std::string path = folder / kFormatFile;
  const Descriptor file(::open(path.c_str(), O_WRONLY | O_CLOEXEC));
  const std::string_view line = kUnorderedFormatLine;
  if (file.get() < 0 || ::write(file.get(), line.data(), line.size()) != std::ssize(line) ||
      ::fdatasync(file.get()) != 0)
    return system_error(errno, "cannot write to", path);
  return {};
}

Result<Descriptor> pin_folder(const std::filesystem::path& folder) {
  auto file = open_format_file(folder);
  // A file system without locks can still be read.
  if (file) (void)::flock(file->get(), LOCK_SH);
  return file;
}

std::uint64_t bytes_below(const std::filesystem::path& folder) {
  std::uint64_t bytes = 0;
  std::error_code failure;
  for (std::filesystem::recursive_directory_iterator entry(folder, failure), end; !failure && entry != end;
       entry.increment(failure)) {
    std::error_code no_file;
    const std::uint64_t size = entry->file_size(no_file);
    if (!no_file) bytes += size;
  }
  return bytes;
}

}  // namespace dkv::backup
