// The cookie with which a browser opens a watch, because EventSource cannot send Authorization.
//
// It holds a ticket, not the token: browsers send a cookie to every port of a host.
//
//   ticket = hex(user's public key) "." expiry in Unix time "." hex(HMAC-SHA-256)
//
// The HMAC is keyed with the node key, so every node accepts the ticket. It also covers the origin of the
// page that asked, so no other page can use the cookie, even if all origins are allowed. The public key
// changes with the token, so the ticket ends when the token is rotated, is removed or expires.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

#include "gateway/server/http/context.hpp"
#include "topology/access/access_control.hpp"

namespace dkv::http {

inline constexpr std::string_view kWatchCookiePath = "/v1/watch/cookie";
/// For opening watches. An open watch outlives it.
inline constexpr std::chrono::seconds kWatchCookieLifetime = std::chrono::hours(12);

/// POST sets the cookie, and DELETE clears it.
Answer handle_watch_cookie(const Context& context, const Request& request, const Target& target);

/// The Set-Cookie value for the page that sent `fields`.
std::string watch_cookie(const AccessControl& access, const User& user, const Fields& fields,
                         std::chrono::system_clock::time_point now);
/// The ticket in the cookie of the page that sent `fields`, if there is one.
std::optional<std::string_view> find_watch_ticket(const Fields& fields);
/// Errors: those of AccessControl::by_key().
Result<Caller> redeem(const AccessControl& access, std::string_view ticket, const Fields& fields);

}  // namespace dkv::http
