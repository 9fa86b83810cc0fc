#include "gateway/common/folder/small_file.hpp"

#include <cerrno>
#include <cstdio>
#include <fcntl.h>
#include <unistd.h>

#include "actors/runtime/descriptor.hpp"
#include "actors/runtime/failed_reads.hpp"
#include "actors/runtime/new_name.hpp"
#include "actors/runtime/posix_disk.hpp"

namespace dkv {

Result<std::optional<std::string>> read_small_file(const std::string& path) {
  const Descriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (file.get() < 0 && (errno == ENOENT || errno == ENOTDIR)) return std::optional<std::string>();
  if (file.get() < 0) return system_error(errno, "cannot open", path);
  std::string text;
  char part[4096];
  ssize_t size = 0;
  while ((size = pread_with_retries(file.get(), part, sizeof(part), text.size())) > 0)
    text.append(part, static_cast<std::size_t>(size));
  if (size < 0) return system_error(errno, "cannot read", path);
  return std::optional<std::string>(std::move(text));
}

std::string text_or_empty(const std::string& path) {
  const auto text = read_small_file(path);
  return text && *text ? **text : "";
}

Result<void> write_small_file(const std::string& path, const std::string& text) {
  const std::string new_path = new_name(path);
  const Descriptor file(::open(new_path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0640));
  if (file.get() < 0) return system_error(errno, "cannot create", path);
  if (const ssize_t size = ::write(file.get(), text.data(), text.size()); size != std::ssize(text))
    return system_error(size < 0 ? errno : ENOSPC, "cannot write", path);
  if (::fsync(file.get()) != 0) return system_error(errno, "cannot write", path);
  if (::rename(new_path.c_str(), path.c_str()) != 0) return system_error(errno, "cannot create", path);
  return sync_folder(path.substr(0, path.rfind('/')));
}

}  // namespace dkv
