#include "gateway/cli/access/private_file.hpp"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fcntl.h>
#include <map>
#include <sys/stat.h>
#include <unistd.h>

#include "actors/runtime/inodes.hpp"
#include "actors/runtime/posix_disk.hpp"
#include "topology/access/credentials.hpp"

namespace dkv::cli {

namespace {

Result<void> sync_name(const Path& path) {
  if (const auto synced = sync_folder(folder_of(path)); !synced)
    return Error{Errc::bad_request, synced.error().message};
  return {};
}

/// A service that could read the old file must be able to read the new one.
Result<void> copy_access(const Path& from, const Path& to, bool is_secret) {
  struct stat old {};
  if (::stat(from.c_str(), &old) != 0) return {};
  // Only root can give a file away. A group that cannot be kept must not pass its rights to another one.
  const bool has_group = ::lchown(to.c_str(), old.st_uid, old.st_gid) == 0 ||
                         ::lchown(to.c_str(), static_cast<uid_t>(-1), old.st_gid) == 0;
  if (is_secret && (!has_group || (old.st_mode & S_IRWXO) != 0)) return {};
  if (::chmod(to.c_str(), old.st_mode & 0666) != 0) return file_error(to, std::strerror(errno));
  return {};
}

bool has_text(const FileContents& file) {
  const auto text = read_credentials_file(file.path);
  return text && *text == file.text;
}

}  // namespace

Error file_error(const Path& path, const std::string& why) {
  return {Errc::bad_request, path.string() + ": " + why};
}

bool is_present(const Path& path) {
  struct stat status {};
  return ::lstat(path.c_str(), &status) == 0;
}

Path folder_of(const Path& path) { return path.has_parent_path() ? path.parent_path() : Path("."); }

Path link_target(const Path& path) {
  std::error_code failure;
  const Path target = std::filesystem::canonical(path, failure);
  return failure ? path : target;
}

Result<void> create_private_folder(const Path& folder) {
  const Path named = folder.has_filename() ? folder : folder.parent_path();
  std::error_code failure;
  if (std::filesystem::is_directory(named, failure)) return {};
  std::filesystem::create_directories(folder_of(named), failure);
  if (failure) return file_error(named, file_failure_text(failure.value(), named));
  if (::mkdir(named.c_str(), 0700) != 0) return file_error(named, file_failure_text(errno, named));
  return sync_name(named);
}

Result<void> create_private_file(const Path& path, const std::string& text) {
  const int file = ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (file < 0) return file_error(path, file_failure_text(errno, path));
  errno = ENOSPC;  // a short write sets none
  const bool is_durable =
      ::write(file, text.data(), text.size()) == static_cast<ssize_t>(text.size()) && ::fsync(file) == 0;
  const int code = errno;
  ::close(file);
  if (is_durable) return sync_name(path);
  ::unlink(path.c_str());
  return file_error(path, std::strerror(code));
}

Result<void> move_into_place(const Path& staged, const Path& path, bool is_secret) {
  const Path target = link_target(path);
  if (auto copied = copy_access(target, staged, is_secret); !copied) return copied;
  if (::rename(staged.c_str(), target.c_str()) != 0) return file_error(target, std::strerror(errno));
  return sync_name(target);
}

Result<void> replace_files(const std::vector<FileContents>& files) {
  std::map<Path, const FileContents*> by_target;
  for (const FileContents& file : files) {
    const FileContents& first = *by_target.emplace(link_target(file.path), &file).first->second;
    if (first.text != file.text)
      return file_error(file.path, "it is the same file as " + first.path.string() +
                                       ", but they must differ. Replace the link with a copy");
  }
  std::vector<std::pair<Path, const FileContents*>> staged;
  Result<void> outcome;
  for (const FileContents& file : files) {
    if (!outcome || has_text(file)) continue;
    const Path path = link_target(file.path) += ".tmp" + std::to_string(::getpid());
    const auto is_same_file = [&](const auto& earlier) { return earlier.first == path; };
    if (std::any_of(staged.begin(), staged.end(), is_same_file)) continue;  // a link to it
    ::unlink(path.c_str());
    outcome = create_private_file(path, file.text);
    if (outcome) staged.emplace_back(path, &file);
  }
  for (const auto& [path, file] : staged) {
    if (outcome) outcome = move_into_place(path, file->path, file->is_secret);
    if (!outcome) ::unlink(path.c_str());
  }
  return outcome;
}

}  // namespace dkv::cli
