#include "gateway/server/http/server/compression.hpp"

#include <algorithm>
#include <optional>
#include <string>

#include "gateway/server/http/admin/dashboard.hpp"

namespace dkv::http {

namespace {

/// A smaller body fits into one packet. A larger one has a large value, and would keep its thread too long.
constexpr std::size_t kMinGzipBytes = 1024;
constexpr std::size_t kMaxGzipBytes = std::size_t{2} << 20;

/// Whoever can add text to a compressed answer and see its length can guess the rest (BREACH). So keys and
/// values are not compressed under TLS, nor for another site's page, whose TLS may end at a proxy.
bool is_safe_to_compress(const Route& route, const Request& request) {
  const std::string_view path = route.path;
  if (path == kDashboardPrefix || path == "/v1/openapi.json" || path == "/metrics") return true;
  const bool is_other_site = request.fields.fetch_site.value_or("").ends_with("-site");
  return route.kind == Route::Kind::scan && !request.is_tls && !is_other_site;
}

void replace_header(Headers& headers, std::string_view name, const std::string& value) {
  headers.remove(name);
  headers.add(name, value);
}

/// Whether the coding, or else "*", has a weight above zero. Empty if the header has neither.
std::optional<bool> accepts_coding(std::string_view header, std::string_view wanted) {
  std::optional<bool> accepts_any;
  while (!header.empty()) {
    std::string_view item = header.substr(0, header.find(','));
    header.remove_prefix(std::min(item.size() + 1, header.size()));
    item.remove_prefix(std::min(item.find_first_not_of(" \t"), item.size()));
    const std::string_view coding = item.substr(0, item.find_first_of("; \t"));
    const std::size_t weight = item.find('=');
    const bool is_accepted = weight == item.npos || item.find_first_of("123456789", weight) != item.npos;
    if (same_name(coding, wanted)) return is_accepted;
    if (coding == "*") accepts_any = is_accepted;
  }
  return accepts_any;
}

}  // namespace

bool accepts_gzip(std::string_view header) { return accepts_coding(header, "gzip").value_or(false); }

bool prepare_for_gzip(const Route& route, const Request& request, Answer& answer) {
  const std::string tag(answer.headers.find("ETag"));
  const bool is_worthwhile =
      answer.status == 200 && answer.body.size() >= kMinGzipBytes && answer.body.size() <= kMaxGzipBytes;
  // With an ETag, the headers must not depend on the body: a 304 repeats them.
  if ((!is_worthwhile && tag.empty()) || !is_safe_to_compress(route, request)) return false;
  const std::string vary(answer.headers.find("Vary"));
  replace_header(answer.headers, "Vary", vary + (vary.empty() ? "" : ", ") + "Accept-Encoding");
  if (!accepts_gzip(request.fields.accept_encoding)) return false;
  // Most HTTP libraries accept gzip unasked, and it takes several times the CPU time of the scan itself.
  if (route.kind == Route::Kind::scan &&
      accepts_coding(request.fields.accept_encoding, "identity").value_or(true))
    return false;
  if (!tag.empty()) replace_header(answer.headers, "ETag", "W/" + tag);
  return is_worthwhile;
}

}  // namespace dkv::http
