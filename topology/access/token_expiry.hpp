// When a token expires, and how operators write and read that time. Times are Unix seconds.
#pragma once

#include <cstdint>
#include <string>

#include "messages/result.hpp"
#include "messages/rpc.hpp"
#include "topology/topology.hpp"

namespace dkv {

/// Commands and `status` warn for this long before a token expires. scripts/prometheus/alerts.yml has it too.
inline constexpr std::uint64_t kTokenWarningSeconds = std::uint64_t{14} * 86'400;

/// This machine's wall clock.
std::uint64_t unix_seconds();

inline bool has_expired(const User& user, std::uint64_t now) {
  return user.expires_at_s != 0 && user.expires_at_s <= now;
}
/// Also true once it has expired.
inline bool is_due_for_rotation(const User& user, std::uint64_t now) {
  return has_expired(user, now + kTokenWarningSeconds);
}

/// RFC 3339 in UTC, such as 2027-03-01T00:00:00Z.
std::string expiry_text(std::uint64_t time);
/// "the token of user shop expires at ...", or "expired at". REQUIRES: the token has an expiry.
std::string describe_expiry(const User& user, std::uint64_t now);

/// For add_user and rotate_token. `time` 0: the token never expires. A rotation without this call keeps the
/// expiry, so an older CLI cannot remove one.
void set_expiry(rpc::Control& command, std::uint64_t time);
/// The expiry of the token that the command gives to a user whose present token has the expiry `before`.
std::uint64_t expiry_after(const rpc::Control& command, std::uint64_t before);

/// Errors: bad_request, if the command is a rotation that keeps an expiry which has passed.
Result<void> check_new_token_works(const rpc::Control& command, const User& before, std::uint64_t now);

}  // namespace dkv
