// Tells which parts of a memory-mapped file are in the kernel's page cache, so that a thread can avoid a page
// fault that would wait for the disk.
//
// It asks mincore() and remembers the answers. A system call costs as much as a lookup, so the less the
// kernel evicts, the longer it uses them. A wrong answer costs one wait, and never a wrong result.
//
//   state    when                                    an answer is used
//   cold     many misses in the last second          for 20 ms
//   warm     a miss or eviction in the last 10 min   for 1 s, and for 5 s if a sample of such answers holds
//   calm     otherwise                               for 1 s, and for ever if that sample holds
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "actors/runtime/cached_file.hpp"
#include "messages/result.hpp"

namespace dkv {

/// How often the calling thread has waited for the disk in a page fault.
long major_faults_of_thread();

/// io_error if this process may not call mincore(). Then a PageCache reports every page as cached.
Result<void> check_mincore();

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
    const Chunk& known = entry_for(page);
    return (known.has(page) && (is_fresh(known) || may_skip_check(known))) || ask_kernel(page);
  }
  bool has(const ByteRange& range) {
    const std::uint64_t end = range.offset + range.size;
    for (std::uint64_t page = range.offset >> page_shift_; page << page_shift_ < end; ++page) {
      if (!has(page << page_shift_)) return false;
    }
    return true;
  }
  /// Has the processor fetch what has() will read.
  void prefetch(std::uint64_t offset) const { __builtin_prefetch(&entry_for(offset >> page_shift_)); }

  /// Loads pages of the map. It is harmless once the map is gone.
  const std::shared_ptr<CachedFile>& file();

 private:
  static constexpr std::uint32_t kColdTrustMs = 20;  // a small cache can be replaced whole within a second
  static constexpr std::uint32_t kWarmTrustMs = 1000;
  static constexpr std::uint64_t kChunkPages = 64;
  struct Chunk {
    std::uint64_t cached = 0;  // a bit per page; 0 also means unknown
    std::uint32_t number = 0;
    std::uint32_t asked_ms = 0;

    bool covers(std::uint64_t page) const { return number == page / kChunkPages; }
    bool has(std::uint64_t page) const { return covers(page) && ((cached >> (page % kChunkPages)) & 1) != 0; }
  };

  const Chunk& entry_for(std::uint64_t page) const {
    return chunks_[(page / kChunkPages) & (chunks_.size() - 1)];
  }
  bool is_fresh(const Chunk& chunk) const {
    return now_ms_ - chunk.asked_ms <= (is_cold_ ? kColdTrustMs : kWarmTrustMs);
  }
  bool may_skip_check(const Chunk& chunk);
  void note_misses(long count);
  bool ask_kernel(std::uint64_t page);
  std::uint64_t cached_among(std::uint64_t first_page, std::uint64_t pages) const;

  std::span<char> map_;
  int descriptor_;
  int page_shift_;
  std::vector<Chunk> chunks_{1};  // indexed by the low bits of the chunk's number
  std::uint32_t now_ms_ = 0;      // wraps
  bool is_cold_ = false;
  bool is_calm_ = true;
  std::uint32_t cold_ms_ = 0;     // when the misses were last many
  std::uint32_t missed_ms_ = 0;   // the last miss
  std::uint32_t counted_ms_ = 0;  // since when misses_ counts
  long misses_ = 0;
  std::uint64_t missed_page_ = UINT64_MAX;
  std::size_t skips_ = 0;  // between two checks of this batch
  std::size_t skips_left_ = 0;
  std::optional<long> faults_;  // of this thread, at now_ms_
  std::shared_ptr<CachedFile> file_;
};

}  // namespace dkv
