// The argument of `restore --at`.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "messages/result.hpp"

namespace dkv::cli {

struct RestoreTime {
  std::uint64_t unix_ms = 0;
  std::optional<std::int64_t> age_ms{};  // if it was given as one: the same text means another time later
};

/// Accepts RFC 3339 with `T` or a space, where seconds, time, date or zone may be missing; `@` and Unix
/// seconds; and "10m ago" or "1 hour 30 minutes ago". A time without a zone is local. Errors: bad_request,
/// also for a time in the future and for a local time that daylight saving skips or repeats.
Result<RestoreTime> parse_restore_time(const std::string& text);

}  // namespace dkv::cli
