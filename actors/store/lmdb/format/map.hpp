// Direct access to LMDB's memory map, for checks, prefetching and readahead. It relies on LMDB's private page
// format, so it turns itself off for any other format.
#pragma once

#include <cstdint>
#include <lmdb.h>
#include <span>
#include <string_view>

#include "actors/store/lmdb/format/layout.hpp"
#include "actors/store/lmdb/loading/page_cache.hpp"
#include "messages/result.hpp"

namespace dkv::lmdb {

/// Valid until its environment is closed. All values passed in must come from a live transaction of it.
class Map {
 public:
  /// Turned off.
  Map() = default;
  /// Turned off unless lmdb_layout describes both `library` and the file of the open environment `env`.
  Map(MDB_env* env, const lmdb_layout::Library& library);

  /// Finds the map's address, which LMDB does not report, from two values on different pages. It stays
  /// unknown if they disagree, because a page number is damaged.
  void locate(std::string_view first, std::string_view second);

  /// The whole map. Empty if turned off or not located.
  std::span<char> bytes() const { return bytes_; }
  /// `error` with the file's name, and with the offset of `value` if that is known.
  Error locate_error(std::string_view value, const Error& error) const;
  /// A new view of which pages are cached, for one thread.
  PageCache page_cache() const;

 private:
  MDB_env* env_ = nullptr;  // null if turned off
  std::size_t page_bytes_ = 0;
  std::span<char> bytes_;
};

/// Turns on kernel readahead for `map`, which may be empty, during its lifetime.
class ReadAhead {
 public:
  explicit ReadAhead(std::span<char> map);
  ~ReadAhead();
  ReadAhead(const ReadAhead&) = delete;
  ReadAhead& operator=(const ReadAhead&) = delete;

 private:
  void advise(int advice) const;

  std::span<char> map_;
};

}  // namespace dkv::lmdb
