#include "gateway/common/folder/founding_mark.hpp"

#include <cerrno>
#include <fcntl.h>
#include <filesystem>
#include <unistd.h>

#include "actors/runtime/descriptor.hpp"
#include "actors/runtime/posix_disk.hpp"
#include "gateway/common/folder/saved_state.hpp"
#include "messages/try.hpp"

namespace dkv {

namespace {

std::string founding_mark_of(const std::string& data) { return data + '/' + kFoundingMarkFile; }

}  // namespace

Result<bool> has_belonged_to_cluster(const std::string& data) {
  DKV_TRY(const SavedState saved, read_saved_state(data));
  return saved.newest() != nullptr || !saved.founders.empty();
}

bool has_founding_mark(const std::string& data) {
  return ::access(founding_mark_of(data).c_str(), F_OK) == 0;
}

Result<void> write_founding_mark(const std::string& data) {
  std::error_code code;
  const bool is_new = std::filesystem::create_directories(data, code);
  if (code) return system_error(code.value(), "cannot create folder", data);
  if (is_new) {
    if (auto synced = sync_folder(data + "/.."); !synced) return synced;
  }
  // O_EXCL follows no link, which matters if root runs this in the service's folder.
  const std::string path = founding_mark_of(data);
  const Descriptor file(::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644));
  if (file.get() < 0 && errno != EEXIST) return system_error(errno, "cannot create", path);
  return sync_folder(data);
}

void remove_founding_mark(const std::string& data) { ::unlink(founding_mark_of(data).c_str()); }

}  // namespace dkv
