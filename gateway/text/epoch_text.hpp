// An epoch as decimal digits. It has 16 of them, and a node writes the same few epochs into nearly every
// reply, so each thread keeps their text.
#pragma once

#include <algorithm>
#include <array>
#include <charconv>
#include <cstddef>
#include <cstdint>

#include "messages/ids.hpp"

namespace dkv {

inline constexpr std::size_t kMaxEpochDigits = 20;

/// Returns the end of the digits. It may overwrite kMaxEpochDigits bytes, whatever their number.
inline char* write_epoch(char* target, Epoch epoch) {
  struct Text {
    std::uint64_t epoch = 0;
    std::uint32_t size = 1;
    std::array<char, kMaxEpochDigits> digits{'0'};
  };
  constexpr std::size_t kKeptEpochs = 16;
  static thread_local constinit std::array<Text, kKeptEpochs> kept{};
  Text& text = kept[epoch.value % kKeptEpochs];
  if (text.epoch != epoch.value) {
    char* const first = text.digits.data();
    text.epoch = epoch.value;
    text.size =
        static_cast<std::uint32_t>(std::to_chars(first, first + kMaxEpochDigits, epoch.value).ptr - first);
  }
  std::ranges::copy(text.digits, target);
  return target + text.size;
}

}  // namespace dkv
