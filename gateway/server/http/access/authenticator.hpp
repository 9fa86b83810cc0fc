// Finds out who sent a request to a secure node, from its head alone.
#pragma once

#include <cstdint>
#include <string>

#include "gateway/server/http/routes.hpp"
#include "topology/access/access_control.hpp"

namespace dkv::http {

/// A connection's last accepted token, so that its next request needs no hash and no lock.
struct Login {
  std::string token;
  Caller caller;
  std::uint64_t generation = 0;  // of the AccessControl
};

/// What follows the scheme in Authorization. Nothing for another scheme.
std::optional<std::string_view> credentials_of(const Fields& fields, std::string_view scheme);

/// The caller of a request that needs no token and has no valid one. It has no rights.
const Caller& anonymous_caller();

/// `route` is null for an unknown path or method. The caller is null only in mode allow, for a request
/// without credentials. Errors: unauthenticated; unavailable; forbidden for a browser's write with a
/// password.
Result<Caller> authenticate(const AccessControl& access, const Request& request, const Route* route,
                            Login& login);
/// The present user of the token that `login` has accepted last. Errors: unauthenticated, unavailable.
Result<Caller> authenticate_again(const AccessControl& access, Login& login);

}  // namespace dkv::http
