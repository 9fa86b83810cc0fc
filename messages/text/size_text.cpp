#include "messages/text/size_text.hpp"

#include <array>
#include <cctype>
#include <charconv>
#include <cstddef>
#include <cstdio>

namespace dkv {

std::string format_size(std::uint64_t bytes) {
  constexpr std::array kUnits{"bytes", "KiB", "MiB", "GiB", "TiB"};
  auto value = static_cast<double>(bytes);
  std::size_t unit = 0;
  for (; value >= 1024 && unit + 1 < kUnits.size(); ++unit) value /= 1024;
  std::array<char, 32> text{};
  std::snprintf(text.data(), text.size(), unit == 0 ? "%.0f %s" : "%.1f %s", value, kUnits[unit]);
  return text.data();
}

std::optional<std::uint64_t> parse_size(std::string_view text, std::uint64_t bare_unit) {
  double number = 0;
  const char* const last = text.data() + text.size();
  const auto [end, failure] = std::from_chars(text.data(), last, number);
  std::string unit;
  for (const char letter : std::string_view(end, last)) {
    if (letter != ' ') unit += static_cast<char>(std::tolower(static_cast<unsigned char>(letter)));
  }
  std::uint64_t scale = unit.empty() ? bare_unit : unit == "b" || unit == "byte" || unit == "bytes" ? 1 : 0;
  int shift = 0;
  for (const std::string letter : {"k", "m", "g", "t", "p"}) {
    shift += 10;
    if (unit == letter || unit == letter + "b" || unit == letter + "i" || unit == letter + "ib")
      scale = std::uint64_t{1} << shift;
  }
  const double bytes = number * static_cast<double>(scale);
  if (failure != std::errc{} || scale == 0 || !(bytes >= 0 && bytes < 0x1p53)) return std::nullopt;
  return static_cast<std::uint64_t>(bytes);
}

}  // namespace dkv
