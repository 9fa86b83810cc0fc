#include "messages/value_buffers.hpp"

#include <gtest/gtest.h>

namespace dkv {
namespace {

void recycle_copies(std::size_t count, std::size_t bytes) {
  std::vector<OperationResult> results(count);
  for (OperationResult& result : results) result.value = std::string(bytes, 'x');
  recycle_values(results);
}

/// Uses up the spare buffers of at least `bytes`.
std::size_t count_spares(std::size_t bytes) {
  std::size_t count = 0;
  while (copy_value(std::string(20, 'v')).capacity() >= bytes) ++count;
  return count;
}

TEST(ValueBuffers, AReusedBufferHoldsOnlyTheNewValue) {
  for (const std::size_t size : {0U, 5U, 20U, 100U, 500U, 5000U}) {
    recycle_copies(1, 100);
    EXPECT_EQ(copy_value(std::string(size, 'v')), std::string(size, 'v'));
  }
  EXPECT_EQ(count_spares(100), 3U);  // the shortest and longest values took none
}

TEST(ValueBuffers, SparesAreLimitedInNumberAndSize) {
  recycle_copies(kMaxSpareValues + 1, 100);
  EXPECT_EQ(count_spares(100), kMaxSpareValues);
  recycle_copies(1, kMaxSpareValueBytes + 1);
  EXPECT_EQ(count_spares(100), 0U);
}

}  // namespace
}  // namespace dkv
