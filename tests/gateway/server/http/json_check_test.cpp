#include "gateway/server/http/kv/json_check.hpp"

#include <gtest/gtest.h>
#include <nlohmann/json.hpp>
#include <random>
#include <string>
#include <vector>

namespace dkv::http {
namespace {

// Text that passes the check and fails to parse would cost the memory that the check is there to save.
TEST(JsonCheck, AgreesWithTheParser) {
  const std::vector<std::string> tokens = {"[",    "]", "{",  "}",     ",", ":",     "\n", " ",
                                           "true", "1", "-0", "1e999", "x", "\"k\"", "\"", "\xEF\xBB\xBF"};
  const std::vector<std::string> letters = {
      "a",       "\\n",     "\\\"",  "\\\\",    "\\", "\\x", "\\u0041", "\\ud83d",  "\\uDE00",     "\\udbff",
      "\\ue000", "\\u00g1", "\\u12", "\\u-123", "\n", "\"",  "\xFF",    "\xC3\xA4", "\xED\xA0\x80"};
  std::mt19937 random(1);
  int valid = 0;
  for (int round = 0; round < 20'000; ++round) {
    const bool is_string = round % 2 == 0;
    const auto& parts = is_string ? letters : tokens;
    std::string text = is_string ? "\"" : "";
    for (auto left = random() % 5; left > 0; --left) text += parts[random() % parts.size()];
    if (is_string) text += '"';
    const bool is_valid = nlohmann::json::accept(text);
    ASSERT_EQ(check_json(text, {8, 8}), is_valid ? JsonVerdict::valid : JsonVerdict::malformed) << text;
    valid += is_valid ? 1 : 0;
  }
  EXPECT_GT(valid, 2'000);
}

TEST(JsonCheck, LimitsTheStructureButNotStringsOrWhiteSpace) {
  const JsonLimits limits{2, 4};
  const std::string brackets(1000, '[');
  EXPECT_EQ(check_json("[[\"" + brackets + "\"]," + std::string(1000, '\n') + "1]", limits),
            JsonVerdict::valid);
  EXPECT_EQ(check_json("[[[]]]", limits), JsonVerdict::too_complex);
  EXPECT_EQ(check_json("[1,1,1,1,1,1]", limits), JsonVerdict::too_complex);
  EXPECT_EQ(check_json(std::string(1000, '1'), limits), JsonVerdict::too_complex);
}

}  // namespace
}  // namespace dkv::http
