#include "gateway/json/json_writer.hpp"

#include <array>
#include <bit>
#include <charconv>
#include <cstring>
#include <nlohmann/json.hpp>
#include <utility>
#if defined(__x86_64__)
#include <tmmintrin.h>
#endif

#include "gateway/text/utf8.hpp"
#include "messages/codec/base64.hpp"

namespace dkv::http {

namespace {

constexpr std::size_t kBlockBytes = 16;  // at -O2, GCC vectorizes only loops of a fixed length

/// 1 or 0. It has no branches, so that a loop over it can use vector instructions.
constexpr std::uint8_t is_special_byte(char c) {
  const auto byte = static_cast<std::uint8_t>(c);
  return static_cast<std::uint8_t>(static_cast<int>(byte < 0x20) | static_cast<int>(byte > 0x7F) |
                                   static_cast<int>(c == '"') | static_cast<int>(c == '\\'));
}

bool is_plain_block(const char* block) {
  std::uint8_t special = 0;
  for (std::size_t i = 0; i < kBlockBytes; ++i) special |= is_special_byte(block[i]);
  return special == 0;
}

/// A byte as it stands in a JSON string. It is copied as one word, whatever its size.
struct EscapedByte {
  std::array<char, 7> text;
  std::uint8_t size;
};

constexpr auto kEscapedBytes = [] {
  constexpr std::string_view kShort = "\"\\\b\f\n\r\t";
  constexpr std::string_view kLetters = "\"\\bfnrt";
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::array<EscapedByte, 256> table{};
  for (std::size_t byte = 0; byte < table.size(); ++byte) table[byte] = {{static_cast<char>(byte)}, 1};
  for (std::size_t byte = 0; byte < 0x20; ++byte)
    table[byte] = {{'\\', 'u', '0', '0', kDigits[byte / 16], kDigits[byte % 16]}, 6};
  for (std::size_t i = 0; i < kShort.size(); ++i)
    table[static_cast<std::uint8_t>(kShort[i])] = {{'\\', kLetters[i]}, 2};
  return table;
}();

/// Returns the end of the output, which needs an EscapedByte of capacity for each byte. Adds the bits of the
/// bytes to `bits`.
char* escape_each_byte(std::string_view text, char* out, unsigned& bits) {
  unsigned seen = 0;
#pragma GCC unroll 4
  for (const char c : text) {
    const auto byte = static_cast<std::uint8_t>(c);
    std::memcpy(out, &kEscapedBytes[byte], sizeof(EscapedByte));
    out += kEscapedBytes[byte].size;
    seen |= byte;
  }
  bits |= seen;
  return out;
}

#if defined(__x86_64__)
constexpr std::size_t kShuffledBytes = 8;

/// Spreads eight bytes, with a backslash before each one in a mask. The backslash is input byte 8.
struct EscapeShuffle {
  std::array<std::uint8_t, 2 * kShuffledBytes> from;
  std::uint8_t size;
};

constexpr auto kEscapeShuffles = [] {
  std::array<EscapeShuffle, 256> table{};
  for (std::size_t mask = 0; mask < table.size(); ++mask) {
    EscapeShuffle& shuffle = table[mask];
    for (std::size_t i = 0; i < kShuffledBytes; ++i) {
      if ((mask >> i & 1) != 0) shuffle.from[shuffle.size++] = kShuffledBytes;
      shuffle.from[shuffle.size++] = static_cast<std::uint8_t>(i);
    }
  }
  return table;
}();

/// As escape_each_byte(). A value that is JSON itself has a quote in almost every block.
[[gnu::target("ssse3")]] char* escape_by_shuffles(std::string_view text, char* out, unsigned& bits) {
  const __m128i backslashes = _mm_set1_epi8('\\');
  for (; text.size() >= kShuffledBytes; text.remove_prefix(kShuffledBytes)) {
    const __m128i bytes = _mm_unpacklo_epi64(_mm_loadu_si64(text.data()), backslashes);
    if (_mm_movemask_epi8(_mm_cmplt_epi8(bytes, _mm_set1_epi8(' '))) != 0) {  // signed, so also above 0x7F
      out = escape_each_byte(text.substr(0, kShuffledBytes), out, bits);
      continue;
    }
    const __m128i marked =
        _mm_or_si128(_mm_cmpeq_epi8(bytes, _mm_set1_epi8('"')), _mm_cmpeq_epi8(bytes, backslashes));
    const EscapeShuffle& shuffle = kEscapeShuffles[static_cast<std::uint8_t>(_mm_movemask_epi8(marked))];
    const __m128i escaped = _mm_shuffle_epi8(bytes, std::bit_cast<__m128i>(shuffle.from));
    std::memcpy(out, &escaped, sizeof(escaped));
    out += shuffle.size;
  }
  return escape_each_byte(text, out, bits);
}
#endif

char* escape_json(std::string_view text, char* out, unsigned& bits) {
#if defined(__x86_64__)
  if (__builtin_cpu_supports("ssse3")) return escape_by_shuffles(text, out, bits);
#endif
  return escape_each_byte(text, out, bits);
}

/// The length of a start of the text that is ASCII and needs no escapes.
std::size_t plain_bytes(std::string_view text) {
  std::size_t size = 0;
  while (size + kBlockBytes <= text.size() && is_plain_block(text.data() + size)) size += kBlockBytes;
  while (size < text.size() && is_special_byte(text[size]) == 0) ++size;
  return size;
}

}  // namespace

std::size_t JsonWriter::added_by_escapes(std::string_view text) {
  std::size_t size = 0;
  for (const char c : text) size += kEscapedBytes[static_cast<std::uint8_t>(c)].size;
  return size - text.size();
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

bool JsonWriter::try_text(std::string_view name, std::string_view value, std::size_t max_escape_bytes) {
  const std::size_t before = text_.size();
  begin_field(name);
  if (append_escaped(value, max_escape_bytes)) return true;
  text_.resize(before);
  return false;
}

void JsonWriter::text(std::string_view name, std::string_view value) {
  if (try_text(name, value, SIZE_MAX)) return;
  begin_field(name);
  text_ += nlohmann::json(value).dump(-1, ' ', false, nlohmann::json::error_handler_t::replace);
}

void JsonWriter::bytes(std::string_view name, std::string_view value) {
  if (!try_text(name, value, SIZE_MAX)) base64(name, value);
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

/// Escapes in steps, so that the text grows only by what it needs.
bool JsonWriter::append_escaped(std::string_view value, std::size_t max_escape_bytes) {
  constexpr std::size_t kStepBytes = 512;
  std::array<char, kStepBytes * sizeof(EscapedByte)> buffer;
  std::size_t escape_bytes = 0;
  bool is_validated = false;
  text_ += '"';
  while (true) {
    const std::size_t plain = plain_bytes(value);
    text_.append(value.data(), plain);
    value.remove_prefix(plain);
    if (value.empty()) break;
    const std::string_view step = value.substr(0, kStepBytes);
    unsigned bits = 0;
    const auto size = static_cast<std::size_t>(escape_json(step, buffer.data(), bits) - buffer.data());
    escape_bytes += size - step.size();
    if (escape_bytes > max_escape_bytes) return false;
    if (bits > 0x7F && !std::exchange(is_validated, true) && !is_utf8(value)) return false;
    text_.append(buffer.data(), size);
    value.remove_prefix(step.size());
  }
  text_ += '"';
  return true;
}

}  // namespace dkv::http
