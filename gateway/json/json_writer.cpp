#include "gateway/json/json_writer.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <nlohmann/json.hpp>

#include "gateway/text/utf8.hpp"
#include "messages/codec/base64.hpp"

namespace dkv::http {

namespace {

constexpr bool needs_json_escape(char c) {
  return static_cast<unsigned char>(c) < 0x20 || c == '"' || c == '\\';
}

/// 1 or 0. It has no branches, so that a loop over it can use vector instructions.
constexpr std::uint8_t is_special_byte(char c) {
  const auto byte = static_cast<std::uint8_t>(c);
  return static_cast<std::uint8_t>(static_cast<int>(byte < 0x20) | static_cast<int>(byte > 0x7F) |
                                   static_cast<int>(c == '"') | static_cast<int>(c == '\\'));
}

void append_json_escape(std::string& text, char c) {
  constexpr std::string_view kShort = "\"\\\b\f\n\r\t";
  constexpr std::string_view kLetters = "\"\\bfnrt";
  constexpr std::string_view kDigits = "0123456789abcdef";
  text += '\\';
  if (const std::size_t at = kShort.find(c); at != std::string_view::npos) {
    text += kLetters[at];
    return;
  }
  const auto byte = static_cast<unsigned char>(c);
  text += "u00";
  text += kDigits[byte / 16U];
  text += kDigits[byte % 16U];
}

}  // namespace

bool is_plain_text(std::string_view text) {
  constexpr std::size_t kBlockBytes = 16;  // at -O2, GCC vectorizes only loops of a fixed length
  for (; text.size() >= kBlockBytes; text.remove_prefix(kBlockBytes)) {
    std::uint8_t special = 0;
    for (std::size_t i = 0; i < kBlockBytes; ++i) special |= is_special_byte(text[i]);
    if (special != 0) return false;
  }
  return std::ranges::none_of(text, [](char c) { return is_special_byte(c) != 0; });
}

JsonWriter::JsonWriter(std::size_t expected_bytes) {
  text_.reserve(expected_bytes);
  text_ += '{';
}

void JsonWriter::open_object() {
  separate();
  text_ += '{';
}

void JsonWriter::open_object(std::string_view name) {
  begin_field(name);
  text_ += '{';
}

void JsonWriter::open_array(std::string_view name) {
  begin_field(name);
  text_ += '[';
}

void JsonWriter::boolean(std::string_view name, bool value) {
  begin_field(name);
  text_ += value ? "true" : "false";
}

void JsonWriter::number(std::string_view name, std::uint64_t value) {
  begin_field(name);
  append_number(value);
}

void JsonWriter::plain_text(std::string_view name, std::string_view value) {
  begin_field(name);
  text_ += '"';
  text_ += value;
  text_ += '"';
}

void JsonWriter::text(std::string_view name, std::string_view value) {
  if (is_plain_text(value)) return plain_text(name, value);
  begin_field(name);
  if (is_utf8(value)) return append_escaped(value);
  text_ += nlohmann::json(value).dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

void JsonWriter::bytes(std::string_view name, std::string_view value) {
  if (is_plain_text(value)) return plain_text(name, value);
  if (!is_utf8(value)) return base64(name, value);
  begin_field(name);
  append_escaped(value);
}

void JsonWriter::base64(std::string_view name, std::string_view value) {
  plain_text(std::string(name) + "_b64", to_base64(value));
}

void JsonWriter::etag(const Position& version) {
  separate();
  text_ += R"("etag":"\")";
  append_number(version.epoch.value);
  text_ += '-';
  append_number(version.seq.value);
  text_ += R"(\"")";
}

std::string JsonWriter::finish() && {
  text_ += "}\n";
  return std::move(text_);
}

void JsonWriter::separate() {
  if (text_.back() != '{' && text_.back() != '[') text_ += ',';
}

void JsonWriter::begin_field(std::string_view name) {
  separate();
  text_ += '"';
  text_ += name;
  text_ += '"';
  text_ += ':';
}

void JsonWriter::append_number(std::uint64_t value) {
  std::array<char, 20> digits{};
  const char* const end = std::to_chars(digits.data(), digits.data() + digits.size(), value).ptr;
  text_.append(digits.data(), static_cast<std::size_t>(end - digits.data()));
}

void JsonWriter::append_escaped(std::string_view utf8) {
  text_ += '"';
  std::size_t written = 0;
  for (std::size_t at = 0; at < utf8.size(); ++at) {
    if (!needs_json_escape(utf8[at])) continue;
    text_ += utf8.substr(written, at - written);
    append_json_escape(text_, utf8[at]);
    written = at + 1;
  }
  text_ += utf8.substr(written);
  text_ += '"';
}

}  // namespace dkv::http
