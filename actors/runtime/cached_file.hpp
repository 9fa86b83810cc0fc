// A file that the main thread reads through the page cache, and that reader actors load for it.
#pragma once

#include <compare>
#include <cstdint>
#include <span>

namespace dkv {

struct ByteRange {
  std::uint64_t offset = 0;
  std::uint64_t size = 0;
  auto operator<=>(const ByteRange&) const = default;
};

/// Any thread may call these. They change no data.
class CachedFile {
 public:
  virtual ~CachedFile() = default;

  /// Starts to read the ranges into the cache, all at once.
  virtual void start_loading(std::span<const ByteRange> ranges) = 0;
  /// Blocks until the ranges have been read. False if the disk reported an error.
  virtual bool finish_loading(std::span<const ByteRange> ranges) = 0;
};

}  // namespace dkv
