#include "gateway/text/escaping.hpp"

#include <array>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <unistr.h>

#include "gateway/text/utf8.hpp"

namespace dkv {

namespace {

struct Character {
  ucs4_t code = 0;
  std::size_t bytes = 1;
};

Character first_character(std::string_view text) {
  Character first{static_cast<unsigned char>(text.front())};
  if (first.code < 0x80) return first;
  const auto* bytes = reinterpret_cast<const std::uint8_t*>(text.data());
  first.bytes = static_cast<std::size_t>(u8_mbtouc(&first.code, bytes, text.size()));
  return first;
}

bool is_control_character(ucs4_t code) {
  return code < 0x20 || (code >= 0x7F && code < 0xA0) || (code >= 0x2028 && code <= 0x202E) ||
         (code >= 0x2066 && code <= 0x2069);
}

std::string escape_byte(unsigned char byte) {
  if (byte == '\n') return "\\n";
  if (byte == '\t') return "\\t";
  if (byte == '\r') return "\\r";
  std::array<char, 5> text{};
  std::snprintf(text.data(), text.size(), "\\x%02x", static_cast<unsigned>(byte));
  return text.data();
}

}  // namespace

std::string escape_controls(std::string_view text, std::string_view kept) {
  const bool is_text = is_utf8(text);
  std::string escaped;
  while (!text.empty()) {
    const Character next =
        is_text ? first_character(text) : Character{static_cast<unsigned char>(text.front())};
    const bool is_unsafe = is_control_character(next.code) || (!is_text && next.code >= 0x80);
    if (is_unsafe && kept.find(text.front()) == std::string_view::npos) {
      for (const char byte : text.substr(0, next.bytes))
        escaped += escape_byte(static_cast<unsigned char>(byte));
    } else {
      escaped += text.substr(0, next.bytes);
    }
    text.remove_prefix(next.bytes);
  }
  return escaped;
}

std::string bash_quoted(std::string_view bytes) {
  std::string quoted;
  for (const char byte : bytes) {
    if (byte == '\\' || byte == '\'') quoted += '\\';
    quoted += byte;
  }
  return "$'" + escape_controls(quoted) + '\'';
}

std::string quoted_for_shell(std::string_view word) {
  constexpr std::string_view kPlain =
      "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-.,:/=@";
  if (!word.empty() && word.find_first_not_of(kPlain) == std::string::npos) return std::string(word);
  if (escape_controls(word) != word) return bash_quoted(word);
  std::string quoted = "'";
  for (const char letter : word) quoted += letter == '\'' ? std::string("'\\''") : std::string(1, letter);
  return quoted + '\'';
}

std::string escape_json_controls(std::string_view json) {
  std::string escaped;
  std::size_t copied = 0;
  for (std::size_t at = 0; at < json.size();) {
    const Character next = first_character(json.substr(at));
    // Below DEL, JSON has control characters only as white space between tokens.
    if (next.code >= 0x7F && is_control_character(next.code)) {
      std::array<char, 11> text{};
      std::snprintf(text.data(), text.size(), "\\u%04x", next.code);
      escaped.append(json.substr(copied, at - copied)).append(text.data());
      copied = at + next.bytes;
    }
    at += next.bytes;
  }
  escaped.append(json.substr(copied));
  return escaped;
}

std::string escaped_label(const std::string& name, const std::string& value) {
  std::string label = name + "=\"";
  for (const char c : escape_controls(value)) {
    if (c == '\\' || c == '"') label += '\\';
    label += c;
  }
  return label + '"';
}

}  // namespace dkv
