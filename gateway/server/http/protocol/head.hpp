// The head of a request (request line and headers), read strictly and incrementally from bytes that may
// be hostile. httplib's own reading has no limit on lines and headers, takes the first of two
// Content-Lengths and knows of no deadline; it gets to see only what passed here.
//
// Accepted: HTTP/1.0 and 1.1, CRLF line ends, one empty line before the request line. A body has a length or
// comes in chunks, never both; without either there is none. Any other Transfer-Encoding is refused, and so
// is Content-Encoding.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "gateway/text/header_text.hpp"
#include "messages/user.hpp"

namespace dkv::http {

struct HeadLimits {
  std::size_t head_bytes = std::size_t{64} << 10;  // all lines together
  std::size_t line_bytes = std::size_t{16} << 10;  // one line; the request line among them
  std::size_t headers = 100;
  std::size_t body_bytes = std::size_t{16} << 20;
};

/// How the names of watch cookies start. See access/watch_cookie.hpp.
inline constexpr std::string_view kWatchCookiePrefix = "__Secure-dkv-watch-";

/// Header fields that the API goes by. Nothing: the request has none of the name.
struct Fields {
  Fields() {}  // see Head()

  std::optional<std::string_view> if_match;
  std::optional<std::string_view> if_none_match;
  std::optional<std::string_view> last_event_id;
  std::optional<std::string_view> session;
  std::optional<std::string_view> idempotency_key;
  std::optional<std::string_view> content_range;
  // These two are empty if the header is repeated.
  std::optional<std::string_view> range;
  std::optional<std::string_view> if_range;
  bool is_stream = false;  // the body came in chunks: the client may not be able to send it again
  std::string_view accept_encoding;
  std::string_view content_md5;
  std::string_view worker;  // X-Worker
  std::string_view job_error;  // X-Job-Error
  /// The head's lines from the first that has a checksum, and the lines that follow a chunked body.
  std::string_view checksum_lines;
  std::string_view trailer_lines;
  bool has_webdav_if = false;
  bool has_forwarded_for = false;
  // What browsers say of a page's request:
  std::optional<std::string_view> origin;
  std::optional<std::string_view> host;
  std::optional<std::string_view> fetch_site;  // Sec-Fetch-Site
  std::optional<std::string_view> user_agent;
  bool has_accept_language = false;
  bool has_pragma = false;
  bool has_lowercase_host = false;  // the header's name, as HAProxy and Envoy write it and no browser does
  bool is_preflight = false;  // it has Access-Control-Request-Method
  bool claims_same_origin = false;  // it has X-Same-Origin
  bool is_proxied = false;          // it is HTTP/1.0 or has Via. Browsers send neither, and scripts cannot
  // For a secure node:
  bool has_body = false;
  bool repeats_authorization = false;
  std::optional<std::string_view> authorization;
  std::optional<std::string_view> watch_cookies;  // a Cookie header that has one
  /// For a WebSocket.
  struct {
    std::string_view key;
    bool asks_for_websocket = false;  // with HTTP/1.1
    bool is_in_connection = false;    // the header Connection names it
    bool is_version_13 = false;
  } upgrade;

  /// Browsers always say so for a write, and over HTTPS for a read too.
  bool is_from_page() const { return origin || fetch_site; }
};

/// What Terraform means by a request, whichever method it has. See files/terraform_classifier.hpp.
enum class TerraformAction : std::uint8_t {
  none,
  lock,
  unlock,
  force_unlock,
  read_for_apply,
  save,
  lock_or_upload,  ///< another agent sends a lock description: the stored file decides
};

/// A request as the API sees it: views into the bytes that were read.
struct Request {
  std::string_view method;
  std::string_view target;
  std::string_view content_type;
  std::string_view body;
  Fields fields{};
  bool is_tls = false;
  std::string_view address{};  // the client's
  std::uint64_t sender = 0;    // see Origin::sender
  Caller caller{};             // set by Api::admit()
  TerraformAction terraform = TerraformAction::none;
  /// The server keeps what this points to while it repeats the request. Its type is the handler's. Null on
  /// the event loop.
  std::shared_ptr<void>* progress = nullptr;

  bool is_read() const { return method == "GET" || method == "HEAD"; }

  /// What the handler has passed to keep() in an earlier part of this request, or null.
  template <class Progress>
  std::shared_ptr<Progress> kept() const {
    return progress == nullptr ? nullptr : std::static_pointer_cast<Progress>(*progress);
  }
  /// Returns `started`.
  template <class Progress>
  std::shared_ptr<Progress> keep(std::shared_ptr<Progress> started) const {
    if (progress != nullptr) *progress = started;
    return started;
  }
};

/// A request whose head has been parsed, with what the server needs for its body and its connection.
struct Head : Request {
  Head() {}  // with "= default", a new one would be zeroed first

  std::size_t content_length = 0;
  bool chunked = false;          // the body has no length: see chunked_body.hpp
  bool keep_alive = true;        // the client wants the connection to go on
  bool http_1_0 = false;         // such a client must be told that it goes on
  bool expect_continue = false;  // the client waits for "100 Continue" before it sends the body
  /// Own the text of a list in `fields` that came in several header lines.
  std::shared_ptr<const std::string> joined_if_match{};
  std::shared_ptr<const std::string> joined_if_none_match{};
};

/// An answer given before routing, after which the connection closes.
struct Refusal {
  int status = 400;
  std::string code;  // as in the JSON error body
  std::string message;
  std::size_t body_bytes = 0;  // of a body that is too large, as far as its size is known
};

/// Of a body beyond its limit. `bytes` is the size that the request has announced.
Refusal too_large_body(const HeadLimits& limits, std::size_t bytes);

/// Finds the end of a head as bytes arrive, and refuses one over its limits at once, not at its end.
class HeadScanner {
 public:
  explicit HeadScanner(const HeadLimits& limits) : limits_(limits) {}

  /// `bytes`: everything since the head's first byte, each time with more at its end. Returns the head's
  /// length once it is all there, nullopt when more is needed, or why it is refused.
  std::variant<std::optional<std::size_t>, Refusal> scan(std::string_view bytes);
  /// Begins anew, for the next request.
  void reset();

 private:
  const HeadLimits limits_;
  std::size_t line_start_ = 0;
  std::size_t scanned_ = 0;
  std::size_t lines_ = 0;  // not counting an empty one before the request line
};

/// Parses a head that HeadScanner found whole.
std::variant<Head, Refusal> parse_head(std::string_view bytes, const HeadLimits& limits);

}  // namespace dkv::http
