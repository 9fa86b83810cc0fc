#include "gateway/http/server/answer.hpp"

#include <array>
#include <charconv>

#include "gateway/http/json.hpp"
#include "gateway/http/kv/conditions.hpp"

namespace dkv::http {

namespace {

constexpr std::pair<int, std::string_view> kReasons[] = {
    {200, "OK"},
    {201, "Created"},
    {204, "No Content"},
    {206, "Partial Content"},
    {304, "Not Modified"},
    {307, "Temporary Redirect"},
    {400, "Bad Request"},
    {401, "Unauthorized"},
    {403, "Forbidden"},
    {404, "Not Found"},
    {405, "Method Not Allowed"},
    {408, "Request Timeout"},
    {409, "Conflict"},
    {410, "Gone"},
    {411, "Length Required"},
    {412, "Precondition Failed"},
    {413, "Payload Too Large"},
    {414, "URI Too Long"},
    {415, "Unsupported Media Type"},
    {416, "Range Not Satisfiable"},
    {417, "Expectation Failed"},
    {422, "Unprocessable Entity"},
    {423, "Locked"},
    {429, "Too Many Requests"},
    {431, "Request Header Fields Too Large"},
    {503, "Service Unavailable"},
    {504, "Gateway Timeout"},
    {505, "HTTP Version Not Supported"},
    {507, "Insufficient Storage"},
};

/// More than the status line, Cache-Control, Content-Length and the names of three more headers: 160 at most.
constexpr std::size_t kMaxFixedHeadBytes = 192;

std::string_view reason(int status) {
  for (const auto& [code, text] : kReasons) {
    if (code == status) return text;
  }
  return "Internal Server Error";
}

}  // namespace

Answer error_answer(int status, std::string_view code, std::string_view message) {
  return {status, "application/json", error_json(code, message), {}};
}

Answer answer_to(const Error& error) {
  auto answer = error_answer(http_status(error.code), name_of(error.code), error.message);
  if (answer.status == 429 || answer.status == 503) answer.headers.emplace_back("Retry-After", "1");
  if (answer.status == 401) answer.headers.emplace_back("WWW-Authenticate", "Bearer realm=\"distri-kv\"");
  return answer;
}

Answer no_room() {
  return answer_to(Error{Errc::overloaded, "too many large responses are being sent; retry later"});
}

Answer plain(int status, std::string_view body) { return {status, "text/plain", std::string(body), {}}; }

Answer json_answer(std::string body) { return {200, "application/json", std::move(body), {}}; }

Answer with_session(Answer&& answer, const std::shared_ptr<Session>& session) {
  if (session) answer.headers.emplace_back("X-Session", session_text(*session));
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

[[gnu::flatten]] void append_answer(const Answer& answer, bool head_only, std::string_view connection,
                                    std::string_view date, std::string& output) {
  // One resize and plain copies: an append for each piece would cost as much as the lookup of the key.
  std::size_t most = kMaxFixedHeadBytes + connection.size() + answer.content_type.size() + date.size();
  for (const auto& [name, value] : answer.headers) most += name.size() + value.size() + 4;
  const std::string& body = answer.shared_body ? *answer.shared_body : answer.body;
  const std::size_t begin = output.size();
  output.reserve(begin + most + (head_only ? 0 : body.size()));
  output.resize(begin + most);
  char* next = output.data() + begin;
  char* const end = next + most;
  const auto put_one = [&next](std::string_view piece) { next += piece.copy(next, piece.size()); };
  const auto put = [&put_one](const auto&... pieces) { (put_one(pieces), ...); };
  put("HTTP/1.1 ");
  next = std::to_chars(next, end, answer.status).ptr;
  put(" ", reason(answer.status), "\r\nCache-Control: ", kCacheControl);
  if (!connection.empty()) put("\r\nConnection: ", connection);
  if (has_length(answer)) {
    put("\r\nContent-Length: ");
    next = std::to_chars(next, end, body.size()).ptr;
  }
  if (!answer.content_type.empty()) put("\r\nContent-Type: ", answer.content_type);
  put("\r\nDate: ", date);
  for (const auto& [name, value] : answer.headers) put("\r\n", name, ": ", value);
  put("\r\n\r\n");
  output.resize(static_cast<std::size_t>(next - output.data()));
  if (!head_only) output.append(body);
}

}  // namespace dkv::http
