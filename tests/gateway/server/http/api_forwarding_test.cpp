// Redirects and forwarding of other nodes' keys, over a real connection.
#include <gtest/gtest.h>

#include "messages/once.hpp"
#include "tests/gateway/server/http/api_fixture.hpp"

namespace dkv::testing {
namespace {

TEST_F(Api, RedirectsToTheOwnerWithTheTargetByteForByte) {
  for (const auto& target :
       {"/v1/kv/" + foreign + "?read=linearizable&forward=false", "/get?key=%6B" + foreign.substr(1)}) {
    const auto moved = ask("GET", target);
    EXPECT_EQ(moved.status, 307);
    EXPECT_EQ(moved.header("location"), "http://127.0.0.3:8080" + target);
    EXPECT_EQ(moved.header("x-shard"), "mumbai");
    EXPECT_EQ(code_of(moved), "moved");
  }
  const auto proxied = ask("GET", "http://here:1/get?key=" + foreign);
  EXPECT_EQ(proxied.header("location"), "http://127.0.0.3:8080/get?key=" + foreign);
  EXPECT_EQ(ask("HEAD", redirected).status, 307);
}

TEST_F(Api, ConsumesTheBodyOfARedirectedPut) {
  auto client = connect();
  client.send(request("PUT", redirected, std::string(300'000, 'x')) + request("GET", "/healthz"));
  EXPECT_EQ(client.receive().status, 307);
  EXPECT_EQ(client.receive().body, "ok\n");
}

TEST_F(Api, RedirectsAWriteBeforeItsBodyWhenTheClientHoldsItBack) {
  const std::string held_back = "Expect: 100-continue\r\nContent-Length: 1000000\r\n";
  const std::string type = "Content-Type: application/octet-stream\r\n";
  for (const auto& [method, target, headers] :
       {std::tuple{"PUT", redirected + "&ack=local", held_back},
        std::tuple{"POST", "/set?key=" + foreign, held_back + type}}) {
    auto client = connect();
    client.send(request(method, target, "", headers));
    EXPECT_EQ(client.line(), "HTTP/1.1 307 Temporary Redirect") << "and no 100 Continue before it";
    const auto rest = client.receive_all();
    EXPECT_NE(rest.find("Location: http://127.0.0.3:8080" + target + "\r\n"), rest.npos) << rest;
    EXPECT_NE(rest.find("X-Shard: mumbai\r\n"), rest.npos) << rest;
    EXPECT_NE(rest.find("Connection: close\r\n"), rest.npos) << rest;
  }
  EXPECT_EQ(backend.operations(), 0u);
}

TEST_F(Api, DropsTheBodyThatAClientSendsDespiteTheRedirect) {
  auto client = connect();
  client.send(
      request("PUT", redirected, "", "Expect: 100-continue\r\nContent-Length: 16000000\r\n"));
  EXPECT_EQ(client.line(), "HTTP/1.1 307 Temporary Redirect");
  EXPECT_TRUE(client.send(std::string(16'000'000, 'x')));
}

TEST_F(Api, AsksForTheBodyUnlessItIsSureToBelongElsewhere) {
  const auto asks_for_body = [&](const std::string& method, const std::string& target,
                                 const std::string& type) {
    auto client = connect();
    client.send(request(method, target, "", type + "Expect: 100-continue\r\nContent-Length: 5\r\n"));
    return client.receives_continue();
  };
  EXPECT_TRUE(asks_for_body("PUT", path, ""));
  EXPECT_TRUE(asks_for_body("PUT", redirected + "&ack=never", "")) << "an error, not a redirect";
  EXPECT_TRUE(asks_for_body("POST", "/set", "Content-Type: application/x-www-form-urlencoded\r\n"));
  EXPECT_TRUE(asks_for_body("PUT", "/v1/kv/" + std::string(481, 'k') + "?forward=false", ""));
}

TEST_F(Api, PassesARequestOnUnlessAskedNotTo) {
  const std::string elsewhere = "/v1/kv/" + foreign;
  const auto created = ask("PUT", elsewhere, "Ada");
  EXPECT_EQ(created.status, 201);
  EXPECT_EQ(created.header("etag"), "\"4-1\"");
  EXPECT_EQ(created.header("x-shard"), "mumbai");
  const auto read = ask("GET", elsewhere + "?read=replica");
  EXPECT_EQ(read.body, "Ada");
  EXPECT_EQ(read.header("etag"), "\"4-1\"");
  EXPECT_EQ(backend.last().read, ReadMode::replica);
  EXPECT_EQ(ask("GET", "/get?forward&key=" + foreign).body, "Ada");
  EXPECT_EQ(ask("GET", "/set?forward=true&value=Bob&key=" + foreign).body, "OK");
  EXPECT_EQ(ask("DELETE", elsewhere).status, 204);
  EXPECT_EQ(ask("GET", elsewhere + "?forward=true").status, 404);
  EXPECT_EQ(ask("GET", elsewhere + "?forward=false").status, 307);
  EXPECT_EQ(ask("GET", elsewhere + "?forward=maybe").status, 400);
}

TEST_F(Api, PassesEveryRequestOnWhereTheNodeIsToldTo) {
  options.forwards = true;
  const std::string elsewhere = "/v1/kv/" + foreign;
  EXPECT_EQ(ask("PUT", elsewhere, "Ada").status, 201);
  EXPECT_EQ(ask("GET", "/get?key=" + foreign).body, "Ada");
  EXPECT_EQ(ask("GET", redirected).status, 307);
  auto client = connect();
  client.send(request("PUT", elsewhere, "", "Expect: 100-continue\r\nContent-Length: 5\r\n"));
  EXPECT_TRUE(client.receives_continue());
}

// Most clients cannot send it again after a redirect, and some then send nothing in its place.
TEST_F(Api, PassesOnABodyWithoutALength) {
  const std::string chunked = "Transfer-Encoding: chunked\r\n";
  auto client = connect();
  client.send(request("PUT", redirected, "", chunked) + "3\r\nAda\r\n0\r\n\r\n");
  EXPECT_EQ(client.receive().status, 201);
  EXPECT_EQ(ask("GET", "/v1/kv/" + foreign).body, "Ada");
  client.send(request("PUT", redirected, "", chunked + "Expect: 100-continue\r\n"));
  EXPECT_EQ(client.receive().status, 307) << "it has not been sent yet";
}

TEST_F(Api, PassesOnWhatAWriteAsksFor) {
  backend.shows = {3, {{ShardId{2}, {Epoch{7}, Seq{42}}}}};
  const auto written = ask("PUT", "/v1/kv/" + foreign + "?forward=true&ack=local&ttl=30s", "v",
                           "If-None-Match: *\r\nIdempotency-Key: order-17\r\nX-Session: new\r\n");
  EXPECT_EQ(written.header("x-session"), "3;2:7-42");
  const rpc::Request passed_on = backend.last();
  EXPECT_EQ(passed_on.ack, AckMode::local);
  EXPECT_EQ(passed_on.client_id, OnceId::of("order-17").client_id);
  EXPECT_EQ(passed_on.operations.at(0).number, OnceId::of("order-17").number);
  EXPECT_EQ(passed_on.operations.at(0).condition, Condition{Condition::Kind::missing});
  EXPECT_EQ(passed_on.operations.at(0).ttl.ms, 30'000u);
}

TEST_F(Api, PassesOnNothingThatTheNodeMayHaveExecuted) {
  for (const Errc code : {Errc::ok, Errc::unknown_outcome, Errc::unavailable}) {
    backend.answers_all = OperationResult::failed(code, "for a test");
    const auto before = backend.operations();
    ask("POST", path + "/incr?forward=true");
    EXPECT_EQ(backend.operations(), before + (code == Errc::unavailable ? 2U : 1U)) << name_of(code);
  }
}

TEST_F(Api, AsksForTheBodyOfWhatItPassesOn) {
  auto client = connect();
  client.send(request("PUT", "/v1/kv/" + foreign + "?forward=true", "",
                      "Expect: 100-continue\r\nContent-Length: 3\r\n"));
  ASSERT_TRUE(client.receives_continue());
  client.send("Ada");
  EXPECT_EQ(client.receive().status, 201);
}

TEST_F(Api, NeverRedirectsABodyByATopologyThatTheNodeHasNoMore) {
  EXPECT_EQ(ask("PUT", redirected, "v").status, 307) << "and it keeps the topology for a while";
  backend.topology.version = 4;
  backend.topology.shards[1].primary = NodeId{1};  // the node itself has taken the shard over
  auto client = connect();
  client.send(request("PUT", redirected, "", "Expect: 100-continue\r\nContent-Length: 5\r\n"));
  EXPECT_TRUE(client.receives_continue());
}

TEST_F(Api, TakesTheBodyWhileNoTopologyIsKnown) {
  backend.refuses_all = Error{Errc::unavailable, "no answer in time"};
  auto client = connect();
  client.send(request("PUT", redirected, "", "Expect: 100-continue\r\nContent-Length: 5\r\n"));
  EXPECT_TRUE(client.receives_continue());
  backend.throws = true;
  auto second = connect();
  second.send(request("PUT", redirected, "", "Expect: 100-continue\r\nContent-Length: 5\r\n"));
  EXPECT_TRUE(second.receives_continue());
}

TEST_F(Api, NeverRedirectsToItself) {
  backend.moves_to_node = "delhi";
  const auto response = ask("GET", redirected);
  EXPECT_EQ(response.status, 503);
  EXPECT_EQ(response.header("location"), "");
  EXPECT_EQ(response.header("retry-after"), "1");
  EXPECT_EQ(code_of(response), "unavailable");
}

}  // namespace
}  // namespace dkv::testing
