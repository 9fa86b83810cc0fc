#include "messages/codec/base64.hpp"

#include <array>
#include <climits>
#include <cstdint>
#include <openssl/evp.h>

#include "messages/result.hpp"

namespace dkv {

namespace {

constexpr std::string_view kAlphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
constexpr std::uint8_t kNone = 255;

constexpr std::array<std::uint8_t, 256> kNumbers = [] {
  std::array<std::uint8_t, 256> numbers{};
  numbers.fill(kNone);
  for (std::size_t i = 0; i < kAlphabet.size(); ++i)
    numbers[static_cast<unsigned char>(kAlphabet[i])] = static_cast<std::uint8_t>(i);
  return numbers;
}();

}  // namespace

std::string to_base64(std::string_view bytes) {
  DKV_ASSERT(bytes.size() < INT_MAX / 2);
  std::string text((bytes.size() + 2) / 3 * 4, '\0');
  // It also writes the string's final zero.
  EVP_EncodeBlock(reinterpret_cast<unsigned char*>(text.data()),
                  reinterpret_cast<const unsigned char*>(bytes.data()), static_cast<int>(bytes.size()));
  return text;
}

std::optional<std::string> from_base64(std::string_view text) {
  if (text.size() % 4 != 0) return std::nullopt;
  const std::size_t padding = text.ends_with("==") ? 2 : text.ends_with('=') ? 1 : 0;
  std::string bytes;
  bytes.reserve(text.size() / 4 * 3);
  std::uint32_t group = 0;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const bool is_padding = i >= text.size() - padding;
    const std::uint8_t number = is_padding ? 0 : kNumbers[static_cast<unsigned char>(text[i])];
    if (number == kNone) return std::nullopt;
    group = group << 6 | number;
    if (i % 4 != 3) continue;
    for (const int shift : {16, 8, 0}) bytes.push_back(static_cast<char>(group >> shift & 255));
    group = 0;
  }
  // Bits that the padding leaves over are zero, or two texts would mean the same.
  for (std::size_t i = 0; i < padding; ++i) {
    if (bytes.back() != '\0') return std::nullopt;
    bytes.pop_back();
  }
  return bytes;
}

}  // namespace dkv
