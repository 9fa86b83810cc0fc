// The forms and limits of keys and bodies, over a real connection.
#include <gtest/gtest.h>
#include <sstream>

#include "gateway/server/http/protocol/target.hpp"
#include "tests/gateway/server/http/api_fixture.hpp"

namespace dkv::testing {
namespace {

using namespace std::string_literals;
using http::percent_encode_path;

TEST_F(Api, TellsAnEmptyValueFromAMissingKey) {
  EXPECT_EQ(ask("PUT", path).status, 201);
  const auto read = ask("GET", path);
  EXPECT_EQ(read.status, 200);
  EXPECT_EQ(read.header("content-length"), "0");
  EXPECT_EQ(ask("GET", "/get?key=" + key).status, 200);
}

TEST_F(Api, ServesTheSimpleForm) {
  EXPECT_EQ(ask("GET", "/set?key=" + key + "&value=a+b%2Bc%26").body, "OK");
  const auto read = ask("GET", "/get?key=" + key);
  EXPECT_EQ(read.body, "a b+c&");
  EXPECT_EQ(read.header("x-shard"), "delhi");
  EXPECT_EQ(ask("POST", "/set?key=" + key + "&value=").body, "OK");
  EXPECT_EQ(ask("GET", "/get?key=" + key).body, "");
  for (const auto* method : {"GET", "POST", "DELETE"}) {
    ask("GET", "/set?key=" + key + "&value=1");
    EXPECT_EQ(ask(method, "/delete?key=" + key).body, "OK") << method;
    EXPECT_EQ(ask(method, "/delete?key=" + key).status, 404) << method;
  }
}

TEST_F(Api, TakesFormsAndRawBodiesByPost) {
  const std::string form = "Content-Type: Application/x-www-form-urlencoded; charset=utf-8\r\n";
  EXPECT_EQ(ask("POST", "/set", "key=" + key + "&value=a%20b+c", form).body, "OK");
  EXPECT_EQ(backend.records().at(key), "a b c");
  EXPECT_EQ(ask("POST", "/set?key=" + key, "value=2", form).body, "OK");
  EXPECT_EQ(backend.records().at(key), "2");
  EXPECT_EQ(ask("POST", "/set?key=" + key, "a=b&c\0\xff"s, "Content-Type: text/plain\r\n").body, "OK");
  EXPECT_EQ(backend.records().at(key), "a=b&c\0\xff"s);
  EXPECT_EQ(ask("POST", "/set?key=" + key, "raw").body, "OK");
  EXPECT_EQ(backend.records().at(key), "raw");
  EXPECT_EQ(ask("POST", "/delete", "key=" + key, form).body, "OK");
}

TEST_F(Api, TakesBodiesWithoutALength) {
  const std::string chunked = "Transfer-Encoding: chunked\r\n";
  auto client = connect();
  client.send(request("PUT", path, "", chunked) + "3\r\nAda\r\n0\r\n\r\n" + request("GET", path));
  EXPECT_EQ(client.receive().status, 201);
  EXPECT_EQ(client.receive().body, "Ada") << "what follows the last chunk is the next request";
  client.send(request("PUT", path, "", chunked + "Expect: 100-continue\r\n"));
  ASSERT_TRUE(client.receives_continue());
  client.send("0\r\n\r\n");
  EXPECT_EQ(client.receive().status, 200);
  EXPECT_EQ(backend.records().at(key), "") << "an empty one is a value too";
  std::string value;
  std::string chunks;
  for (int i = 0; value.size() < kMaxValueBytes; ++i) {
    const std::string piece(std::min<std::size_t>(99'991, kMaxValueBytes - value.size()),
                            static_cast<char>(i));
    std::ostringstream size;
    size << std::hex << piece.size();
    chunks += size.str() + "\r\n" + piece + "\r\n";
    value += piece;
  }
  client.send(request("PUT", path, "", chunked) + chunks + "0\r\n\r\n");
  EXPECT_EQ(client.receive().status, 200);
  EXPECT_TRUE(backend.records().at(key) == value);
}

TEST_F(Api, RefusesBodiesThatAreNotTheValue) {
  const std::string part = "Content-Range: bytes 5-9/10\r\n";                    // curl -C
  const std::string form = "Content-Type: Multipart/Form-Data; boundary=x\r\n";  // curl -F
  for (const auto& fields : {part, form}) {
    for (const auto& refused :
         {ask("PUT", path, "hello", fields), ask("POST", "/set?key=" + key, "hello", fields)}) {
      EXPECT_EQ(refused.status, 400) << fields;
      EXPECT_EQ(code_of(refused), "bad_request");
    }
  }
  EXPECT_EQ(backend.operations(), 0u);
  EXPECT_EQ(ask("GET", path, "", part).status, 404) << "which means nothing with a GET";
}

TEST_F(Api, RefusesIncompleteOrContradictingForms) {
  const std::string form = "Content-Type: application/x-www-form-urlencoded\r\n";
  for (const auto* target : {"/get",
                             "/set",
                             "/delete",
                             "/set?key=a",
                             "/set?value=a",
                             "/get?key=",
                             "/get?key=a&key=b",
                             "/get?key=a&x=1",
                             "/set?key=a&value=1&value=2",
                             "/get?key=a&value=1",
                             "/get?key=%",
                             "/set?key=a&value=%4",
                             "/get?key=a&read=maybe",
                             "/set?key=a&value=1&ack=never",
                             "/get?key=a&ack=local",
                             "/v1/kv/",
                             "/v1/kv/a?x=1",
                             "/v1/kv/a?ack=local",
                             "/v1/kv/%zz",
                             "/v1/kv/a?read=replica&read=replica",
                             "/get?key=a#b",
                             "/healthz?x=1"}) {
    const auto response = ask("GET", target);
    EXPECT_EQ(response.status, 400) << target;
    EXPECT_EQ(code_of(response), "bad_request") << target;
  }
  EXPECT_EQ(ask("POST", "/set?key=a").status, 400);
  EXPECT_EQ(ask("POST", "/set?key=a&value=1", "raw").status, 400);
  EXPECT_EQ(ask("POST", "/set?key=a", "key=b&value=1", form).status, 400);
  EXPECT_EQ(ask("POST", "/set?key=a", "raw", form).status, 400);
  EXPECT_EQ(ask("GET", "/get?key=a", "body").status, 400);
  EXPECT_EQ(ask("DELETE", "/v1/kv/a", "body").status, 400);
  EXPECT_EQ(ask("PUT", "/v1/kv/a?read=replica", "v").status, 400);
  EXPECT_EQ(backend.operations(), 0u);
}

TEST_F(Api, TakesKeysOfAnyBytes) {
  std::string every_byte;
  for (int byte = 255; byte >= 0; --byte) every_byte += static_cast<char>(byte);
  for (const auto& stem :
       {every_byte, "a/b//../c"s, "line\nbreak\r\n"s, "\0"s, "\xff\xfe"s, "a+b c?d#e%f"s, "ключ"s}) {
    const auto any = key_of_shard("delhi", stem);
    EXPECT_EQ(ask("PUT", "/v1/kv/" + percent_encode_path(any), "v" + any).status, 201);
    EXPECT_EQ(ask("GET", "/v1/kv/" + percent_encode_path(any)).body, "v" + any);
    EXPECT_EQ(ask("GET", "/get?key=" + percent_encode_path(any)).body, "v" + any);
    EXPECT_EQ(backend.records().at(any), "v" + any);
  }
  const auto plus = key_of_shard("delhi", "a+b");
  EXPECT_EQ(ask("PUT", "/v1/kv/" + plus, "1").status, 201);
  EXPECT_TRUE(backend.records().contains(plus));
  const auto raw_utf8 = key_of_shard("delhi", "दिल्ली");
  EXPECT_EQ(ask("PUT", "/v1/kv/" + raw_utf8, "1").status, 201);
  EXPECT_TRUE(backend.records().contains(raw_utf8));
}

TEST_F(Api, LimitsKeysTo480Bytes) {
  const auto longest = key_of_shard("delhi", std::string(479, 'k'));
  ASSERT_EQ(longest.size(), 480u);
  EXPECT_EQ(ask("PUT", "/v1/kv/" + longest, "v").status, 201);
  for (const auto& response :
       {ask("PUT", "/v1/kv/" + longest + "1", "v"), ask("GET", "/get?key=" + longest + "1")}) {
    EXPECT_EQ(response.status, 413);
    EXPECT_EQ(code_of(response), "too_large");
  }
}

TEST_F(Api, LimitsValues) {
  options.max_value_bytes = 1000;
  EXPECT_EQ(ask("PUT", path, std::string(1000, 'v')).status, 201);
  const auto refused = ask("PUT", path, std::string(1001, 'w'));
  EXPECT_EQ(refused.status, 413);
  EXPECT_EQ(code_of(refused), "too_large");
  EXPECT_EQ(backend.records().at(key), std::string(1000, 'v'));
}

TEST_F(Api, CarriesTheLargestValueUnchanged) {
  std::string value(kMaxValueBytes, '\0');
  for (std::size_t i = 0; i < value.size(); ++i) value[i] = static_cast<char>(i * 7 + i / 251);
  auto client = connect();
  client.send(request("PUT", path, value));
  EXPECT_EQ(client.receive().status, 201);
  client.send(request("GET", path));
  EXPECT_TRUE(client.receive().body == value);
}

TEST_F(Api, PassesReadAndAckModesOn) {
  ask("GET", path);
  EXPECT_EQ(backend.last().read, ReadMode::linearizable);
  ask("GET", path + "?read=replica");
  EXPECT_EQ(backend.last().read, ReadMode::replica);
  ask("GET", "/get?key=" + key + "&read=replica");
  EXPECT_EQ(backend.last().read, ReadMode::replica);
  ask("PUT", path, "v");
  EXPECT_EQ(backend.last().ack, AckMode::committed);
  ask("PUT", path + "?ack=local", "v");
  EXPECT_EQ(backend.last().ack, AckMode::local);
  ask("DELETE", path + "?ack=committed");
  EXPECT_EQ(backend.last().ack, AckMode::committed);
}

TEST_F(Api, GivesTheRequestItsBytes) {
  ask("PUT", path, "a value that no small string holds in itself");
  const auto kept = backend.last();  // as a backend does that answers too late
  ASSERT_EQ(kept.operations.size(), 1u);
  EXPECT_EQ(kept.operations[0].key, key);
  EXPECT_EQ(kept.operations[0].value, "a value that no small string holds in itself");
  EXPECT_NE(kept.owner, nullptr);
}

}  // namespace
}  // namespace dkv::testing
