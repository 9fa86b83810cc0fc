#include "gateway/http/server/answer.hpp"

#include <algorithm>
#include <array>
#include <strings.h>

#include "gateway/http/json.hpp"
#include "gateway/http/kv/conditions.hpp"

namespace dkv::http {

namespace {

using Header = std::pair<std::string_view, std::string_view>;

/// More than any answer has: those of its own, and six that all have.
constexpr std::size_t kMaxHeaders = 32;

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

std::string_view reason(int status) {
  for (const auto& [code, text] : kReasons) {
    if (code == status) return text;
  }
  return "Internal Server Error";
}

/// The order of a std::multimap that does not tell upper case from lower, which is httplib's.
bool comes_before(std::string_view a, std::string_view b) {
  if (const int first = (a.front() | 0x20) - (b.front() | 0x20); first != 0) return first < 0;  // letters
  const int order = ::strncasecmp(a.data(), b.data(), std::min(a.size(), b.size()));
  return order < 0 || (order == 0 && a.size() < b.size());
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

Answer with_session(Answer answer, const std::shared_ptr<Session>& session) {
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

void append_answer(const Answer& answer, bool head_only, std::string_view connection, std::string_view date,
                   std::string& output) {
  const std::string length = std::to_string(answer.body.size());
  std::array<Header, kMaxHeaders> headers;
  std::size_t count = 0;
  const std::string status = std::to_string(answer.status);
  const std::string_view phrase = reason(answer.status);
  std::size_t bytes = std::string_view("HTTP/1.1  \r\n\r\n").size() + status.size() + phrase.size();
  const auto add = [&](std::string_view name, std::string_view value) {
    if (count == headers.size()) return;
    auto place = count++;
    for (; place > 0 && comes_before(name, headers[place - 1].first); --place)
      headers[place] = headers[place - 1];
    headers[place] = {name, value};
    bytes += name.size() + value.size() + 4;
  };
  add("Cache-Control", kCacheControl);
  if (!connection.empty()) add("Connection", connection);
  if (has_length(answer)) add("Content-Length", length);
  if (!answer.content_type.empty()) add("Content-Type", answer.content_type);
  add("Date", date);
  for (const auto& [name, value] : answer.headers) add(name, value);
  // One resize and plain copies: an append for each piece would cost as much as the lookup of the key.
  const std::size_t begin = output.size();
  output.reserve(begin + bytes + (head_only ? 0 : answer.body.size()));
  output.resize(begin + bytes);
  char* next = output.data() + begin;
  const auto put = [&next](auto... pieces) {
    ((next = std::ranges::copy(std::string_view(pieces), next).out), ...);
  };
  put("HTTP/1.1 ", std::string_view(status), " ", phrase, "\r\n");
  for (std::size_t i = 0; i < count; ++i) put(headers[i].first, ": ", headers[i].second, "\r\n");
  put("\r\n");
  if (!head_only) output.append(answer.body);
}

}  // namespace dkv::http
