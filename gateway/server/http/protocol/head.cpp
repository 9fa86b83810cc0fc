#include "gateway/server/http/protocol/head.hpp"

#include <algorithm>
#include <array>
#include <bit>
#include <charconv>

#include "gateway/server/http/protocol/checksums.hpp"
#include "messages/codec/little_endian.hpp"

namespace dkv::http {

namespace {

[[gnu::noinline]] Refusal bad_head(std::string_view message) {
  return {400, "bad_request", std::string(message)};
}

using ByteSet = std::array<bool, 256>;

/// Letters, digits and `others`.
constexpr ByteSet alphanumerics_and(std::string_view others) {
  ByteSet set{};
  for (std::size_t c = 'a'; c <= 'z'; ++c) set[c] = set[c - 32] = true;
  for (std::size_t c = '0'; c <= '9'; ++c) set[c] = true;
  for (const char c : others) set[static_cast<unsigned char>(c)] = true;
  return set;
}
constexpr ByteSet kTokenBytes = alphanumerics_and("!#$%&'*+-.^_`|~");  // RFC 9110, 5.6.2
constexpr ByteSet kHostBytes = alphanumerics_and(".-_~%!$&'()*+,;=");

/// The first byte that is not in `set`. The line's CR ends the search at the latest.
const char* skip(const char* at, const ByteSet& set) {
  while (set[static_cast<unsigned char>(*at)]) ++at;
  return at;
}

/// The first byte that is below `least` or is DEL. The line's CR ends the search at the latest.
const char* skip_printable(const char* at, const char* end, unsigned char least) {
  constexpr std::uint64_t kEach = 0x0101'0101'0101'0101;
  for (; end - at >= 8; at += 8) {
    // A subtraction sets the high bit of the first byte that is too small.
    const auto word = get_little_endian<std::uint64_t>({at, 8});
    const std::uint64_t found =
        ((word - kEach * least) | ((word ^ kEach * 0x7f) - kEach)) & ~word & kEach * 0x80;
    if (found != 0) return at + std::countr_zero(found) / 8;
  }
  while (static_cast<unsigned char>(*at) >= least && *at != 0x7f) ++at;
  return at;
}

/// Whether a comma-separated header value holds `token`.
bool holds_token(std::string_view value, std::string_view token) {
  while (!value.empty()) {
    const auto comma = value.find(',');
    if (same_name(trim_blanks(value.substr(0, comma)), token)) return true;
    value = comma == value.npos ? std::string_view() : value.substr(comma + 1);
  }
  return false;
}

/// uri-host [ ":" port ] (RFC 9110, 7.2). Both parts may be empty. White space or CR follows `value`.
bool is_host_field(std::string_view value) {
  const char* at = value.data();
  if (*at == '[') {
    do {
      at = skip(at + 1, kHostBytes);
    } while (*at == ':');
    if (*at++ != ']') return false;
  } else {
    at = skip(at, kHostBytes);
  }
  if (*at == ':') {
    do {
      ++at;
    } while (*at >= '0' && *at <= '9');
  }
  return at == value.data() + value.size();
}

/// Several lines of a list field mean the same as one line with commas (RFC 9110, 5.3).
[[gnu::noinline]] void add_to_list(std::string_view value, std::optional<std::string_view>& field,
                                   std::shared_ptr<const std::string>& joined) {
  if (field && *field != value) {
    joined = std::make_shared<const std::string>(std::string(*field).append(", ").append(value));
    value = *joined;
  }
  field = value;
}

/// Reads one head; each step returns why it refuses, or nothing.
class HeadParser {
 public:
  HeadParser(std::string_view bytes, const HeadLimits& limits, Head& head)
      : at_(bytes.data()), end_(at_ + bytes.size()), limits_(limits), head_(head) {}

  std::optional<Refusal> parse();

 private:
  static bool is_line_end(const char* at) { return at[0] == '\r' && at[1] == '\n'; }
  std::optional<Refusal> request_line();
  Refusal wrong_request_line() const;
  std::optional<Refusal> header();
  std::optional<Refusal> finish();
  std::optional<Refusal> known_header(std::string_view name, std::string_view value);
  void connection_header(std::string_view value);
  void access_header(std::string_view name, std::string_view value);
  void upgrade_header(std::string_view name, std::string_view value);
  std::optional<Refusal> content_length(std::string_view value);
  static std::optional<Refusal> once(std::string_view name, std::string_view value,
                                     std::optional<std::string_view>& field);

  const char* at_;  // the start of the next line
  const char* const end_;
  const HeadLimits& limits_;
  Head& head_;
  bool has_length_ = false;
  bool has_host_ = false;
  bool has_type_ = false;
  bool asked_keep_alive_ = false;
  bool asked_close_ = false;
};

std::optional<Refusal> HeadParser::parse() {
  if (is_line_end(at_)) at_ += 2;
  if (auto refusal = request_line()) return refusal;
  while (!is_line_end(at_)) {
    if (auto refusal = header()) return refusal;
  }
  return finish();
}

std::optional<Refusal> HeadParser::request_line() {
  const char* const method_end = skip(at_, kTokenBytes);
  if (method_end == at_ || *method_end != ' ') return wrong_request_line();
  const char* const target_end = skip_printable(method_end + 1, end_, '!');
  head_.method = {at_, method_end};
  head_.target = {method_end + 1, target_end};
  constexpr std::string_view kEnd = " HTTP/1.1\r\n";
  const std::string_view rest(target_end, end_);
  const bool is_1_1 = rest.starts_with(kEnd);
  if (head_.target.empty() || (!is_1_1 && !rest.starts_with(" HTTP/1.0\r\n"))) return wrong_request_line();
  head_.http_1_0 = head_.fields.is_proxied = !is_1_1;
  at_ = target_end + kEnd.size();
  return std::nullopt;
}

/// Finds out what is wrong with it.
[[gnu::noinline]] Refusal HeadParser::wrong_request_line() const {
  const std::string_view rest(at_, end_);
  const std::string_view line = rest.substr(0, rest.find("\r\n"));
  const auto first = line.find(' ');
  const auto last = line.rfind(' ');
  if (first == last) return bad_head("the request line must have the form METHOD TARGET HTTP/1.1");
  if (first == 0 || skip(at_, kTokenBytes) != at_ + first)
    return bad_head("the request method contains invalid characters");
  if (last == first + 1 || skip_printable(at_ + first + 1, end_, '!') != at_ + last)
    return bad_head("the request target contains a space or control character: percent-encode it");
  if (line.substr(last + 1).starts_with("HTTP/"))
    return {505, "http_version_not_supported", "unsupported HTTP version; use HTTP/1.1 or HTTP/1.0"};
  return bad_head("the request line must end with HTTP/1.1");
}

std::optional<Refusal> HeadParser::header() {
  const char* const colon = skip(at_, kTokenBytes);
  if (colon == at_ || *colon != ':') {
    return bad_head(
        "a header must have the form 'Name: value', without a space before the colon or the name");
  }
  const char* value_end = colon;
  do {
    value_end = skip_printable(value_end + 1, end_, ' ');
  } while (*value_end == '\t');
  if (!is_line_end(value_end)) return bad_head("a header value contains a control character");
  const std::string_view name(at_, colon);
  at_ = value_end + 2;
  return known_header(name, trim_blanks({colon + 1, value_end}));
}

std::optional<Refusal> HeadParser::known_header(std::string_view name, std::string_view value) {
  if (same_name(name, "Content-Length")) return content_length(value);
  if (same_name(name, "Transfer-Encoding")) {
    if (head_.chunked) return bad_head("there are two Transfer-Encoding headers");
    if (!same_name(value, "chunked")) {
      return Refusal{411, "length_required", "unsupported Transfer-Encoding; use chunked or Content-Length"};
    }
    head_.chunked = head_.fields.is_stream = true;
    return std::nullopt;
  }
  if (same_name(name, "Content-Encoding")) {
    return Refusal{415, "unsupported_encoding", "Content-Encoding is not supported; send the body unencoded"};
  }
  if (same_name(name, "Expect")) {
    if (!same_name(value, "100-continue")) {
      return Refusal{417, "expectation_failed", "unsupported Expect header; only 100-continue is supported"};
    }
    head_.expect_continue = true;
  } else if (same_name(name, "Connection")) {
    connection_header(value);
  } else if (same_name(name, "Host")) {
    if (has_host_) return bad_head("there are two Host headers");
    if (!is_host_field(value)) return bad_head("the Host header must be HOST or HOST:PORT");
    has_host_ = true;
    head_.fields.host = value;
    head_.fields.has_lowercase_host = name.front() == 'h';
  } else if (same_name(name, "Content-Type")) {
    if (has_type_) return bad_head("there are two Content-Type headers");
    has_type_ = true;
    head_.content_type = value;
  } else if (same_name(name, "Content-Range")) {
    head_.fields.content_range = value;
  } else if (same_name(name, "Sec-Fetch-Site")) {
    head_.fields.fetch_site = value;
  } else if (same_name(name, "Origin")) {
    return once(name, value, head_.fields.origin);
  } else if (same_name(name, "User-Agent")) {
    head_.fields.user_agent = value;
  } else if (same_name(name, "If-Match")) {
    add_to_list(value, head_.fields.if_match, head_.joined_if_match);
  } else if (same_name(name, "If-None-Match")) {
    add_to_list(value, head_.fields.if_none_match, head_.joined_if_none_match);
  } else if (same_name(name, "Last-Event-ID")) {
    return once(name, value, head_.fields.last_event_id);
  } else if (same_name(name, "X-Session")) {
    return once(name, value, head_.fields.session);
  } else if (same_name(name, "Idempotency-Key")) {
    return once(name, value, head_.fields.idempotency_key);
  } else if (same_name(name, "X-Worker")) {
    head_.fields.worker = value;
  } else if (same_name(name, "X-Job-Error")) {
    head_.fields.job_error = value;
  } else if (same_name(name, "X-Same-Origin")) {
    head_.fields.claims_same_origin = true;
  } else if (same_name(name, "Via")) {
    head_.fields.is_proxied = true;
  } else if (same_name(name, "X-Forwarded-For")) {
    head_.fields.has_forwarded_for = true;
  } else if (is_checksum_field(name)) {
    if (same_name(name, "Content-MD5")) head_.fields.content_md5 = value;
    if (head_.fields.checksum_lines.empty()) head_.fields.checksum_lines = {name.data(), end_};
  } else if (same_name(name, "If")) {
    head_.fields.has_webdav_if = true;
  } else if (same_name(name, "Range")) {
    head_.fields.range = head_.fields.range ? "" : value;
  } else if (same_name(name, "If-Range")) {
    head_.fields.if_range = head_.fields.if_range ? "" : value;
  } else if (same_name(name, "Accept-Encoding")) {
    head_.fields.accept_encoding = value;
  } else if (same_name(name, "Accept-Language")) {
    head_.fields.has_accept_language = true;
  } else {
    access_header(name, value);
  }
  return std::nullopt;
}

/// Refuses nothing, because an open node ignores these headers.
void HeadParser::access_header(std::string_view name, std::string_view value) {
  Fields& fields = head_.fields;
  if (same_name(name, "Authorization")) {
    fields.repeats_authorization = fields.authorization.has_value();
    fields.authorization = value;
  } else if (same_name(name, "Cookie")) {
    if (value.find(kWatchCookiePrefix) != value.npos) fields.watch_cookies = value;
  } else if (same_name(name, "Access-Control-Request-Method")) {
    fields.is_preflight = true;
  } else if (same_name(name, "Pragma")) {
    fields.has_pragma = true;
  } else {
    upgrade_header(name, value);
  }
}

void HeadParser::connection_header(std::string_view value) {
  asked_keep_alive_ = asked_keep_alive_ || holds_token(value, "keep-alive");
  if (same_name(value, "keep-alive")) return;
  asked_close_ = asked_close_ || holds_token(value, "close");
  if (holds_token(value, "upgrade")) head_.fields.upgrade.is_in_connection = true;
}

void HeadParser::upgrade_header(std::string_view name, std::string_view value) {
  auto& upgrade = head_.fields.upgrade;
  if (same_name(name, "Upgrade")) {
    upgrade.asks_for_websocket = !head_.http_1_0 && holds_token(value, "websocket");
  } else if (same_name(name, "Sec-WebSocket-Key")) {
    upgrade.key = value;
  } else if (same_name(name, "Sec-WebSocket-Version")) {
    upgrade.is_version_13 = value == "13";
  }
}

std::optional<Refusal> HeadParser::once(std::string_view name, std::string_view value,
                                        std::optional<std::string_view>& field) {
  if (field) return bad_head("there are two " + std::string(name) + " headers");
  field = value;
  return std::nullopt;
}

std::optional<Refusal> HeadParser::content_length(std::string_view value) {
  if (has_length_) return bad_head("there are two Content-Length headers");
  has_length_ = true;
  const char* const end = value.data() + value.size();
  const auto parsed = std::from_chars(value.data(), end, head_.content_length);
  if (value.empty() || parsed.ptr != end) return bad_head("Content-Length must be a decimal number");
  if (parsed.ec != std::errc() || head_.content_length > limits_.body_bytes) {
    return too_large_body(limits_, head_.content_length);
  }
  return std::nullopt;
}

std::optional<Refusal> HeadParser::finish() {
  if (!has_host_ && !head_.http_1_0) return bad_head("the Host header is missing");
  // Whoever stands between may go by the other: then one request would hide in another.
  if (head_.chunked && has_length_)
    return bad_head("send either Content-Length or Transfer-Encoding, not both");
  if (head_.chunked && head_.http_1_0)
    return bad_head("HTTP/1.0 does not support chunked bodies; send a Content-Length");
  head_.fields.has_body = head_.chunked || head_.content_length > 0;
  head_.keep_alive = !asked_close_ && (!head_.http_1_0 || asked_keep_alive_);
  if (head_.http_1_0) head_.expect_continue = false;  // RFC 9110, 10.1.1: such a client cannot mean it
  return std::nullopt;
}

}  // namespace

Refusal too_large_body(const HeadLimits& limits, std::size_t bytes) {
  return {413, "too_large",
          "the body is too large: at most " + std::to_string(limits.body_bytes) + " bytes are allowed",
          std::max(bytes, limits.body_bytes + 1)};
}

[[gnu::flatten]] std::variant<std::optional<std::size_t>, Refusal> HeadScanner::scan(std::string_view bytes) {
  while (true) {
    const auto end = bytes.find('\n', scanned_);
    const bool whole = end != bytes.npos;
    scanned_ = whole ? end + 1 : bytes.size();
    if (scanned_ - line_start_ > limits_.line_bytes || scanned_ > limits_.head_bytes) {
      if (lines_ == 0) {
        return Refusal{414, "uri_too_long",
                       "the request line is too long: send large values with PUT or POST"};
      }
      return Refusal{431, "headers_too_large", "the request headers are too large"};
    }
    if (!whole) return std::optional<std::size_t>();
    if (end == line_start_ || bytes[end - 1] != '\r') return bad_head("a line ends without CR LF");
    const bool empty = end - line_start_ == 1;
    const bool before_request_line = empty && line_start_ == 0;
    line_start_ = scanned_;
    if (before_request_line) continue;  // RFC 9112, 2.2: some clients end a body with a line of its own
    if (empty && lines_ == 0) return bad_head("the request line is empty");
    if (empty) return std::optional(scanned_);
    if (++lines_ > limits_.headers + 1) {
      return Refusal{431, "headers_too_large",
                     "too many headers: at most " + std::to_string(limits_.headers) + " are allowed"};
    }
  }
}

void HeadScanner::reset() { line_start_ = scanned_ = lines_ = 0; }

[[gnu::flatten]] std::variant<Head, Refusal> parse_head(std::string_view bytes, const HeadLimits& limits) {
  std::variant<Head, Refusal> parsed;
  if (auto refusal = HeadParser(bytes, limits, std::get<Head>(parsed)).parse()) parsed = std::move(*refusal);
  return parsed;
}

}  // namespace dkv::http
