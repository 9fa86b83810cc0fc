// What a request for one key means: status, headers and bodies, over a real connection.
#include <gtest/gtest.h>

#include "messages/once.hpp"
#include "tests/gateway/server/http/api_fixture.hpp"

namespace dkv::testing {
namespace {

using namespace std::string_literals;

TEST_F(Api, StoresReadsAndDeletesAValue) {
  const auto created = ask("PUT", path, "Ada");
  EXPECT_EQ(created.status, 201);
  EXPECT_EQ(created.header("etag"), "\"4-1\"");
  EXPECT_EQ(created.header("x-shard"), "delhi");
  EXPECT_EQ(created.body, "");
  const auto changed = ask("PUT", path, "Bob");
  EXPECT_EQ(changed.status, 200);
  EXPECT_EQ(changed.header("etag"), "\"4-2\"");
  const auto read = ask("GET", path);
  EXPECT_EQ(read.status, 200);
  EXPECT_EQ(read.body, "Bob");
  EXPECT_EQ(read.header("etag"), "\"4-2\"");
  EXPECT_EQ(read.header("content-type"), "application/octet-stream");
  EXPECT_EQ(read.header("x-shard"), "delhi");
  const auto deleted = ask("DELETE", path);
  EXPECT_EQ(deleted.status, 204);
  EXPECT_EQ(deleted.header("content-length"), "");
  EXPECT_EQ(ask("DELETE", path).status, 404);
  const auto missing = ask("GET", path);
  EXPECT_EQ(missing.status, 404);
  EXPECT_EQ(missing.header("x-shard"), "delhi");
  EXPECT_EQ(missing.header("content-type"), "application/json");
  EXPECT_EQ(code_of(missing), "not_found");
}

TEST_F(Api, AValueIsReadWithTheTypeThatItWasStoredWith) {
  const auto type_after = [&](const std::string& method, const std::string& target, const std::string& type) {
    const std::string field = type.empty() ? "" : "Content-Type: " + type + "\r\n";
    EXPECT_LT(ask(method, target, "value=v", field).status, 300) << type;
    const auto read = ask("GET", path);
    EXPECT_EQ(read.header("x-content-type-options"), "nosniff");
    EXPECT_EQ(read.header("content-security-policy"), "sandbox");
    EXPECT_EQ(ask("HEAD", path).header("content-type"), read.header("content-type"));
    EXPECT_EQ(ask("GET", "/get?key=" + key).header("content-type"), read.header("content-type"));
    return read.header("content-type");
  };
  const std::string none = "application/octet-stream";
  const std::string set = "/set?key=" + key;
  const std::string form = "application/x-www-form-urlencoded";
  EXPECT_EQ(type_after("PUT", path, "text/html; charset=utf-8"), "text/html; charset=utf-8");
  EXPECT_EQ(type_after("PUT", path, ""), none);
  EXPECT_EQ(type_after("PUT", path, "image/png"), "image/png");
  EXPECT_EQ(type_after("PUT", path, form), none) << "what curl says by itself";
  EXPECT_EQ(type_after("PUT", path, "Application/X-WWW-Form-URLEncoded; charset=utf-8"), none);
  EXPECT_EQ(type_after("PUT", path, none), none);
  ask("PUT", path, "v", "Content-Type: " + none + "\r\n");
  EXPECT_EQ(backend.last().operations.at(0).content_type, "") << "it need not be stored";
  EXPECT_EQ(type_after("POST", set, "text/css"), "text/css");
  EXPECT_EQ(type_after("POST", set, form), none);

  const auto version = ask("PUT", path, "v", "Content-Type: text/css\r\n").header("etag");
  const auto unchanged = ask("GET", path, "", "If-None-Match: " + version + "\r\n");
  EXPECT_EQ(unchanged.status, 304);
  EXPECT_EQ(unchanged.header("content-type"), "");
  const auto large = std::string(100'000, 'v');
  ask("PUT", path, large, "Content-Type: text/plain\r\n");
  EXPECT_EQ(ask("GET", path).header("content-type"), "text/plain") << "of a value that a worker takes";
}

TEST_F(Api, RefusesWhatIsNoType) {
  const std::string longest = "text/" + std::string(250, 'x');
  EXPECT_EQ(ask("PUT", path, "v", "Content-Type: " + longest + "\r\n").status, 201);
  EXPECT_EQ(ask("GET", path).header("content-type"), longest);
  for (const std::string& wrong :
       {longest + "x", "text"s, "text html"s, "text/html, text/css"s, "text/html; name=\xc3\xa4"s}) {
    const auto refused = ask("PUT", path, "w", "Content-Type: " + wrong + "\r\n");
    EXPECT_EQ(refused.status, 400) << wrong;
    EXPECT_EQ(code_of(refused), "bad_request");
    EXPECT_NE(refused.body.find("Content-Type"), std::string::npos) << refused.body;
  }
  EXPECT_EQ(ask("PUT", path, "w", "Content-Type: a/b\r\nContent-Type: a/b\r\n").status, 400);
  EXPECT_EQ(ask("GET", path).body, "v");
}

TEST_F(Api, ATypeGoesToAnotherNodeToo) {
  const std::string elsewhere = "/v1/kv/" + foreign + "?forward=true";
  EXPECT_EQ(ask("PUT", elsewhere, "v", "Content-Type: text/css\r\n").status, 201);
  EXPECT_EQ(ask("GET", elsewhere).header("content-type"), "text/css");
}

TEST_F(Api, PassesConditionsOn) {
  using Kind = Condition::Kind;
  const auto passed = [&](const std::string& method, const std::string& target, const std::string& field) {
    ask(method, target, method == "PUT" ? "v" : "", field + "\r\n");
    return backend.last().operations.at(0).condition;
  };
  const Condition version{Kind::version, {Epoch{7}, Seq{1042}}};
  EXPECT_EQ(passed("PUT", path, "If-Match: \"7-1042\""), version);
  EXPECT_EQ(passed("DELETE", path, "If-Match: \"7-1042\""), version);
  EXPECT_EQ(passed("PUT", path, "If-Match: *"), Condition{Kind::exists});
  EXPECT_EQ(passed("PUT", path, "If-None-Match: *"), Condition{Kind::missing});
  EXPECT_EQ(passed("GET", "/set?value=1&key=" + key, "If-None-Match: *"), Condition{Kind::missing});
  EXPECT_EQ(passed("POST", "/delete?key=" + key, "If-Match: *"), Condition{Kind::exists});
  EXPECT_EQ(passed("POST", path + "/touch?ttl=30s", "If-Match: \"7-1042\""), version);
  EXPECT_EQ(passed("POST", path + "/incr", "If-Match: \"7-1042\""), version);
  EXPECT_EQ(passed("POST", path + "/incr", "If-None-Match: *"), Condition{Kind::missing});
  EXPECT_EQ(passed("PUT", path, "Accept: *"), Condition{});
}

TEST_F(Api, RefusesMalformedConditions) {
  for (const auto* field : {"If-Match: 7-1042", "If-Match: \"7-1042", "If-Match: *, \"7-1042\"",
                            "If-Match:", "If-None-Match: 7-1042", "If-None-Match:"}) {
    EXPECT_EQ(ask("PUT", path, "v", field + "\r\n"s).status, 400) << field;
  }
  EXPECT_EQ(ask("DELETE", path, "", "If-None-Match: *\r\n").status, 400);
  EXPECT_EQ(ask("POST", path + "/incr", "", "If-Match: 7-1042\r\n").status, 400);
  EXPECT_EQ(backend.operations(), 0u);
}

TEST_F(Api, GivesAWriteTheNameThatItIsToBeDoneOnceBy) {
  const auto named = [&](const std::string& method, const std::string& target, const std::string& field,
                         const std::string& body = "") {
    EXPECT_LT(ask(method, target, body, field + "\r\n").status, 500);
    const rpc::Request asked = backend.last();
    return OnceId{asked.client_id, asked.atomic ? asked.number : asked.operations.at(0).number};
  };
  const OnceId id = OnceId::of("order-17");
  EXPECT_EQ(named("PUT", path, "Idempotency-Key: order-17", "v"), id);
  EXPECT_EQ(named("PUT", path, "Idempotency-Key: \"order-17\"", "v"), id);
  EXPECT_EQ(named("POST", path + "/incr", "Idempotency-Key: order-17"), id);
  EXPECT_EQ(named("GET", "/set?value=1&key=" + key, "Idempotency-Key: order-17"), id);
  EXPECT_EQ(named("DELETE", path, "Idempotency-Key: order-18"), OnceId::of("order-18"));
  EXPECT_EQ(named("PUT", path, "Accept: *", "v"), OnceId{});
  EXPECT_EQ(named("GET", path, "Idempotency-Key: order-17"), OnceId{});
  const std::string body = R"({"operations":[{"op":"put","key":")" + key + R"(","value":"v"},)" +
                           R"({"op":"delete","key":")" + foreign + R"("}],"atomic":)";
  EXPECT_EQ(named("POST", "/v1/batch", "Idempotency-Key: order-17", body + "true}"), id);
  EXPECT_EQ(named("POST", "/v1/batch", "Idempotency-Key: order-17", body + "false}"), id);
  EXPECT_EQ(backend.last().operations.at(1).number, id.number + 1);
  for (const std::string& wrong : {""s, "\"\""s, std::string(256, 'x')}) {
    const auto refused = ask("PUT", path, "v", "Idempotency-Key: " + wrong + "\r\n");
    EXPECT_EQ(refused.status, 400);
    EXPECT_EQ(code_of(refused), "bad_request");
  }
  backend.answers_all = OperationResult::failed(Errc::reused, "another write");
  const auto reused = ask("PUT", path, "v", "Idempotency-Key: order-17\r\n");
  EXPECT_EQ(reused.status, 422);
  EXPECT_EQ(code_of(reused), "reused");
}

TEST_F(Api, CarriesASessionFromAnswerToRequest) {
  backend.shows = {3, {{ShardId{1}, {Epoch{7}, Seq{42}}}}};
  const auto begun = ask("PUT", path, "v", "X-Session: new\r\n");
  EXPECT_EQ(begun.header("x-session"), "3;1:7-42");
  EXPECT_EQ(*backend.last().session, Session{});
  backend.refuses_all = Error{Errc::unavailable, "starting"};
  EXPECT_EQ(ask("PUT", path + "?forward=false", "v", "X-Session: new\r\n").header("x-session"), "new");
  backend.refuses_all.reset();
  const std::string field = "X-Session: 4;1:7-50,2:1-9\r\n";
  const Session seen{4, {{ShardId{1}, {Epoch{7}, Seq{50}}}, {ShardId{2}, {Epoch{1}, Seq{9}}}}};
  for (const auto* target : {"?read=replica", "-missing"}) {
    const auto read = ask("GET", path + target, "", field);
    EXPECT_EQ(read.header("x-session"), "4;1:7-50,2:1-9");
    EXPECT_EQ(*backend.last().session, seen);
  }
  EXPECT_EQ(ask("GET", "/v1/kv", "", field).header("x-session"), "4;1:7-50,2:1-9");
  EXPECT_EQ(*backend.last_scan.session, seen);
  const std::string body = R"({"operations":[{"op":"get","key":")" + key + R"("}]})";
  EXPECT_EQ(ask("POST", "/v1/batch", body, field).header("x-session"), "4;1:7-50,2:1-9");
  EXPECT_EQ(*backend.last().session, seen);
  EXPECT_EQ(ask("GET", path).header("x-session"), "");
  EXPECT_EQ(backend.last().session, nullptr);
  for (const auto* wrong : {"12", "new;", "4;1:7", "4;1:7-50;"}) {
    for (const auto* target : {"/v1/kv", "/v1/kv/k"})
      EXPECT_EQ(ask("GET", target, "", "X-Session: "s + wrong + "\r\n").status, 400) << wrong;
  }
}

TEST_F(Api, TellsWhatIsThereWhenAConditionFails) {
  auto failed = OperationResult::failed(Errc::condition_failed, "another version");
  backend.answers_all = failed;
  const auto missing = ask("PUT", path, "v", "If-Match: *\r\n");
  EXPECT_EQ(missing.status, 412);
  EXPECT_EQ(code_of(missing), "condition_failed");
  EXPECT_EQ(missing.header("etag"), "");
  EXPECT_EQ(missing.header("x-shard"), "delhi");
  failed.version = {Epoch{7}, Seq{1042}};
  backend.answers_all = failed;
  EXPECT_EQ(ask("DELETE", path, "", "If-Match: \"7-1\"\r\n").header("etag"), "\"7-1042\"");
}

TEST_F(Api, SendsNoValueThatTheReaderHas) {
  ask("PUT", path, "Ada");
  for (const auto& target : {path, "/get?key=" + key}) {
    const auto known = ask("GET", target, "", "If-None-Match: \"4-1\"\r\n");
    EXPECT_EQ(known.status, 304);
    EXPECT_EQ(known.body, "");
    EXPECT_EQ(known.header("etag"), "\"4-1\"");
    EXPECT_EQ(known.header("content-length"), "");
    EXPECT_EQ(ask("GET", target, "", "If-None-Match: \"4-2\"\r\n").body, "Ada");
    EXPECT_EQ(ask("GET", target, "", "If-None-Match: W/\"4-1\"\r\n").status, 304);
    EXPECT_EQ(ask("GET", target, "", "If-None-Match: *\r\n").status, 304);
  }
}

TEST_F(Api, ComparesTheTagsOfAReadAsRfc9110Says) {
  ask("PUT", path, "Ada");  // "4-1"
  const auto status = [&](const std::string& fields) { return ask("GET", path, "", fields + "\r\n").status; };
  EXPECT_EQ(status(R"(If-None-Match: "4-0", "4-1")"), 304);
  EXPECT_EQ(status(R"(If-None-Match: "a,b" , ,W/"4-1")"), 304);
  EXPECT_EQ(status(R"(If-None-Match: "4-0", W/"4-2", "4-1-gzip", "")"), 200);
  EXPECT_EQ(status("If-Match: *"), 200);
  EXPECT_EQ(status(R"(If-Match: "4-0","4-1")"), 200);
  EXPECT_EQ(status(R"(If-Match: W/"4-1")"), 412) << "a weak tag is not strong enough";
  EXPECT_EQ(status("If-Match: \"4-1\"\r\nIf-None-Match: \"4-1\""), 304);
  EXPECT_EQ(status("If-Match: \"4-2\"\r\nIf-None-Match: \"4-1\""), 412);
  const auto other = ask("GET", path, "", "If-Match: \"4-2\"\r\n");
  EXPECT_EQ(code_of(other), "condition_failed");
  EXPECT_EQ(other.header("etag"), "\"4-1\"");
  EXPECT_EQ(other.header("x-shard"), "delhi");
  EXPECT_EQ(ask("GET", path + "?forward=true&read=replica", "", "If-Match: \"4-2\"\r\n").status, 412);
  EXPECT_EQ(ask("GET", "/v1/kv/" + key_of_shard("delhi", "none"), "", "If-Match: *\r\n").status, 404);
  for (const auto* wrong :
       {"", ",", "4-1", "\"4-1", "\"4-1\" \"4-2\"x", "\"4-1\"\"4-2\"", "w/\"4-1\"", "*, \"4-1\""}) {
    EXPECT_EQ(status("If-None-Match: "s + wrong), 400) << wrong;
    EXPECT_EQ(status("If-Match: "s + wrong), 400) << wrong;
  }
}

TEST_F(Api, Counts) {
  OperationResult sum;
  sum.version = {Epoch{4}, Seq{9}};
  sum.value = "42";
  backend.answers_all = sum;
  const auto counted = ask("POST", path + "/incr");
  EXPECT_EQ(counted.status, 200);
  EXPECT_EQ(counted.body, "42");
  EXPECT_EQ(counted.header("etag"), "\"4-9\"");
  EXPECT_EQ(counted.header("content-type"), "text/plain");
  EXPECT_EQ(backend.last().operations.at(0).key, key);
  EXPECT_EQ(backend.last().operations.at(0).amount, 1);
  ask("POST", path + "/incr?by=-9223372036854775808&ack=local");
  EXPECT_EQ(backend.last().operations.at(0).amount, INT64_MIN);
  EXPECT_EQ(backend.last().ack, AckMode::local);
  ask("POST", path + "/incr/incr");
  EXPECT_EQ(backend.last().operations.at(0).key, key + "/incr");
  backend.answers_all = OperationResult::failed(Errc::not_a_counter, "no number");
  EXPECT_EQ(ask("POST", path + "/incr").status, 409);
  const auto asked = backend.operations();
  for (const auto* query :
       {"?by=", "?by=1.5", "?by=+1", "?by=9223372036854775808", "?by=1&by=2", "?read=replica"})
    EXPECT_EQ(ask("POST", path + "/incr" + query).status, 400) << query;
  EXPECT_EQ(ask("POST", path, "v").status, 400);
  EXPECT_EQ(ask("POST", path + "/incr", "1").status, 400);
  EXPECT_EQ(ask("POST", path + "/touch?ttl=1s", "", "If-None-Match: *\r\n").status, 400);
  EXPECT_EQ(backend.operations(), asked);
}

TEST_F(Api, AnswersHeadWithTheLengthAndNoBody) {
  ask("PUT", path, "12345");
  auto client = connect();
  client.send(request("HEAD", path) + request("GET", path));
  const auto head = client.receive(false);
  EXPECT_EQ(head.status, 200);
  EXPECT_EQ(head.header("content-length"), "5");
  EXPECT_EQ(head.header("etag"), "\"4-1\"");
  EXPECT_EQ(head.header("accept-ranges"), "");
  EXPECT_EQ(client.receive().body, "12345");
  EXPECT_EQ(ask("HEAD", path + "x").status == 404 || ask("HEAD", path + "x").status == 307, true);
}

TEST_F(Api, AnswersTheHealthChecksOfBalancers) {
  const auto check = ask_raw("OPTIONS / HTTP/1.0\r\n\r\n");  // as HAProxy sends it
  EXPECT_EQ(check.status, 204);
  EXPECT_EQ(check.header("allow"), "GET, HEAD, OPTIONS");
  EXPECT_EQ(ask("OPTIONS", "*").status, 204);
  EXPECT_EQ(ask("OPTIONS", "*").header("content-length"), "");
}

TEST_F(Api, AnswersHeadOfAWatchWithoutBeginningOne) {
  auto client = connect();
  client.send(request("HEAD", "/v1/watch?prefix=a") + request("GET", "/healthz"));
  const auto head = client.receive(false);
  EXPECT_EQ(head.status, 200);
  EXPECT_EQ(head.header("content-type"), "text/event-stream");
  EXPECT_EQ(head.header("content-length"), "");
  EXPECT_EQ(client.receive().body, "ok\n");
}

TEST_F(Api, SaysWhenAndThatCachesMustAsk) {
  ask("PUT", path, "Ada");
  for (const auto& answer : {ask("GET", path), ask("GET", path, "", "If-None-Match: *\r\n"),
                             ask("GET", "/nothing"), ask_raw("nonsense\r\n\r\n")}) {
    EXPECT_EQ(answer.header("cache-control"), answer.status < 400 ? "no-cache, no-transform" : "no-cache") << answer.status;
    std::tm parts{};
    const std::string date = answer.header("date");
    const char* end = ::strptime(date.c_str(), "%a, %d %b %Y %H:%M:%S GMT", &parts);
    EXPECT_TRUE(end != nullptr && *end == '\0') << date;
  }
}

TEST_F(Api, AStoredPageCanDoNothingInABrowser) {
  ask("PUT", path, "<script>alert(1)</script>");
  for (const auto& read : {ask("GET", path), ask("GET", "/get?key=" + key)}) {
    EXPECT_EQ(read.header("x-content-type-options"), "nosniff");
    EXPECT_EQ(read.header("content-security-policy"), "sandbox");
  }
}

TEST_F(Api, NoPageOfAnotherSiteWritesWithGet) {
  ask("PUT", path, "Ada");
  const auto before = backend.operations();
  for (const auto* site : {"cross-site", "same-site"}) {
    const std::string field = "Sec-Fetch-Site: "s + site + "\r\n";
    for (const auto& target : {"/delete?key=" + key, "/set?value=Bob&key=" + key}) {
      const auto refused = ask("GET", target, "", field);
      EXPECT_EQ(refused.status, 403) << site;
      EXPECT_EQ(code_of(refused), "cross_site");
    }
  }
  EXPECT_EQ(backend.operations(), before);
  EXPECT_EQ(ask("GET", "/get?key=" + key, "", "Sec-Fetch-Site: cross-site\r\n").body, "Ada");
  for (const auto* site : {"none", "same-origin"})
    EXPECT_EQ(ask("GET", "/set?value=Bob&key=" + key, "", "Sec-Fetch-Site: "s + site + "\r\n").status, 200);
}

}  // namespace
}  // namespace dkv::testing
