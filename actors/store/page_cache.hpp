// Tells which parts of a memory-mapped file are in the kernel's page cache, so that a thread can avoid a page
// fault that would wait for the disk.
//
// It asks mincore() and remembers the answers for a short time. While nothing is being evicted, it checks
// only a sample of the expired answers. A wrong answer costs one wait, and never a wrong result.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "actors/runtime/cached_file.hpp"

namespace dkv {

/// How often the calling thread has waited for the disk in a page fault.
long major_faults_of_thread();

/// Each thread needs its own.
class PageCache {
 public:
  /// `map` maps the open file `descriptor` from its start. Both must outlive this object, but not file().
  PageCache(std::span<char> map, int descriptor);

  /// Reads the clock. Call it before each batch of has().
  void begin_batch();
  /// The same with a given time, which may wrap around.
  void begin_batch(std::uint32_t now_ms);
  bool has(std::uint64_t offset) {
    const std::uint64_t page = offset >> page_shift_;
    const Chunk& known = chunks_[(page / kChunkPages) & (chunks_.size() - 1)];
    return (known.has(page) && (is_fresh(known) || may_skip_check())) || ask_kernel(page);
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

    bool covers(std::uint64_t page) const { return number == page / kChunkPages; }
    bool has(std::uint64_t page) const { return covers(page) && ((cached >> (page % kChunkPages)) & 1) != 0; }
  };

  bool is_fresh(const Chunk& chunk) const { return now_ms_ - chunk.asked_ms <= trust_ms_; }
  bool may_skip_check();
  void note_shortage();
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
  bool is_calm_ = true;   // there has been no sign of evictions for a long time
  std::uint32_t shortage_ms_ = 0;  // the last such sign
  int skips_left_ = 0;
  std::optional<long> faults_;  // of this thread, at now_ms_
  std::shared_ptr<CachedFile> file_;
};

}  // namespace dkv
