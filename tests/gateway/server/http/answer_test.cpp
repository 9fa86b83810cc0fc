// The bytes of answers: those that are written without cpp-httplib are the same as it writes.
#include "gateway/server/http/protocol/answer.hpp"

#include <gtest/gtest.h>
#include <set>
#include <sstream>

#include "gateway/server/http/api.hpp"
#include "gateway/server/http/server/httplib_server.hpp"
#include "tests/gateway/server/http/fake_backend.hpp"

namespace dkv::http {
namespace {

using testing::FakeBackend;
using testing::key_of_shard;

constexpr std::string_view kDate = "Fri, 18 Dec 2026 18:00:00 GMT";

/// The order of headers and the reason phrases of 413 and 422 depend on the library's version.
std::multiset<std::string> response_lines(const std::string& response) {
  std::multiset<std::string> lines;
  std::istringstream stream(response);
  for (std::string line; std::getline(stream, line);) {
    const bool was_renamed = line.starts_with("HTTP/1.1 413") || line.starts_with("HTTP/1.1 422");
    lines.insert(was_renamed ? line.substr(0, 12) : line);
  }
  return lines;
}

void expect_same_response(Answer answer, bool head_only, std::string_view connection) {
  std::string ours = "before\n";
  std::string httplibs = ours;
  append_answer(answer, head_only, connection, kDate, ours);
  answer.headers.add("Date", kDate);
  if (!connection.empty()) answer.headers.add("Connection", connection);
  const std::string method = head_only ? "HEAD" : "GET";
  serve_with_httplib(
      {method, "/", "", ""}, [&](const Route*) { return std::move(answer); }, httplibs);
  EXPECT_EQ(response_lines(ours), response_lines(httplibs));
}

TEST(Headers, KeepTheirLinesAtEveryLength) {
  for (std::size_t size = 0; size < 500; ++size) {
    const std::string value(size, 'v');
    Headers headers{{"A", "1: 2"}, {"Long", value}, {"B", "3"}};
    ASSERT_EQ(headers.text(), "A: 1: 2\r\nLong: " + value + "\r\nB: 3\r\n");
    ASSERT_EQ(headers.find("Long"), value);
    headers.remove("Long");
    ASSERT_EQ(headers.text(), "A: 1: 2\r\nB: 3\r\n");
  }
}

class AnswerBytes : public ::testing::Test {
 protected:
  /// As the event loop has it answered, without one.
  Answer answer(const Request& request) {
    const Target target = *parse_target(request.target);
    const Route* route = find_route(request.method, target.path);
    if (route == nullptr || route->kind != Route::Kind::key) return api.answer({route}, request);
    auto begun = api.begin(request, target, true);
    if (begun.answer) return std::move(*begun.answer);
    rpc::Request asked;
    begun.question->fill(asked);
    rpc::Reply reply = backend.call(std::move(asked), {}, Scope::node);
    return api.finish(*begun.question, reply);
  }
  /// Compares them for each way in which a connection can go on.
  void expect_same(const Request& request) {
    for (const std::string_view connection : {"", "close", "keep-alive"}) {
      for (const bool head_only : {false, true}) {
        SCOPED_TRACE(std::string(request.method).append(" ").append(request.target));
        expect_same_response(answer(request), head_only, connection);
      }
    }
  }

  FakeBackend backend;
  Gate budget{make_budget(std::size_t{1} << 20), {}};
  Api api{{"delhi", 1000, {}}, backend, budget};
  const std::string path = "/v1/kv/" + key_of_shard("delhi");
  const std::string elsewhere = "/v1/kv/" + key_of_shard("mumbai");
};

TEST_F(AnswerBytes, AreTheSameForEachKindOfRequest) {
  Fields session;
  session.session = "new";
  Fields any;
  any.if_none_match = "*";
  const std::string touch = path + "/touch?ttl=30s";
  const std::string count = path + "/incr";
  const std::string redirected = elsewhere + "?forward=false";
  for (const Request& request : {Request{"GET", path, "", ""},
                                 {"PUT", path, "", "value"},
                                 {"PUT", path, "", ""},
                                 {"GET", path, "", ""},
                                 {"GET", path, "", "", session},
                                 {"GET", path, "", "", any},
                                 {"PUT", path, "", "value", any},
                                 {"POST", count, "", ""},
                                 {"POST", touch, "", ""},
                                 {"DELETE", path, "", ""},
                                 {"GET", redirected, "", ""},
                                 {"PUT", elsewhere, "", "value"},
                                 {"GET", "/set?value=1&key=a", "", ""},
                                 {"GET", "/get?key=a", "", ""},
                                 {"GET", "/get", "", ""},
                                 {"GET", "/nothing", "", ""},
                                 {"OPTIONS", path, "", ""},
                                 {"BREW", path, "", ""},
                                 {"GET", "/healthz", "", ""}}) {
    expect_same(request);
  }
}

TEST_F(AnswerBytes, AreTheSameForEachError) {
  for (int code = 1; code <= static_cast<int>(Errc::reused); ++code) {
    backend.answers_all = OperationResult::failed(static_cast<Errc>(code), "because of it");
    backend.answers_all->version = {Epoch{7}, Seq{42}};
    expect_same({"GET", path, "", ""});
  }
}

TEST_F(AnswerBytes, AreTheSameForEachRefusal) {
  for (const int status : {400, 403, 408, 411, 413, 414, 415, 417, 429, 431, 505}) {
    expect_same_response(error_answer(status, "code", "message"), false, "close");
  }
}

}  // namespace
}  // namespace dkv::http
