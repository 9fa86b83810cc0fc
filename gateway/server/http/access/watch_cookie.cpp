#include "gateway/server/http/access/watch_cookie.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <ctime>
#include <openssl/crypto.h>
#include <openssl/hmac.h>

namespace dkv::http {

namespace {

/// The origin of a page that is not the node's own. Empty for the node's own pages and for programs. "null"
/// if the browser does not name it: a sandboxed page, or an image or link on another site.
std::string_view foreign_origin(const Fields& fields) {
  const std::string_view site = fields.fetch_site.value_or("none");
  if (site == "same-origin") return {};
  if (!fields.origin) return site == "none" ? "" : "null";
  return same_name(*fields.origin, "https://" + std::string(fields.host.value_or(""))) ? "" : *fields.origin;
}

/// Each origin has its own cookie, so that two applications do not replace each other's.
std::string cookie_name(std::string_view origin) {
  return std::string(kWatchCookiePrefix) + to_hex(hash_token(origin).substr(0, 4));
}

std::string set_cookie_value(std::string_view origin, const std::string& ticket, std::chrono::seconds age) {
  // Browsers that block third-party cookies still accept partitioned ones.
  return cookie_name(origin) + '=' + ticket + "; Max-Age=" + std::to_string(age.count()) +
         "; Path=/v1/watch; Secure; HttpOnly; SameSite=" + (origin.empty() ? "Strict" : "None; Partitioned");
}

std::string ticket_signature(const KeyPair& node_key, std::string_view claims, std::string_view origin) {
  const std::string text = std::string("distrikv watch ticket\n").append(claims).append("\n").append(origin);
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  unsigned size = 0;
  DKV_ASSERT(HMAC(EVP_sha256(), node_key.secret_key.data(), static_cast<int>(node_key.secret_key.size()),
                  reinterpret_cast<const unsigned char*>(text.data()), text.size(), digest.data(),
                  &size) != nullptr);
  return to_hex({reinterpret_cast<const char*>(digest.data()), size});
}

}  // namespace

Answer handle_watch_cookie(const Context& context, const Request& request, const Target& target) {
  if (const auto none = expect_no_parameters(target); !none) return answer_to(none.error());
  if (!request.body.empty()) return answer_to(no_body_expected());
  Answer answer{204, "", "", {}};
  if (request.caller == nullptr) return answer;  // this caller can watch without a cookie
  const std::string_view origin = foreign_origin(request.fields);
  if (origin == "null")
    return error_answer(403, "cross_site", "a page without an origin gets no watch cookie");
  answer.headers.add("Set-Cookie", request.method == "DELETE"
                                       ? set_cookie_value(origin, "", {})
                                       : watch_cookie(*context.options.access, *request.caller,
                                                      request.fields, std::chrono::system_clock::now()));
  return answer;
}

std::string watch_cookie(const AccessControl& access, const User& user, const Fields& fields,
                         std::chrono::system_clock::time_point now) {
  const std::string_view origin = foreign_origin(fields);
  const std::string claims = to_hex(user.public_key) + '.' +
                             std::to_string(std::chrono::system_clock::to_time_t(now + kWatchCookieLifetime));
  const std::string signature = ticket_signature(access.credentials()->keys.front(), claims, origin);
  return set_cookie_value(origin, claims + '.' + signature, kWatchCookieLifetime);
}

std::optional<std::string_view> find_watch_ticket(const Fields& fields) {
  if (!fields.watch_cookies) return std::nullopt;
  const std::string name = cookie_name(foreign_origin(fields)) + '=';
  const std::size_t at = fields.watch_cookies->find(name);
  if (at == std::string_view::npos) return std::nullopt;
  const std::string_view rest = fields.watch_cookies->substr(at + name.size());
  return rest.substr(0, rest.find(';'));
}

Result<Caller> redeem(const AccessControl& access, std::string_view ticket, const Fields& fields) {
  const std::string_view claims = ticket.substr(0, ticket.rfind('.'));
  const std::string_view signature = ticket.substr(std::min(claims.size() + 1, ticket.size()));
  const auto has_signed = [&](const KeyPair& key) {
    const std::string expected = ticket_signature(key, claims, foreign_origin(fields));
    return signature.size() == expected.size() &&
           CRYPTO_memcmp(signature.data(), expected.data(), expected.size()) == 0;
  };
  const auto credentials = access.credentials();
  const std::size_t dot = claims.find('.');
  std::time_t expires = 0;
  if (std::any_of(credentials->keys.begin(), credentials->keys.end(), has_signed))
    std::from_chars(claims.data() + dot + 1, claims.data() + claims.size(), expires);
  if (std::time(nullptr) >= expires) {
    return Error{Errc::unauthenticated, "the watch cookie is invalid or has expired: POST " +
                                            std::string(kWatchCookiePath) + " with a token for a new one"};
  }
  return access.by_key(from_hex(claims.substr(0, dot)));
}

}  // namespace dkv::http
