// Reads the id or the TTL of a lease from a URL, a batch or a command line. Errors: bad_request.
#pragma once

#include <chrono>
#include <string_view>

#include "messages/operation.hpp"
#include "messages/text/duration_text.hpp"

namespace dkv {

inline Result<LeaseId> read_lease_id(std::string_view text) {
  if (const auto lease = parse_lease(text)) return *lease;
  return Error{Errc::bad_request, text.empty() ? "the lease id is empty"
                                               : "the lease id is malformed; pass it on as it was returned"};
}

inline Result<std::chrono::milliseconds> read_lease_ttl(std::string_view text) {
  if (const auto given = parse_duration(text)) {
    if (auto checked = check_not_timestamp(static_cast<std::uint64_t>(given->count())); !checked)
      return checked.error();
  }
  const auto ttl = parse_ttl(text);
  if (ttl && ttl->ms >= kMinLeaseMs && ttl->ms <= kMaxLeaseMs) return std::chrono::milliseconds(ttl->ms);
  return Error{Errc::bad_request, "the TTL of a lease must be a duration from 2s to 24h, such as 15s"};
}

}  // namespace dkv
