// Reads when a token is to expire, for the CLI and the HTTP API.
//
//   expiry = "never" | duration | date | date "T" time zone       RFC 3339; a date alone begins in UTC
#pragma once

#include <ctime>
#include <optional>
#include <string>

#include "gateway/text/duration_text.hpp"
#include "messages/user.hpp"

namespace dkv {

/// In Unix time. Nothing if the text is malformed, or the day does not exist.
inline std::optional<std::int64_t> parse_date(const std::string& text) {
  for (const char* format : {"%Y-%m-%d", "%Y-%m-%dT%H:%M:%S%z"}) {
    std::tm parts{};
    if (::strptime(text.c_str(), format, &parts) != text.c_str() + text.size()) continue;
    const std::tm given = parts;
    const std::time_t time = ::timegm(&parts);  // turns February 30 into a day in March
    if (parts.tm_mday == given.tm_mday) return time - given.tm_gmtoff;
  }
  return std::nullopt;
}

/// Returns a Unix time after `now`, or 0 for "never". Errors: bad_request.
inline Result<std::uint64_t> read_expiry(const std::string& text, std::uint64_t now) {
  if (text == "never") return std::uint64_t{0};
  const auto refuse = [&](const char* why) { return Error{Errc::bad_request, '"' + text + "\" " + why}; };
  const auto present = static_cast<std::int64_t>(now);
  std::optional<std::int64_t> time = parse_date(text);
  // A number without a unit may mean days, or a year.
  if (const auto duration = parse_duration(text, std::chrono::milliseconds(0)))
    time = present + std::chrono::ceil<std::chrono::seconds>(*duration).count();
  if (!time) return refuse("is not an expiry such as 90d, 12h, 2030-03-01, 2030-03-01T09:00:00Z or never");
  if (*time <= present) return refuse("is not in the future");
  if (static_cast<std::uint64_t>(*time) > kLatestExpiry) return refuse("is after the year 9999");
  return static_cast<std::uint64_t>(*time);
}

}  // namespace dkv
