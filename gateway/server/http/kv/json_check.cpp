#include "gateway/server/http/kv/json_check.hpp"

#include <charconv>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>

#include "gateway/text/utf8.hpp"

namespace dkv::http {

namespace {

/// Of an element's punctuation and number, on average.
constexpr std::size_t kOutlineBytesPerElement = 32;

/// The code unit of a "\uNNNN" that the text begins with.
std::optional<unsigned> escaped_code_unit(std::string_view text) {
  if (text.size() < 6 || !text.starts_with("\\u")) return std::nullopt;
  unsigned unit = 0;
  const char* const end = text.data() + 6;
  if (std::from_chars(text.data() + 2, end, unit, 16).ptr != end) return std::nullopt;
  return unit;
}

/// The length of the escape sequence that the text begins with, or 0 if it is invalid.
std::size_t json_escape_bytes(std::string_view text) {
  if (text.size() >= 2 && std::string_view(R"("\/bfnrt)").find(text[1]) != std::string_view::npos) return 2;
  const auto unit = escaped_code_unit(text);
  if (!unit) return 0;
  if (*unit < 0xD800 || *unit > 0xDFFF) return 6;
  const unsigned low = escaped_code_unit(text.substr(6)).value_or(0);
  return *unit < 0xDC00 && low >= 0xDC00 && low <= 0xDFFF ? 12 : 0;
}

/// The position of the quote that ends the string which opens at `at`. Nothing if the string is invalid.
std::optional<std::size_t> json_string_end(std::string_view text, std::size_t at) {
  for (++at; at < text.size();) {
    const auto byte = static_cast<unsigned char>(text[at]);
    if (byte == '"') return at;
    const std::size_t bytes = byte == '\\' ? json_escape_bytes(text.substr(at)) : 1;
    if (byte < 0x20 || bytes == 0) break;
    at += bytes;
  }
  return std::nullopt;
}

}  // namespace

// The library judges the grammar on an outline, in which strings are empty and white space is one space.
JsonVerdict check_json(std::string_view text, const JsonLimits& limits) {
  std::string outline = " ";
  std::size_t depth = 0;
  std::size_t commas = 0;
  // The library skips a byte-order mark at the start only.
  for (std::size_t at = text.starts_with("\xEF\xBB\xBF") ? 3 : 0; at < text.size(); ++at) {
    const char c = text[at];
    if (c == ' ' || c == '\n' || c == '\r' || c == '\t') {
      if (outline.back() != ' ') outline += ' ';
      continue;
    }
    outline += c;
    if (c == '"') {
      const auto end = json_string_end(text, at);
      if (!end) return JsonVerdict::malformed;
      at = *end;
      outline += '"';
    }
    if (c == '[' || c == '{') ++depth;
    if ((c == ']' || c == '}') && depth > 0) --depth;
    if (c == ',') ++commas;
    if (depth > limits.depth || commas > limits.elements ||
        outline.size() > limits.elements * kOutlineBytesPerElement)
      return JsonVerdict::too_complex;
  }
  return is_utf8(text) && nlohmann::json::accept(outline) ? JsonVerdict::valid : JsonVerdict::malformed;
}

}  // namespace dkv::http
