#include "gateway/recovery/restore/lmdb_scratch.hpp"

#include <gtest/gtest.h>
#include <map>
#include <random>
#include <vector>

#include "messages/limits.hpp"
#include "tests/file_size_limit.hpp"

namespace dkv {
namespace {

/// With `looks_up_first`, the first get() precedes for_each(). Otherwise its visitor makes that call.
void compare_scratch_with_a_map(std::size_t puts, bool is_sorted, bool looks_up_first) {
  const auto scratch = std::move(*make_lmdb_scratch({}));
  std::map<std::string, std::string> model;
  std::mt19937_64 random(puts);
  for (std::size_t i = 0; i < puts; ++i) {
    std::string key = std::to_string(is_sorted ? 1'000'000 + i : random() % puts);
    if (i % 100 == 0) key.resize(kMaxKeyBytes, '\xff');
    model[key] = i % 7 == 0 ? "" : std::to_string(i) + std::string(random() % 6000, 'v');
    ASSERT_TRUE(scratch->put(key, model[key]));
  }
  if (looks_up_first) {
    EXPECT_EQ(*scratch->get("missing"), std::nullopt);
  }
  using Views = std::vector<std::pair<std::string_view, std::string_view>>;
  Views visited;
  ASSERT_TRUE(scratch->for_each([&](std::string_view key, std::string_view value) {
    visited.emplace_back(key, value);
    EXPECT_TRUE(*scratch->get(key) == value && !*scratch->get(std::string(key.substr(0, 9)) + '!')) << key;
    return Result<void>();
  }));
  EXPECT_TRUE(visited == Views(model.begin(), model.end()));
}

TEST(LmdbScratch, IsAMapInMemory) {
  compare_scratch_with_a_map(0, false, true);
  compare_scratch_with_a_map(100, false, false);
}

TEST(LmdbScratch, IsAMapWithOneRun) { compare_scratch_with_a_map(12'000, true, false); }

TEST(LmdbScratch, IsAMapWithSeveralRuns) {
  compare_scratch_with_a_map(12'000, false, true);
  compare_scratch_with_a_map(16'000, false, false);
}

TEST(LmdbScratch, NamesAShortWriteAsAFullDisk) {
  const auto scratch = std::move(*make_lmdb_scratch({}));
  Result<void> written;
  for (int i = 0; written && i < 1000; ++i) {
    const test::FileSizeLimit limit((1 << 20) + 1);
    written = scratch->put(std::to_string(i), std::string(100'000, 'v'));
  }
  ASSERT_FALSE(written);
  EXPECT_TRUE(
      written.error().message.ends_with("No space left on device. Choose another folder with --scratch"))
      << written.error().message;
}

}  // namespace
}  // namespace dkv
