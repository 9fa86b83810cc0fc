#include "gateway/server/http/access/authenticator.hpp"

#include <algorithm>
#include <openssl/crypto.h>

#include "gateway/server/http/access/watch_cookie.hpp"
#include "messages/codec/base64.hpp"

namespace dkv::http {

namespace {

Result<Caller> caller_of_token(const AccessControl& access, std::string_view token, Login& login) {
  const std::uint64_t generation = access.generation();  // before the lookup, or a change could be missed
  // In constant time: behind a proxy, the previous token may be another user's.
  const bool is_same = login.caller && login.generation == generation && login.token.size() == token.size() &&
                       CRYPTO_memcmp(login.token.data(), token.data(), token.size()) == 0;
  if (is_same) return login.caller;
  auto caller = access.by_token(token);
  if (!caller) return caller;
  // With a reference count of its own. All threads would contend for the user's, on every request.
  login = {std::string(token), Caller(std::make_shared<const Caller>(*caller), caller->get()), generation};
  return login.caller;
}

/// The password is the token, and the user name is ignored.
Result<Caller> caller_of_password(const AccessControl& access, const Request& request,
                                  std::string_view encoded, Login& login) {
  // A browser adds a remembered password to any site's form, even if --allow-origin allows every site.
  if (!request.is_read() && request.fields.is_from_page()) {
    return Error{Errc::forbidden,
                 "a browser cannot write with Basic authentication; send 'Authorization: Bearer TOKEN'"};
  }
  const std::string decoded = from_base64(encoded).value_or("");
  const std::size_t colon = decoded.find(':');
  if (colon == std::string::npos)
    return Error{Errc::unauthenticated, "Basic credentials must be NAME:TOKEN in base64"};
  return caller_of_token(access, std::string_view(decoded).substr(colon + 1), login);
}

Result<Caller> identify(const AccessControl& access, const Request& request, const Route* route,
                        Login& login) {
  if (request.fields.repeats_authorization)
    return Error{Errc::unauthenticated, "there are two Authorization headers"};
  if (const auto token = credentials_of(request.fields, "Bearer"))
    return caller_of_token(access, *token, login);
  // Elsewhere, other schemes are ignored: they may be meant for a proxy.
  if (route != nullptr && route->kind == Route::Kind::file) {
    if (const auto encoded = credentials_of(request.fields, "Basic"))
      return caller_of_password(access, request, *encoded, login);
  }
  if (route != nullptr && route->kind == Route::Kind::stream) {
    if (const auto ticket = find_watch_ticket(request.fields)) return redeem(access, *ticket, request.fields);
  }
  if (access.mode() == SecurityMode::allow) return Caller();
  return Error{Errc::unauthenticated, "this request needs a token: send 'Authorization: Bearer TOKEN'"};
}

bool needs_no_token(const Request& request, const Route* route) {
  if (request.fields.has_body) return false;  // strangers get no memory for bodies
  if (route != nullptr) return !route->rule.role;
  return request.method == "OPTIONS" && request.fields.origin && request.fields.is_preflight;
}

}  // namespace

std::optional<std::string_view> credentials_of(const Fields& fields, std::string_view scheme) {
  const std::string_view value = fields.authorization.value_or("");
  const std::size_t space = std::min(value.find(' '), value.size());
  if (!same_name(value.substr(0, space), scheme)) return std::nullopt;
  return value.substr(std::min(value.find_first_not_of(' ', space), value.size()));
}

const Caller& anonymous_caller() {
  static const Caller anonymous = std::make_shared<const User>(User{"(anonymous)"});
  return anonymous;
}

Result<Caller> authenticate(const AccessControl& access, const Request& request, const Route* route,
                            Login& login) {
  auto caller = identify(access, request, route, login);
  if (!caller && needs_no_token(request, route)) return anonymous_caller();
  return caller;
}

Result<Caller> authenticate_again(const AccessControl& access, Login& login) {
  if (login.generation == access.generation()) return login.caller;
  return caller_of_token(access, std::string(login.token), login);
}

}  // namespace dkv::http
