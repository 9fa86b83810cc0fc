// A user of a secure cluster. Users are part of the topology, so every node has all of them on disk.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace dkv {

/// Every topology change carries all users, so their size is limited.
inline constexpr std::size_t kMaxUsers = 1'000;
inline constexpr std::size_t kMaxGrants = 64;
inline constexpr std::size_t kMaxGrantBytes = std::size_t{256} << 10;  // all prefixes of all users

/// The last second of the year 9999.
inline constexpr std::uint64_t kLatestExpiry = 253'402'300'799;

inline constexpr std::size_t kTokenHashBytes = 32;
/// A CURVE key in Z85.
inline constexpr std::size_t kCurveKeyBytes = 40;

/// Each role includes the ones before it.
enum class UserRole : std::uint8_t {
  user = 0,     ///< the keys of its grants, and the topology
  monitor = 1,  ///< status and metrics
  admin = 2,    ///< everything
};

/// Write includes read: conditions, increments and deletes reveal what a key holds.
enum class Access : std::uint8_t { read = 0, write = 1 };

struct Grant {
  std::string prefix;  // empty: all keys
  Access access = Access::read;
  bool operator==(const Grant&) const = default;
};

struct User {
  std::string name;
  UserRole role = UserRole::user;
  std::vector<Grant> grants{};  // ordered by prefix, each once
  std::string token_hash{};     // SHA-256 of the token
  std::string public_key{};     // of the CURVE key that is derived from the token
  /// Format 8: the Unix time at which the token expires. 0: never.
  std::uint64_t expires_at_s = 0;
  bool operator==(const User&) const = default;
};

/// Who sent a request. Null: nobody was authenticated, because the port is open or the request is the node's.
using Caller = std::shared_ptr<const User>;

std::string_view name_of(UserRole role);
std::optional<UserRole> parse_role(std::string_view name);
std::string_view name_of(Access access);

}  // namespace dkv
