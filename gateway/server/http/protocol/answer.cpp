#include "gateway/server/http/protocol/answer.hpp"

#include <algorithm>
#include <array>
#include <charconv>

#include "gateway/common/json/json.hpp"
#include "gateway/server/http/protocol/conditions.hpp"

namespace dkv::http {

namespace {

constexpr std::pair<int, std::string_view> kStatusTexts[] = {
    {200, "200 OK"},
    {201, "201 Created"},
    {204, "204 No Content"},
    {206, "206 Partial Content"},
    {304, "304 Not Modified"},
    {307, "307 Temporary Redirect"},
    {400, "400 Bad Request"},
    {401, "401 Unauthorized"},
    {403, "403 Forbidden"},
    {404, "404 Not Found"},
    {405, "405 Method Not Allowed"},
    {408, "408 Request Timeout"},
    {409, "409 Conflict"},
    {410, "410 Gone"},
    {411, "411 Length Required"},
    {412, "412 Precondition Failed"},
    {413, "413 Payload Too Large"},
    {414, "414 URI Too Long"},
    {415, "415 Unsupported Media Type"},
    {416, "416 Range Not Satisfiable"},
    {417, "417 Expectation Failed"},
    {422, "422 Unprocessable Entity"},
    {423, "423 Locked"},
    {426, "426 Upgrade Required"},
    {429, "429 Too Many Requests"},
    {431, "431 Request Header Fields Too Large"},
    {503, "503 Service Unavailable"},
    {504, "504 Gateway Timeout"},
    {505, "505 HTTP Version Not Supported"},
    {507, "507 Insufficient Storage"},
};

/// The status line, Cache-Control, Content-Length and the names of three more headers take at most half of
/// it.
constexpr std::size_t kMaxFixedHeadBytes = 384;

std::string_view status_text(int status) {
  for (const auto& [code, text] : kStatusTexts) {
    if (code == status) return text;
  }
  return "500 Internal Server Error";
}

}  // namespace

[[gnu::noinline]] Answer error_answer(int status, std::string_view code, std::string_view message) {
  return {status, "application/json", error_json(code, message), {}};
}

[[gnu::noinline]] Answer answer_to(const Error& error) {
  auto answer = error_answer(http_status(error.code), name_of(error.code), error.message);
  if (answer.status == 429 || answer.status == 503) answer.headers.add("Retry-After", "1");
  if (answer.status == 401) answer.headers.add("WWW-Authenticate", "Bearer realm=\"distri-kv\"");
  return answer;
}

Answer answer_to_failed_scan(const Error& error) {
  if (error.code != Errc::repeat) return answer_to(error);
  Answer answer = answer_to(Error{Errc::unavailable, error.message});
  answer.may_repeat = true;
  return answer;
}

Answer plain(int status, std::string_view body) { return {status, "text/plain", std::string(body), {}}; }

Answer json_answer(std::string body) { return {200, "application/json", std::move(body), {}}; }

Answer with_session(Answer&& answer, const std::shared_ptr<Session>& session) {
  if (session) answer.headers.add("X-Session", session_text(*session));
  return answer;
}

Error no_body_expected() { return {Errc::bad_request, "this request must not have a body"}; }

const std::string& DateText::now() {
  const std::time_t now = std::time(nullptr);
  if (now == time_) return text_;
  std::tm parts{};
  ::gmtime_r(&now, &parts);
  std::array<char, 32> text{};
  text_.assign(text.data(), std::strftime(text.data(), text.size(), "%a, %d %b %Y %H:%M:%S GMT", &parts));
  time_ = now;
  return text_;
}

[[gnu::flatten, gnu::noinline]] void append_answer(const Answer& answer, bool head_only,
                                                   std::string_view connection, std::string_view date,
                                                   std::string& output) {
  // Plain copies: an append for each piece would cost as much as the lookup of the key.
  std::array<char, kMaxFixedHeadBytes> head;
  DKV_ASSERT(connection.size() + answer.content_type.size() + date.size() <= head.size() / 2);
  const std::string& body = answer.shared_body ? *answer.shared_body : answer.body;
  char* next = head.data();
  const auto put_one = [&next](std::string_view piece) {
    next = std::copy_n(piece.data(), piece.size(), next);
  };
  const auto put = [&put_one](const auto&... pieces) { (put_one(pieces), ...); };
  put("HTTP/1.1 ", status_text(answer.status), "\r\nCache-Control: ", cache_control(answer));
  if (!connection.empty()) put("\r\nConnection: ", connection);
  if (has_length(answer)) {
    put("\r\nContent-Length: ");
    next = std::to_chars(next, head.data() + head.size(), body.size() + answer.omitted_bytes).ptr;
  }
  if (!answer.content_type.empty()) put("\r\nContent-Type: ", answer.content_type);
  put("\r\nDate: ", date, "\r\n");
  output.append(head.data(), static_cast<std::size_t>(next - head.data())).append(answer.headers.text());
  output.append("\r\n");
  if (!head_only) output.append(body);
}

}  // namespace dkv::http
