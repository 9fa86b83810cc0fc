#include "messages/admin/top.hpp"

#include <gtest/gtest.h>

#include "tests/messages/vector_json.hpp"

namespace dkv::test {
namespace {

TEST(TopReport, HasTheBytesOfItsVector) {
  const std::string bytes = from_hex(
      "9793cd05dcce40000000ce20000000cd07d09199c400a564656c6869a0a003011e0c099199c400a0a473686f70a83130"
      "2e302e302e3703011e0c09c39199c4016ba564656c6869a0a003011e0c099199c4016ba0a473686f70a831302e302e30"
      "2e3703011e0c09");
  const Load load{3, 1, 30, 12, 9};
  const TopReport report{.resources = {1500, 1 << 30, 1 << 29},
                         .sampled_ms = 2000,
                         .shards = {{{.shard = "delhi"}, load}},
                         .clients = {{{.user = "shop", .client = "10.0.0.7"}, load}},
                         .has_keys = true,
                         .keys = {{{.key = "k", .shard = "delhi"}, load}},
                         .senders = {{{.key = "k", .user = "shop", .client = "10.0.0.7"}, load}}};
  EXPECT_EQ(encode(report), bytes);
  const auto decoded = decode_top_report(bytes);
  ASSERT_TRUE(decoded.has_value());
  EXPECT_EQ(*decoded, report);
  EXPECT_FALSE(decode_top_report(bytes.substr(0, bytes.size() - 1)).has_value());
}

TEST(TopReport, TheBusiestRowsAreThoseWithTheMostOperationsOrBytes) {
  const LoadRow hot{{.key = "hot"}, {.reads = 9, .read_bytes = 9}};
  const LoadRow warm{{.key = "warm"}, {.reads = 5, .read_bytes = 5}};
  const LoadRow huge{{.key = "huge"}, {.writes = 1, .written_bytes = 99}};
  EXPECT_EQ(busiest(LoadRows{huge, warm, hot}, 1), (LoadRows{hot, huge}));
  EXPECT_EQ(busiest(LoadRows{warm, hot}, 1), LoadRows{hot});
  EXPECT_EQ(busiest(LoadRows{huge, warm, hot}, 2), (LoadRows{hot, warm, huge}));
}

}  // namespace
}  // namespace dkv::test
