// The argument of --at, --since and --until.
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

/// Accepts what parse_time() does, and ages such as "1 hour 30 minutes ago". "yesterday" alone is 24 hours
/// ago. A time without a zone is local. Errors: bad_request, also for a time in the future.
Result<RestoreTime> parse_restore_time(const std::string& text);

}  // namespace dkv::cli
