#include "actors/store/lmdb/format/map.hpp"

#include <algorithm>
#include <array>
#include <sys/mman.h>
#include <unistd.h>

#include "messages/codec/little_endian.hpp"

namespace dkv::lmdb {
namespace {

/// The offset of `value` in its leaf. The map is aligned only to this machine's pages, and a file from
/// another machine may have larger ones. Then the leaf starts at one of several boundaries.
std::size_t offset_in_leaf(const char* value, std::size_t page_bytes) {
  const std::size_t step = std::min(page_bytes, static_cast<std::size_t>(::sysconf(_SC_PAGESIZE)));
  std::size_t offset = reinterpret_cast<std::uintptr_t>(value) % step;
  for (; offset + step < page_bytes; offset += step) {
    const std::string_view page(value - offset, page_bytes);
    const std::size_t upper = lmdb_layout::u16(page, lmdb_layout::kUpperAt);
    if (lmdb_layout::node_count(page) > 0 && lmdb_layout::u16(page, lmdb_layout::kLowerAt) <= upper &&
        upper < offset)
      break;
  }
  return offset;
}

}  // namespace

Map::Map(MDB_env* env, const lmdb_layout::Library& library) {
  std::array<char, lmdb_layout::kFormatBytes> head{};
  mdb_filehandle_t file = -1;
  MDB_stat about{};
  if (!lmdb_layout::is_known(library) || mdb_env_get_fd(env, &file) != 0 || mdb_env_stat(env, &about) != 0)
    return;
  if (::pread(file, head.data(), head.size(), 0) != std::ssize(head)) return;
  if (lmdb_layout::known_page_bytes({head.data(), head.size()}) != about.ms_psize) return;
  env_ = env;
  page_bytes_ = about.ms_psize;
}

void Map::locate(std::string_view first, std::string_view second) {
  MDB_envinfo info{};
  if (env_ == nullptr || mdb_env_info(env_, &info) != 0) return;
  const auto start_by = [&](std::string_view value) -> char* {
    // Every page starts with its number.
    const std::size_t in_page = offset_in_leaf(value.data(), page_bytes_);
    const auto page = get_little_endian<std::uint64_t>({value.data() - in_page, sizeof(std::uint64_t)});
    const std::uint64_t offset = page * page_bytes_ + in_page;
    return offset < info.me_mapsize ? const_cast<char*>(value.data()) - offset : nullptr;
  };
  char* const start = start_by(first);
  if (start != nullptr && start == start_by(second)) bytes_ = {start, info.me_mapsize};
}

Error Map::locate_error(std::string_view value, const Error& error) const {
  const std::string place =
      bytes_.empty() ? "" : " at offset " + std::to_string(value.data() - bytes_.data());
  return {error.code, "store: data.mdb" + place + ": " + error.message};
}

PageCache Map::page_cache() const {
  mdb_filehandle_t file = -1;
  if (env_ != nullptr) mdb_env_get_fd(env_, &file);
  return {bytes_, file};
}

ReadAhead::ReadAhead(std::span<char> map) : map_(map) { advise(MADV_NORMAL); }

// MADV_RANDOM is what MDB_NORDAHEAD sets.
ReadAhead::~ReadAhead() { advise(MADV_RANDOM); }

void ReadAhead::advise(int advice) const {
  if (!map_.empty()) static_cast<void>(::madvise(map_.data(), map_.size(), advice));
}

}  // namespace dkv::lmdb
