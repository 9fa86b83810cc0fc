// PageCache on a real file, with a simulated clock.
#include "actors/store/lmdb/loading/page_cache.hpp"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/mman.h>
#include <unistd.h>

#include "actors/runtime/descriptor.hpp"

namespace dkv {
namespace {

class MappedFile : public testing::Test {
 protected:
  // One answer of the kernel covers a part. The kernel may cache 2 MiB as a unit, and evicts only whole
  // units.
  static constexpr std::size_t kParts = 16;
  static constexpr std::size_t kPartBytes = std::size_t{4} << 20;
  static constexpr std::uint32_t kExpiredMs = 5001;
  static constexpr std::uint32_t kCalmMs = 600'000;

  void SetUp() override {
    std::string name = "page-cache-XXXXXX";  // not in /tmp, which may be a tmpfs
    file_ = Descriptor(::mkstemp(name.data()));
    ::unlink(name.c_str());
    ASSERT_EQ(::ftruncate(file_.get(), kParts * kPartBytes), 0);
    ::posix_fadvise(file_.get(), 0, 0, POSIX_FADV_RANDOM);
    void* const start = ::mmap(nullptr, kParts * kPartBytes, PROT_READ, MAP_SHARED, file_.get(), 0);
    ASSERT_NE(start, MAP_FAILED);
    map_ = {static_cast<char*>(start), kParts * kPartBytes};
    ::madvise(start, map_.size(), MADV_RANDOM);
    load_all();
    evict_all();
    if (PageCache(map_, file_.get()).has(0)) GTEST_SKIP() << "this file system keeps files in memory";
    load_all();
    learn_all();
  }

  void learn_all() {
    cache_.emplace(map_, file_.get());
    // The table forgets its answers while it grows.
    for (int round = 0; round < 2; ++round) ASSERT_EQ(cached_parts_after(0), kParts);
  }

  void TearDown() override { ::munmap(map_.data(), map_.size()); }

  void load(std::size_t offset) {
    char byte = 0;
    ASSERT_EQ(::pread(file_.get(), &byte, 1, static_cast<off_t>(offset)), 1);
  }
  void load_all() {
    for (std::size_t part = 0; part < kParts; ++part) load(part * kPartBytes);
  }
  void evict_all() { ::posix_fadvise(file_.get(), 0, 0, POSIX_FADV_DONTNEED); }

  /// One batch that asks about the first page of each part.
  std::size_t cached_parts_after(std::uint32_t ms) {
    cache_->begin_batch(now_ms_ += ms);
    std::size_t cached = 0;
    for (std::size_t part = 0; part < kParts; ++part) cached += cache_->has(part * kPartBytes) ? 1U : 0U;
    return cached;
  }

  Descriptor file_;
  std::span<char> map_;
  std::optional<PageCache> cache_;
  std::uint32_t now_ms_ = UINT32_MAX - 500;  // wraps around in every test
};

// It takes a wrong answer to see that the kernel was not asked.
TEST_F(MappedFile, ABatchUsesAFewExpiredAnswersWhileNothingIsEvicted) {
  for (int round = 0; round < 2; ++round) {
    load_all();
    const long faults = major_faults_of_thread();
    cache_->begin_batch(now_ms_ += 1);
    ASSERT_EQ(cached_parts_after(kCalmMs), kParts);
    evict_all();
    const std::size_t believed = cached_parts_after(kExpiredMs);
    if (major_faults_of_thread() != faults) GTEST_SKIP() << "the test program itself waited for the disk";
    EXPECT_EQ(believed, 7U) << "round " << round;
    EXPECT_EQ(cached_parts_after(1), 0U) << "round " << round;
  }
}

TEST_F(MappedFile, OnlyManyMissesShortenTheLifeOfAnswers) {
  const long faults = major_faults_of_thread();
  const auto miss = [&](std::size_t times, std::size_t pages) {
    for (std::size_t i = 0; i < times; ++i)
      EXPECT_FALSE(cache_->has(map_.size() - 1 - i % pages * static_cast<std::size_t>(::getpagesize())));
  };
  miss(10, 2);
  miss(1000, 1);  // counts once
  evict_all();
  const std::size_t believed = cached_parts_after(100);
  if (major_faults_of_thread() != faults) GTEST_SKIP() << "the test program itself waited for the disk";
  EXPECT_EQ(believed, kParts);
  miss(1001, 2);
  EXPECT_EQ(cached_parts_after(1), 0U);
}

TEST_F(MappedFile, TheLossOfANeighborEndsTheUseOfExpiredAnswers) {
  constexpr std::size_t kNeighborAt = std::size_t{128} << 10;
  for (std::size_t part = 0; part < kParts; ++part) load(part * kPartBytes + kNeighborAt);
  learn_all();
  evict_all();
  load_all();
  ASSERT_EQ(cached_parts_after(kExpiredMs), kParts);
  evict_all();
  EXPECT_EQ(cached_parts_after(kExpiredMs), 0U);
}

TEST_F(MappedFile, AWaitForTheDiskEndsTheUseOfExpiredAnswers) {
  evict_all();
  const long faults = major_faults_of_thread();
  EXPECT_EQ(*static_cast<volatile char*>(&map_.back()), 0);
  if (major_faults_of_thread() == faults) GTEST_SKIP() << "this kernel counts no major faults";
  EXPECT_EQ(cached_parts_after(kExpiredMs), 0U);
}

TEST_F(MappedFile, EveryExpiredAnswerIsCheckedLongAfterAMiss) {
  EXPECT_FALSE(cache_->has(map_.size() - 1));
  EXPECT_EQ(cached_parts_after(kCalmMs / 2), kParts);
  evict_all();
  EXPECT_EQ(cached_parts_after(kExpiredMs), 0U);
}

TEST_F(MappedFile, AnswersFromBeforeAShortageAreNeverUsedAfterIt) {
  evict_all();
  EXPECT_FALSE(cache_->has(map_.size() - 1));
  EXPECT_EQ(cached_parts_after(kCalmMs), 0U);
}

}  // namespace
}  // namespace dkv
