// The id of a lease, which keeps keys alive for as long as its holder renews it (actors/key_lease/README.md).
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "messages/ids.hpp"

namespace dkv {

inline constexpr std::uint64_t kMinLeaseMs = 2'000;
inline constexpr std::uint64_t kMaxLeaseMs = std::uint64_t{24} * 60 * 60 * 1000;

/// It is no secret: only the user who created a lease can use its id.
struct LeaseId {
  SlotId slot{};       // where the lease is stored
  Position version{};  // of its first record, so it never repeats (L2)
  std::uint64_t ttl_ms = 0;
  auto operator<=>(const LeaseId&) const = default;

  /// False for the default value, which stands for no lease.
  explicit operator bool() const { return ttl_ms != 0; }
};

/// "<slot>-<epoch>-<seq>-<ttl_ms>".
std::string to_string(const LeaseId& lease);
/// The inverse of to_string(). Nothing for any other text, or if the slot or the TTL is out of range.
std::optional<LeaseId> parse_lease(std::string_view text);

/// The key of the lease's record, and of the operations that renew, revoke or check it.
std::string lease_key(const LeaseId& lease);
/// The inverse of lease_key(). Nothing for any other key.
std::optional<LeaseId> lease_in(std::string_view key);

}  // namespace dkv
