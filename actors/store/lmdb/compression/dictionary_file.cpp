#include "actors/store/lmdb/compression/dictionary_file.hpp"

#include <filesystem>

#include "actors/runtime/posix_disk.hpp"
#include "actors/store/lmdb/format/store_format.hpp"

namespace dkv::lmdb {

namespace {
constexpr const char* kDictionaryFile = "dictionary";
constexpr std::size_t kMaxDictionaryFileBytes = std::size_t{64} << 10;
}  // namespace

DictionaryPtr read_dictionary_file(Disk& folder) {
  const auto file = folder.open(kDictionaryFile, false);
  const auto stored = file ? (*file)->read(0, kMaxDictionaryFileBytes) : file.error();
  const auto bytes = stored ? decode_dictionary(*stored) : std::nullopt;
  return bytes ? Dictionary::load(*bytes) : nullptr;
}

Result<void> update_dictionary_file(const std::string& folder, const DictionaryPtr& dictionary) {
  PosixDisk disk(folder);
  if (std::error_code ignored; std::filesystem::exists(folder + '/' + kDictionaryFile, ignored)) {
    const DictionaryPtr present = read_dictionary_file(disk);
    if (present && dictionary && present->bytes() == dictionary->bytes()) return {};
    if (auto removed = disk.remove(kDictionaryFile); !removed) return removed;
  }
  if (!dictionary) return {};
  const auto file = disk.open(kDictionaryFile, true);
  if (!file) return file.error();
  if (auto written = (*file)->write(0, {encode_dictionary(*dictionary)}); !written) return written;
  return (*file)->sync();
}

}  // namespace dkv::lmdb
