#include "gateway/cli/data/record_format.hpp"

#include <cstddef>
#include <cstdint>
#include <gtest/gtest.h>
#include <nlohmann/json.hpp>
#include <rapidcheck.h>
#include <string>
#include <vector>

#include "messages/codec/base64.hpp"

namespace dkv::cli {
namespace {

/// What the released programs write. The JSON library alone decides what is text.
std::string released_export_line(const rpc::ScanItem& item, bool keys_only) {
  nlohmann::ordered_json json;
  const auto set = [&](const std::string& name, const std::string& bytes) {
    try {
      (void)nlohmann::json(bytes).dump();
      json[name] = bytes;
    } catch (const nlohmann::json::exception&) {
      json[name + "_b64"] = to_base64(bytes);
    }
  };
  set(item.is_group() ? "prefix" : "key", item.key);
  if (item.is_group()) return json.dump() + '\n';
  if (!keys_only) set("value", item.value);
  json["version"] = to_string(item.version);
  if (item.ttl_ms != 0) json["ttl_ms"] = item.ttl_ms;
  if (!item.content_type.empty()) json["content_type"] = item.content_type;
  return json.dump() + '\n';
}

std::string new_export_line(const rpc::ScanItem& item, bool keys_only) {
  std::string line;
  append_json_line(line, item, keys_only);
  return line;
}

void expect_released_value(const std::string& value) {
  const rpc::ScanItem item{"k", {Epoch{1}, Seq{2}}, value};
  EXPECT_EQ(new_export_line(item, false), released_export_line(item, false));
}

/// Random bytes, or text with characters of every length and escape.
std::string pick_export_bytes() {
  if (*rc::gen::arbitrary<bool>()) return *rc::gen::arbitrary<std::string>();
  const std::vector<std::string> pieces{"a",    "\"",   "\\", "/",  "\n",     "\x1f",
                                        "\x7f", {'\0'}, "ö",  "दि", "\u2028", "😀"};
  std::string text;
  for (int left = *rc::gen::inRange(0, 30); left > 0; --left) text += *rc::gen::elementOf(pieces);
  return text;
}

TEST(RecordFormat, AnyRecordIsWrittenAsTheReleasesWriteIt) {
  EXPECT_TRUE(rc::check([](std::uint64_t epoch, std::uint64_t seq, std::uint64_t ttl_ms, bool keys_only) {
    const std::string type = *rc::gen::element<std::string>("", "text/css", R"(a/b; c="d\"e")");
    const rpc::ScanItem item{
        pick_export_bytes(), {Epoch{epoch}, Seq{seq}}, pick_export_bytes(), ttl_ms, type};
    RC_ASSERT(new_export_line(item, keys_only) == released_export_line(item, keys_only));
    const rpc::ScanItem group{item.key, {}, {}};
    RC_ASSERT(new_export_line(group, keys_only) == released_export_line(group, keys_only));
  }));
}

TEST(RecordFormat, EveryByteAndEveryEdgeOfUtf8IsWrittenAsTheReleasesWriteIt) {
  for (int first = 0; first < 256; ++first) {
    expect_released_value({static_cast<char>(first)});
    for (const char second : {'\x7f', '\x80', '\x8f', '\x90', '\x9f', '\xa0', '\xbf', '\xc0'}) {
      for (const char* rest : {"", "\x80", "\xbf", "a", "\x80\x80", "\xbf\xbf", "\x80\xc0", "\x80\x80\x80"})
        expect_released_value(std::string{static_cast<char>(first), second} + rest);
    }
  }
}

TEST(RecordFormat, LongValuesAreWrittenAsTheReleasesWriteThem) {
  for (const std::size_t size : {1023U, 1024U, 1025U, 5000U}) {
    expect_released_value(std::string(size, '\x01'));
    expect_released_value(std::string(size, 'a') + "😀");
    expect_released_value(std::string(size, 'a') + "\xf0\x9f");
  }
}

}  // namespace
}  // namespace dkv::cli
