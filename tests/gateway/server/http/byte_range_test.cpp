#include "gateway/server/http/files/byte_range.hpp"

#include <gtest/gtest.h>
#include <random>
#include <regex>
#include <string>

namespace dkv::http {
namespace {

/// The grammar of RFC 9110, 14.1, and its rules applied to each byte.
std::optional<ByteRange> range_by_the_rfc(const std::string& header, std::size_t size) {
  static const std::regex one_range("bytes=[, \t]*([0-9]*)-([0-9]*)[, \t]*", std::regex::icase);
  std::smatch match;
  if (!std::regex_match(header, match, one_range) || match.length(1) + match.length(2) == 0) return {};
  const bool is_suffix = match.length(1) == 0;
  const double first = is_suffix ? static_cast<double>(size) - std::stod(match[2]) : std::stod(match[1]);
  const double last = is_suffix || match.length(2) == 0 ? 1e300 : std::stod(match[2]);
  if (last < first || (size == 0 && first < 0)) return {};
  ByteRange range{size, 0};
  for (std::size_t at = size; at-- > 0;) {
    if (first <= static_cast<double>(at) && static_cast<double>(at) <= last) range = {at, range.length + 1};
  }
  return range;
}

TEST(RangeHeader, SelectsAsInTheExamplesOfTheRfc) {
  EXPECT_EQ(select_range("bytes=0-499", 10'000), (ByteRange{0, 500}));
  EXPECT_EQ(select_range("bytes=500-999", 10'000), (ByteRange{500, 500}));
  EXPECT_EQ(select_range("bytes=-500", 10'000), (ByteRange{9'500, 500}));
  EXPECT_EQ(select_range("bytes=9500-", 10'000), (ByteRange{9'500, 500}));
  EXPECT_EQ(select_range("bytes=0-0,-1", 10'000), std::nullopt);
}

TEST(RangeHeader, TakesNumbersBeyond64Bits) {
  const std::string huge = "18446744073709551617";
  EXPECT_EQ(select_range("bytes=2-" + huge, 10), (ByteRange{2, 8}));
  EXPECT_EQ(select_range("bytes=-" + huge, 10), (ByteRange{0, 10}));
  EXPECT_EQ(select_range("bytes=" + huge + "-", 10), (ByteRange{10, 0}));
}

TEST(RangeHeader, AgreesWithTheGrammarOnRandomInput) {
  const std::vector<std::string> units = {"bytes=", "bytes=", "bytes=", "BYTES=", "bytes", "items=", ""};
  const std::vector<std::string> pieces = {"-", "-", "-", "0", "1", "2", "7", "9", ",", " ", "\t", "+", "x"};
  std::mt19937 random(1);
  int parts = 0;
  for (int round = 0; round < 20'000; ++round) {
    std::string header = units[random() % units.size()];
    for (auto count = random() % 6; count > 0; --count) header += pieces[random() % pieces.size()];
    const std::size_t size = random() % 24;
    const auto range = select_range(header, size);
    ASSERT_EQ(range, range_by_the_rfc(header, size)) << header << " of " << size;
    parts += range && range->length > 0 ? 1 : 0;
  }
  EXPECT_GT(parts, 500);
}

}  // namespace
}  // namespace dkv::http
