// Reads when a token is to expire, for the CLI and the HTTP API.
//
//   expiry = "never" | duration | time       a time of day needs a zone; a date alone begins in UTC
#pragma once

#include <optional>
#include <string>

#include "gateway/text/duration_text.hpp"
#include "gateway/text/time_text.hpp"
#include "messages/operation.hpp"
#include "messages/user.hpp"

namespace dkv {

/// Returns a Unix time after `now`, or 0 for "never". See TimeContext for `knows_local_zone`.
/// Errors: bad_request.
inline Result<std::uint64_t> read_expiry(const std::string& text, std::uint64_t now,
                                         bool knows_local_zone = false) {
  if (text == "never") return std::uint64_t{0};
  const auto refuse = [&](const char* why) { return Error{Errc::bad_request, '"' + text + "\" " + why}; };
  const auto present = static_cast<std::int64_t>(now);
  const auto time_ms = parse_time(text, {present * 1000, knows_local_zone});
  if (!time_ms) return time_ms.error();
  std::optional<std::int64_t> time;
  if (*time_ms) time = **time_ms / 1000;
  // A number without a unit may mean days, or a year.
  if (const auto duration = parse_duration(text)) {
    if (auto checked = check_not_timestamp(static_cast<std::uint64_t>(duration->count())); !checked)
      return checked.error();
    time = present + std::chrono::ceil<std::chrono::seconds>(*duration).count();
  }
  if (!time) return refuse("is not an expiry such as 90d, 12h, 2030-03-01, 2030-03-01T09:00:00Z or never");
  if (*time <= present) return refuse("is not in the future");
  if (static_cast<std::uint64_t>(*time) > kLatestExpiry) return refuse("is after the year 9999");
  return static_cast<std::uint64_t>(*time);
}

}  // namespace dkv
