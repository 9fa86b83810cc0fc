// Reads a duration that must lie in a range, as the value of an option or of an admin route's parameter.
#pragma once

#include <chrono>
#include <string>

#include "messages/result.hpp"
#include "messages/text/duration_text.hpp"

namespace dkv {

/// What an option accepts.
struct DurationRange {
  std::chrono::milliseconds min;
  std::chrono::milliseconds max;
  const char* text;  // for the error: "from 1ms to 24h"
  bool allows_zero = false;
  /// Of a number without a unit. Zero refuses such a number, unless it is 0.
  std::chrono::milliseconds bare_unit = std::chrono::seconds(1);
};

/// Errors: bad_request.
inline Result<std::chrono::milliseconds> read_duration(const std::string& text, const DurationRange& range) {
  const auto time = parse_duration(text, range.bare_unit);
  if (time && (time->count() == 0 ? range.allows_zero : *time >= range.min && *time <= range.max))
    return *time;
  return Error{Errc::bad_request, '"' + text + "\" is not a duration " + range.text +
                                      ". Examples of units: 500ms, 30s, 1h30m, 7d"};
}

}  // namespace dkv
