// The durations that several commands take.
#pragma once

#include <chrono>
#include <string>

#include "gateway/text/duration_text.hpp"
#include "messages/operation.hpp"

namespace dkv::cli {

inline constexpr DurationRange kWaitRange{std::chrono::milliseconds(1), std::chrono::milliseconds(kMaxTtlMs),
                                          "from 0 to 100 years", true};
inline constexpr DurationRange kLeaseTtlRange{std::chrono::milliseconds(kMinLeaseMs),
                                              std::chrono::milliseconds(kMaxLeaseMs),
                                              "from 2s to 24h, as the TTL of a lease must be"};

/// Like read_duration(), but it names a Unix time, in seconds or in milliseconds, as the mistake.
inline Result<std::chrono::milliseconds> read_ttl_in(const std::string& text, const DurationRange& range) {
  for (const auto bare_unit : {range.bare_unit, std::chrono::milliseconds(1)}) {
    const auto time = parse_duration(text, bare_unit).value_or(std::chrono::milliseconds(0));
    if (auto checked = check_not_timestamp(static_cast<std::uint64_t>(time.count())); !checked)
      return checked.error();
  }
  return read_duration(text, range);
}

/// Errors: bad_request.
inline Result<std::chrono::milliseconds> read_lease_ttl_option(const std::string& text) {
  return read_ttl_in(text, kLeaseTtlRange);
}

/// A duration, "forever" or "keep". Errors: bad_request.
inline Result<Ttl> read_ttl_option(const std::string& text) {
  if (auto ttl = parse_ttl(text)) return ttl;
  const auto time =
      read_ttl_in(text, {kWaitRange.min, kWaitRange.max, "from 1ms to 100 years, forever or keep"});
  if (!time) return time.error();
  return Ttl{Ttl::Kind::limited, static_cast<std::uint64_t>(time->count())};
}

}  // namespace dkv::cli
