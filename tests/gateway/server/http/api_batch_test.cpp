// Batches, scans and range deletes, over a real connection.
#include <gtest/gtest.h>

#include "messages/codec/base64.hpp"
#include "tests/gateway/server/http/api_fixture.hpp"

namespace dkv::testing {
namespace {

using namespace std::string_literals;

TEST_F(Api, TakesManyOperationsOnKeysOfAnyShard) {
  const nlohmann::json body = {
      {"ack", "local"},
      {"operations",
       {{{"op", "put"}, {"key", key}, {"value", "Ada"}},
        {{"op", "put"}, {"key", foreign}, {"value_b64", "/wA="}, {"if_none_match", "*"}},
        {{"op", "get"}, {"key", key}},
        {{"op", "get"}, {"key", foreign}},
        {{"op", "delete"}, {"key_b64", "AP8="}, {"if_match", "\"7-1\""}}}}};
  const auto answer = ask("POST", "/v1/batch", body.dump());
  ASSERT_EQ(answer.status, 200) << answer.body;
  EXPECT_EQ(answer.header("content-type"), "application/json");
  EXPECT_EQ(nlohmann::json::parse(answer.body),
            (nlohmann::json{
                {"done", true},
                {"results",
                 {{{"status", 201}, {"etag", "\"4-1\""}},
                  {{"status", 201}, {"etag", "\"4-2\""}},
                  {{"status", 200}, {"etag", "\"4-1\""}, {"value", "Ada"}},
                  {{"status", 200}, {"etag", "\"4-2\""}, {"value_b64", "/wA="}},
                  {{"status", 404}, {"error", {{"code", "not_found"}, {"message", "no such key"}}}}}}}));
  const rpc::Request asked = backend.last();
  EXPECT_FALSE(asked.atomic);
  EXPECT_EQ(asked.ack, AckMode::local);
  EXPECT_EQ(asked.operations[1].value, "\xff\0"s);
  EXPECT_EQ(asked.operations[1].condition, Condition{Condition::Kind::missing});
  EXPECT_EQ(asked.operations[4].key, "\0\xff"s);
  EXPECT_EQ(asked.operations[4].condition, (Condition{Condition::Kind::version, {Epoch{7}, Seq{1}}}));
}

TEST_F(Api, Scans) {
  backend.page.items = {{"city", {Epoch{7}, Seq{3}}, "Delhi"}, {"\xff\0"s, {Epoch{7}, Seq{4}}, ""}};
  backend.page.cursor = "k\0"s;
  const auto first = ask("GET", "/v1/kv?prefix=a%2F&start=a%2Fb&end=a%2Fc&limit=2&reverse=true&read=replica");
  EXPECT_EQ(first.status, 200);
  EXPECT_EQ(first.header("content-type"), "application/json");
  EXPECT_EQ(nlohmann::json::parse(first.body),
            (nlohmann::json{{"items",
                             {{{"key", "city"}, {"value", "Delhi"}, {"etag", "\"7-3\""}},
                              {{"key_b64", "/wA="}, {"value", ""}, {"etag", "\"7-4\""}}}},
                            {"cursor", "6b00"}}));
  EXPECT_EQ(backend.last_scan.prefix, "a/");
  EXPECT_EQ(backend.last_scan.start, "a/b");
  EXPECT_EQ(backend.last_scan.end, "a/c");
  EXPECT_EQ(backend.last_scan.limit, 2u);
  EXPECT_TRUE(backend.last_scan.reverse);
  EXPECT_FALSE(backend.last_scan.keys_only);
  EXPECT_EQ(backend.last_scan.read, ReadMode::replica);
  EXPECT_EQ(backend.last_scan.cursor, "");
  backend.page = {};
  const auto last = ask("GET", "/v1/kv?keys_only&cursor=6b00");
  EXPECT_EQ(nlohmann::json::parse(last.body), (nlohmann::json{{"items", nlohmann::json::array()}}));
  EXPECT_EQ(backend.last_scan.cursor, "k\0"s);
  EXPECT_TRUE(backend.last_scan.keys_only);
  EXPECT_EQ(backend.last_scan.limit, 100u);
  for (const auto* query : {"limit=0", "limit=1001", "limit=x", "limit=", "cursor=", "cursor=6", "cursor=6x",
                            "reverse=yes", "keys_only=1", "read=any", "key=a"})
    EXPECT_EQ(ask("GET", "/v1/kv?"s + query).status, 400) << query;
  EXPECT_EQ(ask("GET", "/v1/kv?prefix=" + std::string(481, 'k')).status, 400);
  EXPECT_EQ(ask("POST", "/v1/kv").status, 405);
  backend.refuses_all = Error{Errc::unavailable, "nobody is there"};
  EXPECT_EQ(ask("GET", "/v1/kv").status, 503);
}

TEST_F(Api, ListsDirectChildren) {
  backend.page.items = {{"a/b", {Epoch{7}, Seq{3}}, "v"}, {"a/b/", {}, ""}, {"a/\xff/", {}, ""}};
  const auto listed = ask("GET", "/v1/kv?prefix=a/&delimiter=%2F");
  EXPECT_EQ(nlohmann::json::parse(listed.body),
            (nlohmann::json{{"items",
                             {{{"key", "a/b"}, {"value", "v"}, {"etag", "\"7-3\""}},
                              {{"prefix", "a/b/"}},
                              {{"prefix_b64", "YS//Lw=="}}}}}));
  EXPECT_EQ(backend.last_scan.delimiter, "/");
  for (const std::string& wrong : {""s, std::string(481, '/')})
    EXPECT_EQ(ask("GET", "/v1/kv?delimiter=" + wrong).status, 400);
}

TEST_F(Api, CountsKeys) {
  backend.page.count = 12;
  backend.page.cursor = "k";
  EXPECT_EQ(ask("GET", "/v1/kv?prefix=a/&count=true").body, "{\"count\":12,\"cursor\":\"6b\"}\n");
  EXPECT_TRUE(backend.last_scan.count_only);
  EXPECT_EQ(ask("GET", "/v1/kv?count&limit=5").status, 400);
}

TEST_F(Api, DeletesAllKeysOfARange) {
  ask("PUT", path, "v");
  backend.page.items = {{key, {Epoch{7}, Seq{3}}, ""}, {"gone", {Epoch{7}, Seq{4}}, ""}};
  const auto deleted = ask("DELETE", "/v1/kv?prefix=a&start=b&end=c&ack=local");
  EXPECT_EQ(deleted.status, 200);
  EXPECT_EQ(deleted.body, "{\"deleted\":1}\n") << "the other one was not there any more";
  EXPECT_EQ(backend.last().ack, AckMode::local);
  EXPECT_TRUE(backend.last_scan.keys_only);
  EXPECT_EQ(backend.last_scan.prefix + backend.last_scan.start + backend.last_scan.end, "abc");
  EXPECT_EQ(ask("GET", path).status, 404);
}

TEST_F(Api, DeletesEveryKeyOnlyWhenThatIsSaid) {
  ask("PUT", path, "v");
  backend.page.items = {{key, {Epoch{7}, Seq{3}}, ""}};
  for (const auto* query :
       {"", "?prefix=", "?prefix=&start=&end=", "?all=false", "?cursor=6b", "?limit=5&prefix=k"})
    EXPECT_EQ(ask("DELETE", "/v1/kv"s + query).status, 400) << query;
  for (const auto* field : {"If-Match: \"7-3\"\r\n", "Idempotency-Key: k\r\n"})
    EXPECT_EQ(ask("DELETE", "/v1/kv?all=true", "", field).status, 400) << field;
  EXPECT_EQ(ask("GET", path).status, 200);
  EXPECT_EQ(ask("DELETE", "/v1/kv?all=true").body, "{\"deleted\":1}\n");
}

TEST_F(Api, AnEmptyValueDoesNotWidenARangeDelete) {
  for (const auto* query : {"start=x&end=", "start=x&end", "start=&end=x", "prefix=&end=x", "prefix=&start=x",
                            "prefix=a/&end=", "prefix=a/&start=", "prefix=&start=a&end=b"}) {
    const auto refused = ask("DELETE", "/v1/kv?"s + query);
    EXPECT_EQ(refused.status, 400) << query;
    EXPECT_NE(refused.body.find("is empty"), std::string::npos) << query;
  }
  for (const auto* query : {"start=x", "end=x", "prefix=a/", "start=x&end=&all=true"})
    EXPECT_EQ(ask("DELETE", "/v1/kv?"s + query).status, 200) << query;
}

TEST_F(Api, ADeleteOfManyThatDoesNothingSaysWhy) {
  backend.page.items = {{key, {Epoch{7}, Seq{3}}, ""}};
  backend.answers_all = OperationResult::failed(Errc::unavailable, "nobody is there");
  EXPECT_EQ(ask("DELETE", "/v1/kv?prefix=k").status, 503);
  backend.answers_all.reset();
  backend.refuses_all = Error{Errc::unavailable, "nobody is there"};
  EXPECT_EQ(ask("DELETE", "/v1/kv?prefix=k").status, 503);
}

TEST_F(Api, EscapesDoNotMultiplyTheSizeOfALargeReply) {
  const std::string zeros(std::size_t{1} << 20, '\0');
  ask("PUT", path, zeros);
  backend.page.items = {{"a", {Epoch{7}, Seq{3}}, zeros}, {"b", {Epoch{7}, Seq{4}}, "\x01"}};
  const auto items = nlohmann::json::parse(ask("GET", "/v1/kv").body).at("items");
  EXPECT_TRUE(items[0].at("value_b64") == to_base64(zeros));
  EXPECT_EQ(items[1].at("value"), "\x01");
  const auto batch = ask("POST", "/v1/batch", R"({"operations": [{"op": "get", "key": ")" + key + "\"}]}");
  EXPECT_NE(batch.body.find(items[0].at("value_b64").get<std::string>()), std::string::npos);
}

TEST_F(Api, AnAtomicBatchHasOneOutcome) {
  const auto batch = R"({"atomic": true, "operations": [{"op": "increment", "key": "n", "by": -3}]})";
  OperationResult sum;
  sum.version = {Epoch{4}, Seq{9}};
  sum.value = "42";
  backend.answers_all = sum;
  const auto done = ask("POST", "/v1/batch", batch);
  EXPECT_EQ(done.status, 200);
  EXPECT_EQ(nlohmann::json::parse(done.body)["results"][0]["value"], "42");
  EXPECT_TRUE(backend.last().atomic);
  EXPECT_EQ(backend.last().operations.at(0).amount, -3);
  backend.answers_all = OperationResult::failed(Errc::condition_failed, "another version");
  const auto failed = ask("POST", "/v1/batch", batch);
  EXPECT_EQ(failed.status, 412);
  EXPECT_EQ(nlohmann::json::parse(failed.body)["done"], false);
  backend.answers_all = OperationResult::failed(Errc::unknown_outcome, "nobody knows");
  EXPECT_EQ(ask("POST", "/v1/batch", batch).status, 504);
  backend.answers_all = OperationResult::failed(Errc::overloaded, "later");
  EXPECT_EQ(ask("POST", "/v1/batch", batch).header("retry-after"), "1");
}

TEST_F(Api, RefusesBatchesThatItDoesNotUnderstandAsAWhole) {
  const auto operations = [](const std::string& operation) {
    return R"({"operations": [{"op": "put", "key": "k", "value": "v"}, )" + operation + "]}";
  };
  for (const std::string& body :
       {""s,
        "{"s,
        "[]"s,
        "{}"s,
        R"({"operations": []})"s,
        R"({"operations": {}})"s,
        R"({"operations": [{"op": "get", "key": "k"}], "atomic": 1})"s,
        R"({"operations": [{"op": "get", "key": "k"}], "ack": "never"})"s,
        R"({"operations": [{"op": "get", "key": "k"}], "other": 1})"s,
        operations("1"),
        operations("{}"),
        operations(R"({"op": "fly", "key": "k"})"),
        operations(R"({"op": "get"})"),
        operations(R"({"op": "get", "key": 1})"),
        operations(R"({"op": "get", "key": "k", "value": "v"})"),
        operations(R"({"op": "put", "key": "k"})"),
        operations(R"({"op": "put", "key": "k", "value": "v", "value_b64": "dg=="})"),
        operations(R"({"op": "put", "key": "k", "value_b64": "dg"})"),
        operations(R"({"op": "put", "key": "k", "value_b64": "dh=="})"),
        operations(R"({"op": "put", "key": "k", "value": "v", "if_match": "7"})"),
        operations(R"({"op": "increment", "key": "k", "by": 1.5})"),
        operations(R"({"op": "increment", "key": "k", "by": 9223372036854775808})"),
        operations(R"({"op": "get", "key": "k", "if_match": "*"})"),
        std::string(20'000, '['),
        R"({"operations": [)" + std::string(200'000, ',') + "]}",
        operations(R"({"op": "put", "key": "k\"}], [[[", 1})")}) {
    const auto answer = ask("POST", "/v1/batch", body);
    EXPECT_EQ(answer.status, 400) << body.substr(0, 100);
    EXPECT_EQ(code_of(answer), "bad_request");
  }
  EXPECT_EQ(ask("GET", "/v1/batch").status, 405);
  EXPECT_EQ(backend.operations(), 0u);
}

}  // namespace
}  // namespace dkv::testing
