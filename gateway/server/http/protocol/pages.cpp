#include "gateway/server/http/protocol/pages.hpp"

#include <algorithm>

#include "topology/endpoint.hpp"

namespace dkv::http {

namespace {

constexpr std::string_view kButton =
    "<!doctype html>\n<meta charset=\"utf-8\">\n<title>distri-kv</title>\n"
    "<p>This URL changes a record. Another site may have sent you here, so please confirm.</p>\n"
    "<form method=\"post\">";
constexpr std::string_view kForwards = "<input type=\"hidden\" name=\"forward\" value=\"true\">";
constexpr std::string_view kButtonEnd = "<button>Confirm</button></form>\n";

std::string_view without_scheme(std::string_view origin) {
  const std::size_t at = origin.find("://");
  return at == std::string_view::npos ? std::string_view() : origin.substr(at + 3);
}

/// "[::1]:80" becomes "::1".
std::string_view name_in(std::string_view host) {
  if (host.starts_with('[')) return host.substr(1, host.find(']') - 1);
  return host.substr(0, host.find(':'));
}

/// Behind a proxy, Host and Origin may differ, or name a host that this node does not know. A page of another
/// origin is then recognized by the browser's word, or because it would need a preflight, which fails.
[[gnu::noinline]] bool is_same_origin_behind_proxy(const Request& request, std::string_view origin) {
  const Fields& fields = request.fields;
  if (origin == "null") return false;
  // Browsers send this only over HTTPS and to loopback, where a foreign name cannot be made to point.
  if (fields.fetch_site) return *fields.fetch_site == "same-origin";
  // Without a proxy, this is what DNS rebinding looks like.
  if (same_name(without_scheme(origin), fields.host.value_or(""))) return fields.is_proxied;
  const bool needs_preflight = request.method == "PUT" || request.method == "DELETE" ||
                               request.content_type.starts_with("application/json");
  return fields.claims_same_origin || (fields.is_proxied && needs_preflight);
}

[[gnu::noinline]] Answer another_site() {
  return error_answer(403, "cross_site",
                      "cross-site write refused; to allow this origin, start the node with --allow-origin");
}

[[gnu::noinline]] Answer foreign_host(std::string_view host) {
  return error_answer(
      403, "cross_site",
      "a browser may not use this node under a foreign host name; use localhost or an address, "
      "or start the node with --allow-origin http://" +
          std::string(host));
}

bool has_browser_agent(const Fields& fields) {
  return fields.user_agent && fields.user_agent->starts_with("Mozilla/");
}

/// Monitors often pose as browsers, and these paths show no data.
bool is_probe(const Target& target) { return target.path == "/healthz" || target.path == "/readyz"; }

/// Not an address, not without a dot, as an upstream of nginx, and not below a reserved top-level name.
bool could_site_own(std::string_view name) {
  if (parse_address(name) || name == "0.0.0.0") return false;
  if (name.ends_with('.')) name.remove_suffix(1);
  const std::size_t dot = name.rfind('.');
  if (dot == std::string_view::npos) return false;
  const std::string_view top = name.substr(dot);
  return !same_name(top, ".localhost") && !same_name(top, ".localdomain") && !same_name(top, ".internal");
}

/// So that who typed the address can do it.
[[gnu::noinline]] Answer ask_with_button(const Target& target) {
  const bool says_forward = target.query.find("forward") != std::string_view::npos;
  std::string page(kButton);
  if (!says_forward) page += kForwards;
  page += kButtonEnd;
  // No other page shows this one in a frame, under a button of its own.
  return {403,
          "text/html; charset=utf-8",
          std::move(page),
          {{"Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'"}}};
}

}  // namespace

Pages::Pages(std::vector<std::string> allowed, std::string own, bool is_local)
    : allowed_(std::move(allowed)), own_(std::move(own)), is_local_(is_local) {}

std::optional<Answer> Pages::refusal(const Request& request, const Target& target) const {
  const Fields& fields = request.fields;
  // In some browsers a script can replace User-Agent, but it cannot remove Accept-Language.
  if ((has_browser_agent(fields) || fields.has_accept_language) && !is_probe(target) &&
      may_be_rebound(request))
    return foreign_host(*fields.host);
  const bool is_read = request.is_read() || request.method == "OPTIONS";
  const bool writes_by_get = request.method == "GET" && (target.path == "/set" || target.path == "/delete");
  // Any page may open a WebSocket, and CORS does not apply to it.
  const bool opens_stream = fields.upgrade.asks_for_websocket && target.path == kCallStreamPath;
  if (is_read && !writes_by_get && !opens_stream) return std::nullopt;
  if (fields.origin) {
    if (is_allowed(*fields.origin) || is_ours(*fields.origin, fields.host.value_or(""))) return std::nullopt;
    if (is_same_origin_behind_proxy(request, *fields.origin)) return std::nullopt;
    return another_site();
  }
  if (!writes_by_get) return std::nullopt;  // browsers name the origin of all others
  const std::string_view site = fields.fetch_site.value_or("");
  if (site == "cross-site" || site == "same-site") return another_site();
  // Over plain HTTP a browser says nothing more of a GET, and an image in any page sends one.
  if (site.empty() && has_browser_agent(fields)) return ask_with_button(target);
  return std::nullopt;
}

std::string_view Pages::reader(const Fields& fields) const {
  return fields.origin && is_allowed(*fields.origin) ? *fields.origin : std::string_view();
}

/// DNS rebinding: a site points its own name at loopback, and its page can then read the answers, because
/// they have its origin. Beyond loopback, a node cannot know all the names that its users have for it.
[[gnu::noinline]] bool Pages::may_be_rebound(const Request& request) const {
  const Fields& fields = request.fields;
  if (!is_local_ || request.is_tls || !reader(fields).empty()) return false;
  // Sec-Fetch-Site with a foreign name has come through a proxy for HTTPS.
  if (fields.is_proxied || fields.has_lowercase_host || fields.fetch_site) return false;
  const std::string_view name = name_in(fields.host.value_or(""));
  if (!could_site_own(name) || same_name(name, own_)) return false;
  return std::ranges::none_of(allowed_, [&](const std::string& origin) {
    return origin == "*" || same_name(name_in(without_scheme(origin)), name);
  });
}

bool Pages::is_allowed(std::string_view origin) const {
  return std::any_of(allowed_.begin(), allowed_.end(),
                     [&](const std::string& one) { return one == "*" || same_name(one, origin); });
}

/// A page of this node. A foreign name may have been made to point here, and its page would be of the same
/// origin: so a name must be one that we know.
[[gnu::noinline]] bool Pages::is_ours(std::string_view origin, std::string_view host) const {
  if (host.empty() || !same_name(without_scheme(origin), host)) return false;
  const std::string_view name = name_in(host);
  return parse_address(name).has_value() || same_name(name, "localhost") || same_name(name, own_);
}

[[gnu::noinline]] void let_read(std::string_view origin, Answer& answer) {
  if (origin.empty()) return;
  // What a browser asks before it sends the request itself.
  if (const std::string methods(answer.headers.find("Allow")); !methods.empty()) {
    answer.headers.add("Access-Control-Allow-Methods", methods);
    answer.headers.add(
        "Access-Control-Allow-Headers",
        "Authorization, Content-Digest, Content-MD5, Content-Type, Digest, If-Match, "
        "If-None-Match, If-Range, "
        "Idempotency-Key, Last-Event-ID, Range, Repr-Digest, X-Job-Error, X-Session, X-Worker");
    answer.headers.add("Access-Control-Max-Age", "600");
  }
  answer.headers.add("Access-Control-Allow-Origin", origin);
  answer.headers.add(
      "Access-Control-Expose-Headers",
      "Accept-Ranges, Content-Range, ETag, Location, Retry-After, X-Heartbeat-Ms, X-Job-Id, X-Lease, "
      "X-Receipt, X-Session, X-Shard, X-Try, X-TTL-Ms");
  answer.headers.add("Vary", "Origin");
}

}  // namespace dkv::http
