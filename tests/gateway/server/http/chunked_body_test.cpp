#include "gateway/server/http/protocol/chunked_body.hpp"

#include <gtest/gtest.h>

namespace dkv::http {
namespace {

using namespace std::string_literals;

class Chunks : public ::testing::Test {
 protected:
  Chunks() { limits.body_bytes = 200'000; }

  /// The status that the body is refused with, 0 for one that is whole, -1 when more is needed.
  int verdict(std::string_view bytes) {
    ChunkedBody body(limits);
    body_.clear();
    const auto taken = body.take(bytes, body_);
    if (const auto* refusal = std::get_if<Refusal>(&taken)) return refusal->status;
    taken_ = std::get<std::size_t>(taken);
    return body.is_whole() ? 0 : -1;
  }

  HeadLimits limits;
  std::size_t taken_ = 0;
  std::string body_;
};

TEST_F(Chunks, AreOneBody) {
  const std::string bytes = "5\r\nhello\r\n00A;name=\"v\"\r\n\r\n0\r\n\r\nabc\r\n0\r\nTrailer: x\r\n\r\n";
  EXPECT_EQ(verdict(bytes + "GET /"), 0);
  EXPECT_EQ(body_, "hello\r\n0\r\n\r\nabc");
  EXPECT_EQ(taken_, bytes.size());
}

TEST_F(Chunks, MayBeCutAnywhere) {
  const std::string bytes = "5\r\nhello\r\n1\r\n!\r\n0\r\nTrailer: x\r\n\r\n";
  for (std::size_t cut = 0; cut < bytes.size(); ++cut) {
    ChunkedBody body(limits);
    std::string text;
    const auto first = std::get<std::size_t>(body.take(std::string_view(bytes).substr(0, cut), text));
    EXPECT_FALSE(body.is_whole()) << cut;
    const auto second = std::get<std::size_t>(body.take(std::string_view(bytes).substr(first), text));
    EXPECT_EQ(first + second, bytes.size()) << cut;
    EXPECT_TRUE(body.is_whole()) << cut;
    EXPECT_EQ(text, "hello!") << cut;
  }
}

TEST_F(Chunks, AreReadStrictly) {
  for (const std::string& bad :
       {"\r\n"s, "x\r\n"s, "0x5\r\nhello\r\n"s, "-5\r\n"s, "+5\r\n"s, " 5\r\n"s, "5 \r\n"s, "5\nhello\n"s,
        "5;a\nb\r\nhello\r\n"s, "5;a\rb\r\n"s, "5;\0\r\n"s, "5\r\nhello0\r\n\r\n"s, "5\r\nhello!\r\n"s,
        "5\r\nhello\n0\r\n\r\n"s, "0\r\nA: b\n\r\n"s, "0\r\nA: \x01\r\n\r\n"s, "5;" + std::string(300, 'a'),
        "0\r\nA: " + std::string(9'000, 'a')}) {
    EXPECT_EQ(verdict(bad), 400) << bad.substr(0, 40);
  }
}

TEST_F(Chunks, HaveTheLimitOfAnyBody) {
  EXPECT_EQ(verdict("30d41\r\n"), 413) << "200,001";
  EXPECT_EQ(verdict("10000000000000000\r\n"), 413) << "more than a number holds";
  const std::string half = "186a0\r\n" + std::string(100'000, 'x') + "\r\n";
  EXPECT_EQ(verdict(half + half + "0\r\n\r\n"), 0);
  EXPECT_EQ(verdict(half + half + "1\r\n"), 413);
}

}  // namespace
}  // namespace dkv::http
