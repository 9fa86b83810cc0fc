// The checks that the command line and the HTTP API make around a change of a user.
#pragma once

#include <algorithm>

#include "messages/result.hpp"
#include "messages/user.hpp"

namespace dkv {

/// Errors: not_found.
inline Result<User> find_user(const std::vector<User>& users, const std::string& name) {
  const auto found = std::ranges::find(users, name, &User::name);
  if (found == users.end()) return Error{Errc::not_found, "there is no user \"" + name + '"'};
  return *found;
}

/// Whether the argument of a grant or a revocation has a prefix or a role.
inline bool names_rights(const User& given) { return !given.grants.empty() || given.role != UserRole::user; }

/// Whether revoking the prefix removes a grant. A misspelt one would leave the access in place.
inline bool has_grant_under(const User& user, const std::string& prefix) {
  return std::ranges::any_of(user.grants, [&](const Grant& one) { return one.prefix.starts_with(prefix); });
}

}  // namespace dkv
