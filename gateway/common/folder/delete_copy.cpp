#include "gateway/common/folder/delete_copy.hpp"

#include <string>

#include "actors/log/set_aside_file.hpp"
#include "actors/runtime/posix_disk.hpp"

namespace dkv {

namespace {
constexpr const char* kRemovedPrefix = "removed-";
}  // namespace

Result<void> delete_copy(const std::filesystem::path& folder) {
  std::error_code code;
  for (std::filesystem::directory_iterator entry(folder, code), end; !code && entry != end;
       entry.increment(code)) {
    if (entry->path().extension() == kSetAsideSuffix)
      return Error{Errc::in_use, folder.string() + " is not deleted: it holds writes that were set aside"};
  }
  if (code) return system_error(code.value(), "cannot list folder", folder);
  const std::filesystem::path renamed = folder.parent_path() / (kRemovedPrefix + folder.filename().string());
  std::filesystem::remove_all(renamed, code);
  std::filesystem::rename(folder, renamed, code);
  if (code) return system_error(code.value(), "cannot rename", folder);
  if (auto synced = sync_folder(folder.parent_path()); !synced) return synced;
  std::filesystem::remove_all(renamed, code);
  if (code) return system_error(code.value(), "cannot remove", renamed);
  return {};
}

void finish_deletions(const std::filesystem::path& data) {
  std::error_code code;
  for (std::filesystem::directory_iterator entry(data, code), end; !code && entry != end;
       entry.increment(code)) {
    if (entry->path().filename().string().starts_with(kRemovedPrefix))
      std::filesystem::remove_all(entry->path(), code);
  }
}

}  // namespace dkv
