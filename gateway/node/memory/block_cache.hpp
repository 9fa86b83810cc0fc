// Keeps a few large blocks from malloc() for reuse. A new one comes from the kernel, which takes longer to
// map and clear it than a value takes to copy, and a large value passes through several.
#pragma once

#include <array>
#include <cstddef>
#include <mutex>

namespace dkv {

/// Thread-safe. It never allocates and has no destructor, so operator new can use it at any time.
class BlockCache {
 public:
  /// malloc() itself reuses most smaller ones.
  static constexpr std::size_t kLeastBytes = std::size_t{2} << 20;

  /// A block of at least `bytes`, and at most an eighth more. Null if there is none.
  void* take(std::size_t bytes);
  /// Keeps a block from malloc(), or frees it.
  void give(void* block);
  /// Frees all blocks. From now on it keeps up to `limit_bytes`; before the first call, none.
  void reset(std::size_t limit_bytes);

 private:
  struct Block {
    void* start = nullptr;
    std::size_t bytes = 0;
  };

  std::mutex mutex_;  // guards the rest
  std::array<Block, 16> blocks_{};
  std::size_t available_bytes_ = 0;
};

/// The one that the node's operator new uses.
BlockCache& large_block_cache();

}  // namespace dkv
