#include "messages/admin/slow.hpp"

#include <gtest/gtest.h>

#include "tests/messages/vector_json.hpp"

namespace dkv::test {
namespace {

TEST(SlowReport, HasTheBytesOfItsVector) {
  const std::string bytes = from_hex(
      "9564ce00100000039193a564656c6869a470756e65cd0190919fcf0000018bcfe56800a3727063a370757401a26f6ba56465"
      "6c6869c4016ba473686f70a831302e302e302e370c00c3c2a470756e659cccc80000000000cd044cce00061a8000000000");
  const SlowRequest request{1'700'000'000'000,
                            "rpc",
                            "put",
                            1,
                            "ok",
                            "delhi",
                            "k",
                            "shop",
                            "10.0.0.7",
                            12,
                            0,
                            true,
                            false,
                            {200, 0, 0, 0, 0, 0, 1100, 400'000},
                            "pune"};
  const SlowReport report{100, 1 << 20, 3, {{"delhi", "pune", 400}}, {request}};
  EXPECT_EQ(encode(report), bytes);
  const auto decoded = decode_slow_report(bytes);
  ASSERT_TRUE(decoded.has_value());
  EXPECT_EQ(*decoded, report);
  EXPECT_FALSE(decode_slow_report(bytes.substr(0, bytes.size() - 1)).has_value());
}

}  // namespace
}  // namespace dkv::test
