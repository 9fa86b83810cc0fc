#include "gateway/recovery/backup/folder/cleanup.hpp"

#include <algorithm>
#include <cerrno>
#include <fcntl.h>
#include <functional>
#include <string>
#include <sys/file.h>
#include <vector>

#include "actors/runtime/posix_disk.hpp"
#include "gateway/recovery/backup/folder/layout.hpp"
#include "gateway/recovery/backup/folder/manifest.hpp"

namespace dkv::backup {

namespace {

Result<void> delete_backup_file(const std::filesystem::path& path) {
  if (::unlink(path.c_str()) != 0 && errno != ENOENT) return system_error(errno, "cannot delete", path);
  return {};
}

Result<void> delete_shared_files(
    const std::filesystem::path& folder,
    const std::function<bool(PointInfo first_use, const std::string& name)>& is_unused) {
  for (const std::string kind : {kBasesFolder, kTopologiesFolder}) {
    const auto names = names_in(folder / kind);
    if (!names) return names.error();
    for (const std::string& name : *names) {
      const auto first_use = point_in_name(name);
      const std::filesystem::path relative = std::filesystem::path(kind) / name;
      if (!first_use || !is_unused(*first_use, relative)) continue;
      if (auto deleted = delete_backup_file(folder / relative); !deleted) return deleted;
    }
  }
  return {};
}

Result<bool> delete_point_files_before(const std::filesystem::path& folder, std::vector<PointInfo>& points,
                                       PointInfo first_kept, std::size_t max_files) {
  Result<void> deleted;
  auto point = points.begin();
  for (; point != points.end() && point->number < first_kept.number && max_files > 0; ++point, --max_files) {
    const std::filesystem::path path = folder / point_file(*point);
    deleted = delete_backup_file(path);
    if (!deleted) break;
    ::rmdir(path.parent_path().c_str());  // fails while it holds other files
  }
  points.erase(points.begin(), point);
  if (!deleted) return deleted.error();
  return points.empty() || points.front().number >= first_kept.number;
}

}  // namespace

Result<void> delete_orphans(const std::filesystem::path& folder, PointInfo newest) {
  return delete_shared_files(folder, [&](PointInfo first_use, const std::string& /*name*/) {
    return first_use.number > newest.number;
  });
}

Result<bool> delete_expired(const std::filesystem::path& folder, std::vector<PointInfo>& points,
                            PointInfo oldest, std::size_t max_files) {
  // NFS grants an exclusive lock only on a file that is open for writing.
  const Descriptor format(::open((folder / kFormatFile).c_str(), O_RDWR | O_CLOEXEC));
  if (format.get() < 0) return system_error(errno, "cannot open", folder / kFormatFile);
  if (::flock(format.get(), LOCK_EX | LOCK_NB) != 0) return false;
  const auto manifest = read_manifest(folder, oldest);
  if (!manifest) return manifest.error();
  const std::vector<std::string> used = manifest->shared_files();
  const auto deleted = delete_shared_files(folder, [&](PointInfo first_use, const std::string& name) {
    return first_use.number <= oldest.number && std::find(used.begin(), used.end(), name) == used.end();
  });
  if (!deleted) return deleted.error();
  return delete_point_files_before(folder, points, manifest->first_needed(), max_files);
}

}  // namespace dkv::backup
