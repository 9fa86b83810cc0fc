// Reads the value of a command-line option that takes a duration. All programs use it.
//
//   duration = number | (number unit)+      spaces may stand between the parts
//   unit     = "ms" | the start of "second", "minute", "hour", "hr", "day" or "week", or their plurals
//
// Units are lowercase, because "1M" may mean a month. The APIs have the stricter parse_ttl().
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cmath>
#include <cstdlib>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "messages/result.hpp"

namespace dkv {

/// What an option accepts.
struct DurationRange {
  std::chrono::milliseconds min;
  std::chrono::milliseconds max;
  const char* text;  // for the error: "from 1ms to 24h"
  bool allows_zero = false;
  /// Of a number without a unit. Zero refuses such a number.
  std::chrono::milliseconds bare_unit = std::chrono::seconds(1);
};

namespace detail {
/// Zero for an unknown unit.
inline std::chrono::milliseconds duration_unit(std::string_view unit) {
  using namespace std::chrono_literals;
  constexpr std::array<std::pair<std::string_view, std::chrono::milliseconds>, 6> kUnits{
      {{"second", 1s}, {"minute", 1min}, {"hour", 1h}, {"hr", 1h}, {"day", 24h}, {"week", 7 * 24h}}};
  if (unit == "ms") return 1ms;
  if (unit.size() > 2 && unit.ends_with('s')) unit.remove_suffix(1);
  for (const auto& [name, length] : kUnits) {
    if (!unit.empty() && name.starts_with(unit)) return length;
  }
  return 0ms;
}
}  // namespace detail

/// Rounds to milliseconds. Nothing if the text is malformed, or is not zero but would be rounded to that.
inline std::optional<std::chrono::milliseconds> parse_duration(
    const std::string& text, std::chrono::milliseconds bare_unit = std::chrono::seconds(1)) {
  constexpr double kMostMs = 9e18;  // fits into 64 bits
  const auto skip = [&](std::string_view characters, std::size_t from) {
    return std::min(text.find_first_not_of(characters, from), text.size());
  };
  double total_ms = 0;
  std::size_t at = 0;
  do {
    char* number_end = nullptr;
    const double count = std::strtod(text.c_str() + at, &number_end);
    const auto number_size = static_cast<std::size_t>(number_end - text.c_str()) - at;
    const std::size_t unit_at = skip(" \t", at + number_size);
    const std::size_t unit_end = skip("abcdefghijklmnopqrstuvwxyz", unit_at);
    const bool is_bare = at == 0 && unit_at == text.size();
    const auto unit = is_bare ? bare_unit : detail::duration_unit(text.substr(unit_at, unit_end - unit_at));
    total_ms += count * static_cast<double>(unit.count());
    if (number_size == 0 || unit.count() == 0 || !(count >= 0 && total_ms <= kMostMs)) return std::nullopt;
    at = skip(" \t", unit_end);
  } while (at < text.size());
  const std::chrono::milliseconds time(std::llround(total_ms));
  return time.count() == 0 && total_ms > 0 ? std::nullopt : std::optional(time);
}

/// Errors: bad_request.
inline Result<std::chrono::milliseconds> read_duration(const std::string& text, const DurationRange& range) {
  const auto time = parse_duration(text, range.bare_unit);
  if (time && (time->count() == 0 ? range.allows_zero : *time >= range.min && *time <= range.max))
    return *time;
  return Error{Errc::bad_request, '"' + text + "\" is not a duration " + range.text +
                                      ". Examples of units: 500ms, 30s, 1h30m, 7d"};
}

}  // namespace dkv
