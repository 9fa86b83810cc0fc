// Reads a point in time, for every option and HTTP parameter that takes one. Case does not matter, and names
// are English.
//
//   time  = unix | [weekday] date [clock] [zone] | [weekday] day clock [zone] [year [zone]]
//         | ["today" | "yesterday"] [clock] [zone]
//   unix  = "@" seconds [fraction] | 10 digits [fraction] | 13, 16 or 19 digits
//   date  = 2026-03-01 | 2026/03/01 | 20260301T | day year
//   day   = 1 Mar | March 1
//   clock = 14:30 | 14:30:05.25 | 2:30 pm | 2pm | 143005, after 20260301T
//   zone  = abbreviation | ["UTC" | "GMT"] offset [the zone's name, which is ignored]
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "messages/result.hpp"

namespace dkv {

struct TimeContext {
  std::int64_t now_ms = 0;
  /// Whether this machine's time zone is the user's. Its abbreviations, such as IST, are then unambiguous.
  bool knows_local_zone = false;
  /// For a time that was copied from a log: a missing zone is local, a missing year is the latest in which
  /// the month has begun, and Unix time needs no "@". Otherwise these are errors, and a date alone is in UTC.
  bool fills_in = false;
};

/// In Unix milliseconds, rounded down. Nothing if the text does not look like a time.
/// Errors: bad_request if the time is ambiguous or does not exist.
Result<std::optional<std::int64_t>> parse_time(const std::string& text, const TimeContext& context);

/// In lowercase, without white space around it, and with plain spaces for non-breaking ones.
std::string normalized_time_text(std::string text);

}  // namespace dkv
