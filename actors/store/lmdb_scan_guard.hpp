// Goes through a tree one step ahead of an LMDB cursor, and stops the scan before it would touch a page that
// is not in the page cache.
//
// No answer depends on it: LMDB still reads each record itself. On a damaged page it turns itself off.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "actors/store/lmdb_layout.hpp"
#include "actors/store/lmdb_prefetch.hpp"
#include "actors/store/page_cache.hpp"
#include "actors/store/scan_window.hpp"
#include "actors/store/uncached.hpp"

namespace dkv::lmdb {

/// Each function returns whether LMDB can do the same without the disk. If not, `missing` says what to load,
/// and the guard must not be used again.
class ScanGuard {
 public:
  ScanGuard(const MappedTree& tree, bool is_up, PageCache& cache, ScanStreams& streams, Uncached& missing);

  /// Up: to the first key at or after `from`. Down: to the last key before it. Empty: to that end of the
  /// tree. Even if it returns true, `missing` may name pages to read ahead.
  bool seek(std::string_view from);
  bool step() { return is_off_ || arrive(move(path_, tree_.depth, is_up_)); }
  /// Reads the current value.
  bool read();

 private:
  struct Level {
    std::string_view page;
    std::size_t index = 0;
    std::size_t count = 0;
  };
  /// From the root downwards.
  struct Path {
    std::array<Level, lmdb_layout::kMaxDepth> levels;
    std::size_t size = 0;
    Level& last() { return levels[size - 1]; }
    const Level& last() const { return levels[size - 1]; }
  };
  /// `uncached`: the path ends above the page that it was to enter.
  enum class Reach : std::uint8_t { found, uncached, end };

  ByteRange page_below(const Path& path) const;
  Reach enter(Path& path, bool is_up) const;
  Reach descend(Path& path, std::size_t depth, bool is_up) const;
  Reach move(Path& path, std::size_t depth, bool is_up) const;
  Reach find(std::string_view key);
  bool arrive(Reach reach);
  double place_of(const Path& path) const;
  ByteRange large_value_at(const Path& path) const;
  bool position(std::string_view from);
  void list_leaves(Path path, ScanWindow::Cause cause);
  void list_values();

  const MappedTree tree_;
  const bool is_up_;
  PageCache& cache_;
  ScanStreams& streams_;
  Uncached& missing_;
  Path path_;
  bool is_off_;
};

}  // namespace dkv::lmdb
