#include "gateway/node/memory/block_cache.hpp"

#include <cstdlib>
#include <gtest/gtest.h>

namespace dkv {
namespace {

TEST(BlockCache, ReusesBlocksOfASimilarSizeWithinItsLimit) {
  constexpr std::size_t kBytes = 2 * BlockCache::kLeastBytes;
  BlockCache cache;
  cache.reset(kBytes / 2 * 3);
  void* const first = std::malloc(kBytes);
  cache.give(first);
  cache.give(std::malloc(kBytes));
  EXPECT_EQ(cache.take(kBytes / 2), nullptr);
  EXPECT_EQ(cache.take(kBytes * 2), nullptr);
  EXPECT_EQ(cache.take(kBytes - 100), first);
  EXPECT_EQ(cache.take(kBytes), nullptr);
  cache.give(first);
  cache.reset(0);
  EXPECT_EQ(cache.take(kBytes), nullptr);
}

}  // namespace
}  // namespace dkv
