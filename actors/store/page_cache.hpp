// Tells which parts of a memory-mapped file are in the kernel's page cache, so that a thread can avoid a page
// fault that would wait for the disk.
//
// It asks mincore() and remembers the answers for a short time. A page that is evicted within that time costs
// one wait, and never a wrong result.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "actors/runtime/cached_file.hpp"

namespace dkv {

/// Each thread needs its own.
class PageCache {
 public:
  /// `map` maps the open file `descriptor` from its start. Both must outlive this object, but not file().
  PageCache(std::span<char> map, int descriptor);

  /// Reads the clock. Call it before each batch of has().
  void begin_batch();
  bool has(std::uint64_t offset) {
    const std::uint64_t page = offset >> page_shift_;
    const Chunk& known = chunks_[(page / kChunkPages) & (chunks_.size() - 1)];
    return (is_current(known, page) && ((known.cached >> (page % kChunkPages)) & 1) != 0) || ask_kernel(page);
  }
  bool has(const ByteRange& range);

  /// Loads pages of the map. It is harmless once the map is gone.
  const std::shared_ptr<CachedFile>& file();

 private:
  static constexpr std::uint64_t kChunkPages = 64;
  struct Chunk {
    std::uint64_t cached = 0;  // a bit per page; 0 also means unknown
    std::uint32_t number = 0;
    std::uint32_t asked_ms = 0;
  };

  bool is_current(const Chunk& chunk, std::uint64_t page) const {
    return chunk.number == page / kChunkPages && now_ms_ - chunk.asked_ms <= trust_ms_;
  }
  bool ask_kernel(std::uint64_t page);
  std::uint64_t cached_among(std::uint64_t first_page, std::uint64_t pages) const;

  std::span<char> map_;
  int descriptor_;
  int page_shift_;
  std::vector<Chunk> chunks_{1};  // indexed by the low bits of the chunk's number
  std::uint32_t now_ms_ = 0;      // wraps
  std::uint32_t trust_ms_ = 0;
  std::uint32_t missed_ms_ = 0;
  bool is_cold_ = false;  // a page was missing lately, so others are probably being evicted
  std::shared_ptr<CachedFile> file_;
};

}  // namespace dkv
