// An answer of the API, and its bytes. cpp-httplib writes most answers; this writes the same response
// on the fast path (tests/gateway/server/http/answer_test.cpp compares them).
#pragma once

#include <ctime>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "gateway/server/http/limits/gate.hpp"
#include "gateway/server/http/protocol/headers.hpp"
#include "messages/result.hpp"
#include "messages/session.hpp"

namespace dkv::http {

struct WatchAsked;

inline constexpr std::string_view kStreamType = "text/event-stream";
inline constexpr std::string_view kMetricsType = "text/plain; version=0.0.4; charset=utf-8";

struct Answer {
  int status = 200;
  std::string_view content_type;  // one of the program's; empty: no Content-Type
  std::string body;
  Headers headers;
  std::shared_ptr<WatchAsked> watch{};  // it is an event stream
  /// In place of `body`, only for a key or a batch. Many answers have it, and it has its own room.
  std::shared_ptr<const std::string> shared_body{};
  std::size_t omitted_bytes = 0;  // of the body of a HEAD, which was not read; only for a key
  bool may_repeat = false;        // a scan has found a shard unavailable, or the request has more to do
  bool has_progressed = false;    // so the time for repeats starts again
};

/// An answer with a JSON error body.
Answer error_answer(int status, std::string_view code, std::string_view message);
/// The one of this error, with Retry-After where that helps.
Answer answer_to(const Error& error);
/// The same for a scan with ScanOptions::fails_fast.
Answer answer_to_failed_scan(const Error& error);
Answer plain(int status, std::string_view body);
Answer json_answer(std::string body);
/// Adds X-Session, unless `session` is null.
Answer with_session(Answer&& answer, const std::shared_ptr<Session>& session);
/// Of a request with a body where none is taken.
Error no_body_expected();

/// What Date says, as RFC 9110, 5.6.7 writes it; made once a second. One thread only.
class DateText {
 public:
  const std::string& now();

 private:
  std::time_t time_ = 0;
  std::string text_;
};

/// Whoever keeps an answer asks here before it is used again: reads stay linearizable behind a cache.
/// A proxy that compressed an answer would weaken its ETag, which then satisfies no If-Match.
inline std::string_view cache_control(const Answer& answer) {
  const bool has_etag = answer.headers.text().find("ETag: ") != std::string_view::npos;
  return has_etag ? "no-cache, no-transform" : "no-cache";
}
/// Whether it says how long its body is (RFC 9110, 8.6).
inline bool has_length(const Answer& answer) {
  return answer.status != 204 && answer.status != 304 && answer.content_type != kStreamType;
}

/// Appends the answer's bytes, for a status that the API has for a key. `connection`: what the header of this
/// name says; empty: there is none.
void append_answer(const Answer& answer, bool head_only, std::string_view connection, std::string_view date,
                   std::string& output);

}  // namespace dkv::http
