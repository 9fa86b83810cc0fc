#include "actors/execution/write_batch.hpp"

#include <gtest/gtest.h>

namespace dkv::test {
namespace {

TEST(WriteBatch, FindsTheLastEventOfAKeyAtEverySizeAndAfterReuse) {
  WriteBatch batch;
  for (const std::size_t keys : {7U, 3U}) {
    for (std::size_t i = 0; i < 40; ++i) {
      batch.add({EventType::put, batch.copy(std::to_string(i % keys)), "v"});
      EXPECT_EQ(batch.find(std::to_string(i % keys)), i);
      EXPECT_EQ(batch.find("0"), i - i % keys);
      EXPECT_EQ(batch.find(std::to_string(keys)), std::nullopt);
    }
    batch.clear();
    EXPECT_TRUE(batch.empty());
    EXPECT_EQ(batch.find("0"), std::nullopt);
    EXPECT_EQ(batch.frame_bytes(), 0U);
  }
}

TEST(WriteBatch, CopiesStayValidWhileMoreAreAdded) {
  WriteBatch batch;
  std::vector<std::string_view> copies;
  copies.reserve(300);
  for (std::size_t size = 0; size < 300; ++size)
    copies.push_back(batch.copy(std::string(size, static_cast<char>(size))));
  for (std::size_t size = 0; size < copies.size(); ++size)
    EXPECT_EQ(copies[size], std::string(size, static_cast<char>(size)));
}

}  // namespace
}  // namespace dkv::test
