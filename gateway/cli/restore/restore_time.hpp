// The argument of `restore --at`.
#pragma once

#include <cstdint>
#include <string>

#include "messages/result.hpp"

namespace dkv::cli {

struct RestoreTime {
  std::uint64_t unix_ms = 0;
  bool is_relative = false;  // the same text means another time when it is typed again
};

/// Accepts RFC 3339 with `T` or a space, where seconds, time, date or zone may be missing; `@` and Unix
/// seconds; and "10m ago" or "1 hour 30 minutes ago". A time without a zone is local. Errors: bad_request,
/// also for a time in the future and for a local time that daylight saving skips or repeats.
Result<RestoreTime> parse_restore_time(const std::string& text);

}  // namespace dkv::cli
