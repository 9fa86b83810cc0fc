#include "messages/text/duration_text.hpp"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <cstdint>
#include <utility>

namespace dkv {

namespace {

constexpr double kMostDurationMs = 9e18;  // fits into 64 bits
/// Keeps the error of floating point from being rounded up, as in 1.1 * 1000.
constexpr double kDurationTolerance = 1e-14;

void skip_duration_spaces(std::string_view& text) {
  while (text.starts_with(' ') || text.starts_with('\t')) text.remove_prefix(1);
}

/// Removes the number with which `text` begins. Nothing if there is none, or it is negative.
std::optional<double> take_duration_number(std::string_view& text) {
  skip_duration_spaces(text);
  if (text.starts_with('+')) text.remove_prefix(1);
  double number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  text.remove_prefix(static_cast<std::size_t>(end - text.data()));
  return error == std::errc() && !std::signbit(number) ? std::optional(number) : std::nullopt;
}

/// Removes the letters with which `text` begins, and the spaces around them.
std::string_view take_duration_word(std::string_view& text) {
  skip_duration_spaces(text);
  const std::string_view word(text.begin(),
                              std::ranges::find_if(text, [](char c) { return c < 'a' || c > 'z'; }));
  text.remove_prefix(word.size());
  skip_duration_spaces(text);
  return word;
}

/// Zero for an unknown unit.
std::chrono::milliseconds duration_unit(std::string_view unit) {
  using namespace std::chrono_literals;
  static constexpr std::pair<std::string_view, std::chrono::milliseconds> kUnits[] = {
      {"second", 1s}, {"minute", 1min}, {"hour", 1h}, {"hr", 1h}, {"day", 24h}, {"week", 7 * 24h}};
  if (unit == "ms") return 1ms;
  if (unit.size() > 2 && unit.ends_with('s')) unit.remove_suffix(1);
  for (const auto& [name, length] : kUnits) {
    if (!unit.empty() && name.starts_with(unit)) return length;
  }
  return 0ms;
}

}  // namespace

std::optional<std::chrono::milliseconds> parse_duration(std::string_view text,
                                                        std::chrono::milliseconds bare_unit) {
  double total_ms = 0;
  for (bool is_first = true; is_first || !text.empty(); is_first = false) {
    const auto count = take_duration_number(text);
    const std::string_view name = take_duration_word(text);
    const bool is_bare = is_first && name.empty() && text.empty();
    const auto unit = is_bare ? bare_unit : duration_unit(name);
    if (!count || (unit.count() == 0 && !(is_bare && *count == 0))) return std::nullopt;
    total_ms += *count * static_cast<double>(unit.count());
  }
  if (!(total_ms <= kMostDurationMs)) return std::nullopt;
  return std::chrono::milliseconds(static_cast<std::int64_t>(std::ceil(total_ms * (1 - kDurationTolerance))));
}

}  // namespace dkv
