// Decides how much to load when a scan meets a page that is not cached. A long scan comes as many short ones,
// so the window doubles whenever one continues where a recent window lay. A long scan of leaves then requests
// each next window before it misses.
//
// A place in the tree is a fraction from 0 to 1, counted in the scan's direction.
#pragma once

#include <array>
#include <cstdint>

#include "actors/store/uncached.hpp"

namespace dkv {

struct ScanStream {
  double begin = 0;  // of its last window
  double end = -1;
  bool is_up = true;
  std::uint64_t window_bytes = 0;
  bool is_of_leaves = false;  // otherwise of large values
};

/// The most recently used first.
using ScanStreams = std::array<ScanStream, 8>;

/// Takes the ranges from a miss on, in the order of the scan. The scan waits only for the first of them, and
/// works through these while the others load.
class ScanWindow {
 public:
  enum class Cause : std::uint8_t { missing_leaf, missing_value, next_leaves };

  ScanWindow(ScanStreams& streams, double place, bool is_up, Cause cause, Uncached& out);

  /// Whether a scan at this place should request the next leaves now.
  static bool is_due(const ScanStreams& streams, double place, bool is_up);

  void add(const ByteRange& range, double place);
  bool is_full() const { return bytes_ >= stream_.window_bytes; }
  /// The scan has missed several times in a row.
  bool is_long() const;

 private:
  ScanStream& stream_;
  Uncached& out_;
  bool waits_;
  double requested_upto_ = -1;  // by earlier windows
  std::uint64_t bytes_ = 0;
};

}  // namespace dkv
