#include <algorithm>
#include <gtest/gtest.h>
#include <random>

#include "messages/peer/quota_sums.hpp"
#include "messages/text/size_text.hpp"
#include "tests/messages/mutate.hpp"

namespace dkv {
namespace {

std::vector<peer::ShardSums> two_shards_of_sums() {
  const peer::QuotaSum cache{UINT64_MAX,
                             true,
                             70'000,
                             12,
                             60'000,
                             300,
                             1'800'000'000'000,
                             {{1'800'000'000'000, 0}, {UINT64_MAX, 60'000}}};
  return {{ShardId{1}, Epoch{9}, 77, {cache, {}}}, {ShardId{4}, Epoch{2}, 78, {}}};
}

TEST(QuotaSums, DecodeOnlyWhole) {
  const std::string bytes = peer::encode_sums(two_shards_of_sums());
  EXPECT_EQ(*peer::decode_sums(bytes), two_shards_of_sums());
  const auto refuses = [](const std::string& part) { return !peer::decode_sums(part).has_value(); };
  EXPECT_EQ(test::first_accepted_truncation(bytes, refuses), std::string::npos);
  EXPECT_TRUE(refuses(bytes + '\0'));
}

TEST(QuotaSums, ADamagedReportIsRefusedOrConsistent) {
  const std::string bytes = peer::encode_sums(two_shards_of_sums());
  std::mt19937_64 random(59);
  for (int round = 0; round < 5'000; ++round) {
    const auto shards = peer::decode_sums(test::mutate(bytes, random));
    if (!shards) continue;
    for (const peer::ShardSums& shard : *shards) {
      for (const peer::QuotaSum& sum : shard.sums) {
        ASSERT_LE(sum.owed_bytes, sum.evictable_bytes);
        ASSERT_LE(sum.evictable_bytes, sum.bytes);
      }
    }
    ASSERT_EQ(*peer::decode_sums(peer::encode_sums(*shards)), *shards);
  }
}

TEST(SizeText, ReadsWhatItWrites) {
  std::mt19937_64 random(59);
  for (int round = 0; round < 5'000; ++round) {
    const std::uint64_t bytes = random() >> (12 + random() % 52);
    const std::uint64_t read = parse_size(format_size(bytes)).value_or(UINT64_MAX);
    ASSERT_LE(std::max(read, bytes) - std::min(read, bytes), bytes / 20 + 1) << format_size(bytes);
  }
}

TEST(SizeText, RefusesWhatIsNoSize) {
  for (const char* text : {"", "G", "-1G", "nan", "inf", "1,5G", "1GG", "1 x", "8PiB", "1e400", "0x10"})
    EXPECT_FALSE(parse_size(text).has_value()) << text;
}

}  // namespace
}  // namespace dkv
