#include "gateway/common/folder/copy_markers.hpp"

#include <algorithm>
#include <utility>

namespace dkv {

namespace {

namespace fs = std::filesystem;

std::vector<fs::path> entries_of(const fs::path& folder, std::error_code& code) {
  std::vector<fs::path> entries;
  for (fs::directory_iterator entry(folder, code), end; !code && entry != end; entry.increment(code))
    entries.push_back(entry->path());
  return entries;
}

}  // namespace

std::vector<fs::path> set_aside_folders(const std::string& data, const std::string& shard,
                                        std::initializer_list<const char*> kinds) {
  std::error_code code;
  std::vector<fs::path> folders = entries_of(data, code);
  std::erase_if(folders, [&](const fs::path& folder) {
    const std::string name = folder.filename().string();
    return std::ranges::none_of(kinds, [&](const char* kind) {
      const std::string prefix = kind + shard + "-";
      return name.starts_with(prefix) && name.size() > prefix.size() &&
             name.find_first_not_of("0123456789", prefix.size()) == std::string::npos;
    });
  });
  std::ranges::sort(folders, {},
                    [](const fs::path& one) { return std::pair(one.native().size(), one.native()); });
  return folders;
}

std::vector<fs::path> marked_folders_of(const std::string& data, const std::string& shard) {
  std::vector<fs::path> folders = set_aside_folders(data, shard, {"damaged-", "replaced-"});
  std::erase_if(folders, [](const fs::path& folder) {
    std::error_code code;
    return fs::is_symlink(folder, code) || !fs::exists(folder / kDamagedFile, code);
  });
  return folders;
}

}  // namespace dkv
