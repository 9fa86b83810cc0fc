#include "gateway/cli/backup/point_choice.hpp"

#include <algorithm>
#include <filesystem>
#include <vector>

#include "gateway/cli/restore/restore_job.hpp"
#include "gateway/cli/wall_clock.hpp"
#include "gateway/recovery/backup/folder/layout.hpp"
#include "gateway/recovery/backup/folder/point_times.hpp"

namespace dkv::cli {

namespace {

/// Advice for a path that is no backup folder, or nothing.
std::string advice_on_source(const std::filesystem::path& path) {
  if (path.string().find("://") != std::string::npos) return ". Copy or mount the backup on this machine";
  if (path.string().starts_with('~')) return ". The shell has not expanded ~; write $HOME instead";
  std::vector<std::filesystem::path> nearby;
  for (auto parent = path.parent_path(); parent.has_relative_path(); parent = parent.parent_path())
    nearby.push_back(parent);
  if (const auto names = backup::names_in(path)) {
    for (const std::string& name : *names) nearby.push_back(path / name);
  }
  for (const std::filesystem::path& other : nearby) {
    if (backup::check_format(other)) return ". Did you mean " + other.string() + '?';
  }
  return {};
}

}  // namespace

void PointChoice::declare_point(Usage& usage, const std::string& default_point) {
  const std::string at_help =
      "Use the last restore point at or before this time, which is local unless it has a zone (default: " +
      default_point + ')';
  Option::exclusive(
      {usage.parsed("--at", "TIME", at, parse_restore_time, at_help.c_str()),
       usage.option("--point", "NUMBER", point, "Use the restore point with this number; see backup list")
           .positive()});
}

Option PointChoice::declare_source(Usage& usage) {
  const Option from =
      usage.option("--from", "DIR", folder, "Read this backup folder instead of a cluster").not_empty();
  declare_point(usage);
  return from;
}

Result<void> PointChoice::check_source() const {
  if (!folder.empty() || is_newest()) return {};
  return Error{Errc::bad_request,
               "--at and --point need --from DIR, because only a backup has earlier values"};
}

Result<std::unique_ptr<backup::StoredPoint>> open_chosen_point(const PointChoice& choice) {
  if (choice.point != 0) return backup::open_numbered_point(choice.folder, choice.point);
  return backup::open_point(choice.folder, choice.at ? std::optional(choice.at->unix_ms) : std::nullopt,
                            unix_time_ms());
}

Result<backup::PointInfo> point_covering(const std::string& folder, std::span<const backup::PointInfo> points,
                                         RestoreTime until) {
  const auto last =
      std::ranges::find(points, backup::point_at(folder, points, until.unix_ms, unix_time_ms()));
  if (last == points.end()) {
    return Error{Errc::not_found,
                 "--until is before the oldest restore point, " + backup::utc_text(points.front().time_ms)};
  }
  return last + 1 != points.end() && last->time_ms != until.unix_ms ? last[1] : *last;
}

std::string describe_chosen_point(const PointChoice& choice, backup::PointInfo info) {
  constexpr std::uint64_t kUsualDistanceMs = 2000;  // of a continuous backup's points, with some slack
  std::string text = describe_point(info);
  if (choice.at && choice.at->unix_ms > info.time_ms + kUsualDistanceMs) {
    text += ", which is " + format_duration(std::chrono::milliseconds(choice.at->unix_ms - info.time_ms)) +
            " before the requested time";
  }
  return text;
}

Result<std::unique_ptr<backup::StoredPoint>> open_source_point(const PointChoice& choice) {
  auto point = open_chosen_point(choice);
  if (!point) return source_error(choice.folder, point.error());
  print_escaped("As of " + describe_chosen_point(choice, (*point)->info()), stderr);
  return point;
}

Error source_error(const std::string& folder, Error error) {
  if (error.code != Errc::not_found) return error;
  return {Errc::bad_request, error.message + (backup::check_format(folder) ? "" : advice_on_source(folder))};
}

}  // namespace dkv::cli
