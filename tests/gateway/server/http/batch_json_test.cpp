#include <gtest/gtest.h>
#include <nlohmann/json.hpp>
#include <random>
#include <string>
#include <vector>

#include "gateway/common/json/batch.hpp"
#include "gateway/common/json/json_writer.hpp"
#include "gateway/common/json/value_writer.hpp"
#include "gateway/text/json_bytes.hpp"

namespace dkv::http {
namespace {

std::string batch_with(const std::string& fields) { return R"({"operations":[{)" + fields + "}]}"; }

std::string batch_refusal(const std::string& body) {
  const auto request = read_batch(body);
  return request ? "" : request.error().message;
}

std::string random_text(std::mt19937& random, const std::vector<std::string>& letters) {
  std::string text(random() % 40, 'a');
  for (auto left = random() % 4; left > 0; --left) text += letters[random() % letters.size()];
  return text + std::string(random() % 20, 'z');
}

TEST(BatchJson, ReadsStringsAsAnotherParserDoes) {
  const std::vector<std::string> letters = {
      "a",       "\\n",     "\\\"",  "\\\\",    "\\", "\\x", "\\u0000", "\\ud83d",  "\\uDE00",     "\\udbff",
      "\\ue000", "\\u00g1", "\\u12", "\\u-123", "\n", "\"",  "\xFF",    "\xC3\xA4", "\xED\xA0\x80"};
  std::mt19937 random(1);
  for (int round = 0; round < 5'000; ++round) {
    const std::string quoted = '"' + random_text(random, letters) + '"';
    const auto request = read_batch(batch_with(R"("op":"put","key":"k","value":)" + quoted));
    ASSERT_EQ(request.has_value(), nlohmann::json::accept(quoted)) << quoted;
    if (!request) continue;
    ASSERT_EQ(request->operations.at(0).value, nlohmann::json::parse(quoted).get<std::string>());
  }
}

TEST(BatchJson, WritesStringsAsAnotherWriterDoes) {
  std::vector<std::string> letters = {"\xC3\xA4", "\xF0\x9F\x98\x80", "\xED\xA0\x80"};
  for (int byte = 0; byte < 256; ++byte) letters.emplace_back(1, static_cast<char>(byte));
  std::mt19937 random(1);
  for (int round = 0; round < 5'000; ++round) {
    const std::string text = random_text(random, letters);
    nlohmann::ordered_json tree = {{"text", text}};
    set_bytes(tree, "key", text);
    JsonWriter json(0);
    json.text("text", text);
    json.bytes("key", text);
    ASSERT_EQ(std::move(json).finish(),
              tree.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace) + "\n");
  }
}

TEST(BatchJson, WritesLongStringsWithAnyLetterAtAnyOffset) {
  for (const std::string letter : {"\"", "\x01", "\xF0\x9F\x98\x80", "\xF0\x9F", "\x80"}) {
    for (std::size_t offset = 0; offset < 1100; ++offset) {
      const std::string text = '\n' + std::string(offset, 'a') + letter + std::string(offset % 20, 'b');
      nlohmann::ordered_json tree = {{"first", true}};
      set_bytes(tree, "key", text);
      JsonWriter json(0);
      json.boolean("first", true);
      ASSERT_FALSE(json.try_text("key", text, 0));
      json.bytes("key", text);
      ASSERT_EQ(std::move(json).finish(), tree.dump() + "\n") << offset;
    }
  }
}

TEST(BatchJson, OnlyWrittenEscapesUseUpTheAllowance) {
  ValueWriter values;
  const auto is_text = [&](const std::string& value) {
    JsonWriter json(0);
    values.write(json, value);
    return std::move(json).finish().starts_with(R"({"value":)");
  };
  EXPECT_FALSE(is_text(std::string(std::size_t{1} << 19, '\0') + "\xFF"));
  EXPECT_TRUE(is_text(std::string(std::size_t{2} << 20, '\b')));
  EXPECT_TRUE(is_text(std::string(std::size_t{2} << 20, '\f')));
  EXPECT_FALSE(is_text("\n"));
}

TEST(BatchJson, ARefusalNamesItsCause) {
  const std::string increment = R"("op":"increment","key":"k","by":)";
  const std::vector<std::pair<std::string, std::string>> cases = {
      {"", "must be a JSON object"},
      {"[]", "must be a JSON object"},
      {batch_with(increment + "1") + "x", "not valid JSON"},
      {batch_with(increment + R"(1,"\u0062y":2)"), "the field 'by' is given twice"},
      {batch_with(increment + "[1]"), "'by' must be a signed 64-bit integer"},
      {batch_with(R"("op":"put","key":"k","value":{"on":[true]})"), "'value' must be a string"},
      {batch_with(increment + std::string(100, '[') + std::string(100, ']')), "nested too deeply"},
      {"[" + std::string(1 << 20, ','), "too many elements"},
      {"\\\"" + std::string(1 << 20, ','), "too many elements"},
      {batch_with(increment + "1.0"), "'by' must be a signed 64-bit integer"},
      {batch_with(increment + "9223372036854775808"), "'by' must be a signed 64-bit integer"},
      {batch_with(increment + "-9223372036854775809"), "must be a signed 64-bit integer"},
      {batch_with(increment + std::string(30, '9')), "must be a signed 64-bit integer"},
      {batch_with(increment + R"(1,"value":"v")"), "operation 0: unexpected field 'value'"},
      {batch_with(increment + R"(1,"":1)"), "unexpected field ''"},
      {batch_with(increment + R"(1,"key_b64":"aw==")"), "'key' is given twice: as text and as base64"},
      {batch_with("\"op\":\"get\",\"key\":\"\xFF\""), "not valid UTF-8"},
      {batch_with(R"("op":"get","key":"\ud800")"), "invalid escape"}};
  for (const auto& [body, cause] : cases)
    EXPECT_NE(batch_refusal(body).find(cause), std::string::npos) << cause << ": " << batch_refusal(body);
}

TEST(BatchJson, AcceptsAByteOrderMarkAFinalNulAndAnyWhiteSpace) {
  const std::string body = batch_with(R"("op":"get","key":"k")");
  EXPECT_EQ(batch_refusal("\xEF\xBB\xBF" + body), "");
  EXPECT_EQ(batch_refusal(body + '\0' + "}}:"), "");
  EXPECT_EQ(batch_refusal(std::string(1 << 20, '\n') + body), "");
}

TEST(BatchJson, AcceptsTheMostOperationsWithTheMostFields) {
  const std::string lowest = std::to_string(INT64_MIN);
  const std::string fields = R"("op":"increment","key_b64":"aw==","ttl":"1s","if_value":"[\"[\\","by":)" +
                             lowest + R"(,"min":)" + lowest + R"(,"max":)" + lowest;
  std::string all = fields;
  for (std::size_t i = 1; i < kMaxOperations; ++i) all += "},{" + fields;
  const auto request = read_batch(batch_with(all));
  ASSERT_TRUE(request.has_value());
  for (const Operation& operation : {request->operations.front(), request->operations.back()}) {
    EXPECT_EQ(operation.key, "k");
    EXPECT_EQ(operation.condition.value, "[\"[\\");
    EXPECT_EQ(operation.amount, INT64_MIN);
  }
  EXPECT_EQ(batch_refusal(batch_with(all + "},{" + fields)), "there are more than 4096 operations");
}

TEST(BatchJson, OperationsOutliveTheNextParse) {
  const auto first = read_batch(batch_with(R"("op":"put","key":"a","value":"b","content_type":"c/d")"));
  ASSERT_EQ(batch_refusal(batch_with(R"("op":"put","key":"w","value":"x","content_type":"y/z")")), "");
  const Operation& put = first->operations.at(0);
  EXPECT_EQ(std::string(put.key).append(put.value).append(put.content_type), "abc/d");
}

}  // namespace
}  // namespace dkv::http
