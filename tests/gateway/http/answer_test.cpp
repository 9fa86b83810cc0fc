// The bytes of answers: those that are written without cpp-httplib are the same as it writes.
#include "gateway/http/server/answer.hpp"

#include <gtest/gtest.h>

#include "gateway/http/api.hpp"
#include "gateway/http/server/httplib_writer.hpp"
#include "tests/gateway/http/fake_backend.hpp"

namespace dkv::http {
namespace {

using testing::FakeBackend;
using testing::key_of_shard;

constexpr std::string_view kDate = "Fri, 18 Dec 2026 18:00:00 GMT";

class AnswerBytes : public ::testing::Test {
 protected:
  /// As the event loop has it answered, without one.
  Answer answer(const Request& request) {
    auto begun = api.begin(request, true);
    if (begun.answer) return std::move(*begun.answer);
    if (!begun.question) return api.answer(request);
    return api.finish(*begun.question, backend.call(begun.question->request(), {}));
  }
  /// Compares them for each way in which a connection can go on.
  void expect_same(const Request& request) {
    for (const std::string_view connection : {"", "close", "keep-alive"}) {
      for (const bool head_only : {false, true}) {
        std::string ours = "before ";
        std::string httplibs = "before ";
        Answer one = answer(request);
        append_answer(one, head_only, connection, kDate, ours);
        writer.append(std::move(one), head_only, connection, kDate, httplibs);
        EXPECT_EQ(ours, httplibs) << request.method << ' ' << request.target;
      }
    }
  }

  FakeBackend backend;
  ByteBudget budget{std::size_t{1} << 20};
  Api api{{"delhi", 1000, {}, 1000}, backend, budget};
  HttplibWriter writer;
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
  const std::string passed_on = elsewhere + "?forward=true";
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
                                 {"GET", elsewhere, "", ""},
                                 {"PUT", passed_on, "", "value"},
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
    std::string ours;
    std::string httplibs;
    append_answer(error_answer(status, "code", "message"), false, "close", kDate, ours);
    writer.append(error_answer(status, "code", "message"), false, "close", kDate, httplibs);
    EXPECT_EQ(ours, httplibs);
  }
}

}  // namespace
}  // namespace dkv::http
