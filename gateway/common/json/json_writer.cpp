#include "gateway/common/json/json_writer.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <charconv>
#include <cstring>
#include <nlohmann/json.hpp>
#include <utility>
#if defined(__x86_64__)
#include <tmmintrin.h>
#endif

#include "gateway/text/epoch_text.hpp"
#include "gateway/text/utf8.hpp"
#include "messages/codec/base64.hpp"

namespace dkv::http {

namespace {

constexpr std::size_t kBlockBytes = 16;
using Block [[gnu::vector_size(kBlockBytes)]] = std::int8_t;

/// Whether the bytes are ASCII and need no escapes.
bool is_plain_block(const char* bytes) {
  Block block;
  std::memcpy(&block, bytes, sizeof block);
  const Block special = (block < ' ') | (block == '"') | (block == '\\');  // signed, so also above 0x7F
  const auto halves = std::bit_cast<std::array<std::uint64_t, 2>>(special);
  return (halves[0] | halves[1]) == 0;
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

/// The first eight bytes of `input` are text, and the next is a backslash.
[[gnu::target("ssse3")]] char* shuffle_into(char* out, __m128i input, std::uint8_t mask) {
  const EscapeShuffle& shuffle = kEscapeShuffles[mask];
  const __m128i escaped = _mm_shuffle_epi8(input, std::bit_cast<__m128i>(shuffle.from));
  std::memcpy(out, &escaped, sizeof(escaped));
  return out + shuffle.size;
}

/// As escape_each_byte(). A value that is JSON itself has a quote in almost every block.
[[gnu::target("ssse3"), gnu::flatten]] char* escape_by_shuffles(std::string_view text, char* out,
                                                                unsigned& bits) {
  const __m128i backslashes = _mm_set1_epi8('\\');
  for (; text.size() >= kBlockBytes; text.remove_prefix(kBlockBytes)) {
    __m128i bytes;
    std::memcpy(&bytes, text.data(), sizeof bytes);
    if (_mm_movemask_epi8(_mm_cmplt_epi8(bytes, _mm_set1_epi8(' '))) != 0) {  // signed, so also above 0x7F
      out = escape_each_byte(text.substr(0, kBlockBytes), out, bits);
      continue;
    }
    const int mask = _mm_movemask_epi8(
        _mm_or_si128(_mm_cmpeq_epi8(bytes, _mm_set1_epi8('"')), _mm_cmpeq_epi8(bytes, backslashes)));
    out = shuffle_into(out, _mm_unpacklo_epi64(bytes, backslashes), static_cast<std::uint8_t>(mask));
    out = shuffle_into(out, _mm_unpackhi_epi64(bytes, backslashes), static_cast<std::uint8_t>(mask >> 8));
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
  // The last block overlaps the one before it.
  const bool ends_plain =
      size != 0 && size + kBlockBytes > text.size() && is_plain_block(&text[text.size() - kBlockBytes]);
  return ends_plain ? text.size() : size;
}

}  // namespace

std::size_t JsonWriter::added_by_escapes(std::string_view text) {
  std::size_t size = 0;
  for (const char c : text) size += kEscapedBytes[static_cast<std::uint8_t>(c)].size;
  return size - text.size();
}

JsonWriter::JsonWriter(std::size_t expected_bytes) {
  text_.reserve(expected_bytes);
  next_ = end_ = text_.data();
  append("{");
}

/// A string can only be extended with zeros. Doing that in steps keeps the bytes in the processor's cache.
[[gnu::noinline]] void JsonWriter::grow(std::size_t bytes) {
  constexpr std::size_t kStepBytes = std::size_t{16} << 10;
  const std::size_t written = size();
  text_.resize(written);
  text_.reserve(written + bytes);
  text_.resize(std::min(text_.capacity(), written + bytes + kStepBytes));
  next_ = text_.data() + written;
  end_ = text_.data() + text_.size();
}

void JsonWriter::open_object() {
  separate();
  append("{");
}

void JsonWriter::open_object(std::string_view name) {
  begin_field(name);
  append("{");
}

void JsonWriter::open_array(std::string_view name) {
  begin_field(name);
  append("[");
}

void JsonWriter::boolean(std::string_view name, bool value) {
  begin_field(name);
  append(value ? "true" : "false");
}

void JsonWriter::number(std::string_view name, std::uint64_t value) {
  begin_field(name);
  append_number(value);
}

void JsonWriter::plain_text(std::string_view name, std::string_view value) {
  begin_field(name);
  append("\"");
  append(value);
  append("\"");
}

bool JsonWriter::try_text(std::string_view name, std::string_view value, std::size_t max_escape_bytes) {
  const std::size_t before = size();
  begin_field(name);
  if (append_escaped(value, max_escape_bytes)) return true;
  next_ = text_.data() + before;
  return false;
}

[[gnu::noinline]] void JsonWriter::text(std::string_view name, std::string_view value) {
  if (try_text(name, value, SIZE_MAX)) return;
  begin_field(name);
  append(nlohmann::json(value).dump(-1, ' ', false, nlohmann::json::error_handler_t::replace));
}

void JsonWriter::bytes(std::string_view name, std::string_view value) {
  if (!try_text(name, value, SIZE_MAX)) base64(name, value);
}

[[gnu::noinline]] void JsonWriter::base64(std::string_view name, std::string_view value) {
  plain_text(std::string(name) + "_b64", to_base64(value));
}

void JsonWriter::etag(const Position& version) {
  separate();
  append(R"("etag":"\")");
  if (static_cast<std::size_t>(end_ - next_) < kMaxEpochDigits) grow(kMaxEpochDigits);
  next_ = write_epoch(next_, version.epoch);
  append("-");
  append_number(version.seq.value);
  append(R"(\"")");
}

std::string JsonWriter::finish() && {
  append("}\n");
  text_.resize(size());
  return std::move(text_);
}

void JsonWriter::separate() {
  if (next_[-1] != '{' && next_[-1] != '[') append(",");
}

void JsonWriter::begin_field(std::string_view name) {
  separate();
  append("\"");
  append(name);
  append("\":");
}

void JsonWriter::append_number(std::uint64_t value) {
  constexpr std::ptrdiff_t kMaxDigits = 20;
  if (end_ - next_ < kMaxDigits) grow(kMaxDigits);
  next_ = std::to_chars(next_, end_, value).ptr;
}

/// Escapes in steps, so that the text grows only by what it needs.
bool JsonWriter::append_escaped(std::string_view value, std::size_t max_escape_bytes) {
  constexpr std::size_t kStepBytes = 512;
  std::array<char, kStepBytes * sizeof(EscapedByte)> buffer;
  std::size_t escape_bytes = 0;
  bool is_validated = false;
  append("\"");
  while (true) {
    const std::size_t plain = plain_bytes(value);
    append(value.substr(0, plain));
    value.remove_prefix(plain);
    if (value.empty()) break;
    const std::string_view step = value.substr(0, kStepBytes);
    unsigned bits = 0;
    const auto size = static_cast<std::size_t>(escape_json(step, buffer.data(), bits) - buffer.data());
    escape_bytes += size - step.size();
    if (escape_bytes > max_escape_bytes) return false;
    if (bits > 0x7F && !std::exchange(is_validated, true) && !is_utf8(value)) return false;
    append({buffer.data(), size});
    value.remove_prefix(step.size());
  }
  append("\"");
  return true;
}

}  // namespace dkv::http
