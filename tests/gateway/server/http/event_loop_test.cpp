// Requests for one key while their replies are on the way: none holds a thread, each gets its own answer, or
// is told that there is none.
#include "gateway/server/http/server/event_loop.hpp"

#include <future>
#include <gtest/gtest.h>
#include <sys/resource.h>

#include "tests/gateway/server/http/fixture.hpp"

namespace dkv::testing {
namespace {

using namespace std::chrono_literals;

class EventLoop : public ServerTest {
 protected:
  EventLoop() { options.threads = 1; }

  static std::string path_of(int i) {
    return "/v1/kv/" + key_of_shard("delhi", "of" + std::to_string(i) + "-");
  }
  /// Clients whose writes have come to the backend, which holds them.
  std::vector<RawClient> clients_with_writes_under_way(int count) {
    backend.hold();
    std::vector<RawClient> clients;
    for (int i = 0; i < count; ++i) {
      clients.push_back(connect());
      clients.back().send(request("PUT", path_of(i), std::to_string(i)));
    }
    backend.await_held(count);
    return clients;
  }

  const std::string path = path_of(0);
};

TEST_F(EventLoop, HoldsNoThreadWhileTheBackendIsAtWork) {
  auto clients = clients_with_writes_under_way(100);
  EXPECT_EQ(ask("GET", "/healthz").body, "ok\n") << "by the only thread that there is";
  backend.release();
  for (auto& client : clients) EXPECT_EQ(client.receive().status, 201);
}

TEST_F(EventLoop, BatchesThatWaitHoldNoThread) {
  options.call_timeout = 60s;
  limit(MemoryUse::http_running, std::size_t{256} << 20);
  backend.hold();
  std::vector<RawClient> clients;
  for (std::size_t i = 0; i < 100; ++i) {
    const std::string padding(i % 2 * 100'000, ' ');  // a worker parses the large ones
    clients.emplace_back(connect()).send(
        request("POST", "/v1/batch", R"({"operations":[{"op":"put","key":"k","value":"v"}]})" + padding));
  }
  backend.await_held(100);
  EXPECT_EQ(ask("GET", "/").status, 200) << "by the only worker";
  backend.release();
  for (auto& client : clients) EXPECT_EQ(client.receive().status, 200);
}

TEST_F(EventLoop, ABatchWaitsForTheMemoryOfAnotherOnlyUntilTheQueueTimesOut) {
  options.queue_timeout = 100ms;
  options.call_timeout = 60s;
  limit(MemoryUse::http_answers, kMaxValueBytes);  // for one batch that both writes and reads
  const std::string body = R"({"operations":[{"op":"put","key":"k","value":"v"},{"op":"get","key":"k"}]})";
  backend.hold();
  auto first = connect();
  first.send(request("POST", "/v1/batch", body));
  backend.await_held(1);
  EXPECT_EQ(ask("POST", "/v1/batch", body).status, 429);
  backend.release();
  EXPECT_EQ(first.receive().status, 200);
  EXPECT_EQ(ask("POST", "/v1/batch", body).status, 200);
  EXPECT_EQ(backend.operations(), 4U);
}

TEST_F(EventLoop, ReadsThatWaitDoNotKeepOthersFromTheBackend) {
  options.call_timeout = 600s;
  backend.hold();
  std::vector<RawClient> clients;
  for (int i = 0; i < 200; ++i) clients.emplace_back(connect()).send(request("GET", path));
  backend.await_held(200);
  backend.release();
  for (auto& client : clients) EXPECT_EQ(client.receive().status, 404);
}

TEST_F(EventLoop, GivesEachClientItsOwnAnswerInWhateverOrderTheyCome) {
  backend.replies_last_first = true;
  auto clients = clients_with_writes_under_way(20);
  // Each has sent more, that is answered in its order.
  for (int i = 0; i < 20; ++i) {
    clients[static_cast<std::size_t>(i)].send(request("GET", path_of(i)) + request("GET", "/healthz") +
                                              request("DELETE", path_of(i)) + request("GET", path_of(i)));
  }
  backend.release();
  for (int i = 0; i < 20; ++i) {
    auto& client = clients[static_cast<std::size_t>(i)];
    EXPECT_EQ(client.receive().status, 201);
    EXPECT_EQ(client.receive().body, std::to_string(i));
    EXPECT_EQ(client.receive().body, "ok\n");
    EXPECT_EQ(client.receive().status, 204);
    EXPECT_EQ(client.receive().status, 404);
  }
}

TEST_F(EventLoop, CarriesOutWhatAClientHasAskedThatIsGone) {
  { const auto gone = clients_with_writes_under_way(3); }
  auto other = connect();
  other.send(request("GET", path));
  backend.await_held(4);
  backend.release();
  EXPECT_EQ(other.receive().body, "0");
  EXPECT_EQ(backend.records().size(), 3u);
}

TEST_F(EventLoop, AnswersAClientThatHasEndedSendingMeanwhile) {
  auto clients = clients_with_writes_under_way(1);
  clients[0].send(request("GET", path));
  clients[0].end_sending();
  backend.release();
  EXPECT_EQ(clients[0].receive().status, 201);
  EXPECT_EQ(clients[0].receive().body, "0");
  EXPECT_TRUE(clients[0].closes());
}

TEST_F(EventLoop, SaysWhatIsKnownWithoutAReplyAndTakesNoLateOne) {
  options.call_timeout = 100ms;
  backend.hold();
  auto writer = connect();
  writer.send(request("PUT", path, "value"));
  const auto unknown = writer.receive();
  EXPECT_EQ(unknown.status, 504);
  EXPECT_NE(unknown.body.find("unknown_outcome"), std::string::npos);
  auto reader = connect();
  reader.send(request("GET", path));
  const auto unavailable = reader.receive();
  EXPECT_EQ(unavailable.status, 503);
  EXPECT_EQ(unavailable.header("retry-after"), "1");
  backend.release();
  for (auto* client : {&writer, &reader}) {
    client->send(request("GET", path));
    EXPECT_EQ(client->receive().body, "value");
  }
}

TEST_F(EventLoop, AWriteThatHasTimedOutKeepsItsBytesWhileItsConnectionGoesOn) {
  options.call_timeout = 100ms;
  backend.hold();
  auto client = connect();
  std::map<std::string, std::string> sent;
  for (int i = 0; i < 3; ++i) {
    const std::string key = key_of_shard("delhi", "of" + std::to_string(i) + "-");
    sent[key] = std::string(100, static_cast<char>('a' + i));
    client.send(request("PUT", "/v1/kv/" + key, sent[key]));
    ASSERT_EQ(client.receive().status, 504);
  }
  backend.await_held(3);
  backend.release();
  EXPECT_EQ(backend.records(), sent);
}

TEST_F(EventLoop, ARequestInheritsNothingFromTheLastOneOfItsConnection) {
  auto client = connect();
  client.send(
      request("PUT", path + "?ttl=5s&ack=local&forward=true", "first",
              "Content-Type: text/css\r\nIf-None-Match: *\r\nIdempotency-Key: a\r\nX-Session: new\r\n"));
  ASSERT_EQ(client.receive().status, 201);
  client.send(request("PUT", path, ""));
  EXPECT_EQ(client.receive().header("x-session"), "");
  const rpc::Request last = backend.last();
  EXPECT_TRUE(last.ack == AckMode::committed && last.client_id == 0 && !last.session);
  ASSERT_EQ(last.operations.size(), 1U);
  const Operation& put = last.operations.front();
  EXPECT_TRUE(put.value.empty() && put.content_type.empty() && put.number == 0);
  EXPECT_TRUE(put.ttl == Ttl{} && put.condition == Condition{});
  client.send(request("GET", "/get?key=" + key_of_shard("mumbai")) + request("GET", path));
  EXPECT_EQ(client.receive().status, 307);
  EXPECT_EQ(client.receive().status, 200);
}

TEST_F(EventLoop, AnswersAllThatIsUnderWayBeforeItStops) {
  options.stop_grace = 60s;
  auto clients = clients_with_writes_under_way(50);
  auto idle = connect();
  auto stopped = std::async(std::launch::async, [&] { server().stop(); });
  EXPECT_TRUE(idle.closes());
  backend.release();
  for (auto& client : clients) {
    const auto response = client.receive();
    EXPECT_EQ(response.status, 201);
    EXPECT_EQ(response.header("connection"), "close");
    EXPECT_TRUE(client.closes());
  }
  stopped.get();
}

TEST_F(EventLoop, TellsWhoStillWaitsAtItsEndThatNobodyKnows) {
  options.port = 0;
  options.stop_grace = 0ms;
  backend.hold();
  std::optional<HttpServer> brief(std::in_place, options, backend);
  ASSERT_TRUE(brief->start());
  RawClient client(brief->port());
  client.send(request("PUT", path, "value"));
  backend.await_held(1);
  backend.lose_held_calls();
  brief.reset();
  EXPECT_EQ(client.receive().status, 504);
}

TEST_F(EventLoop, ServesAThousandConnectionsAtOnce) {
  options.call_timeout = 60s;  // it may take its time
  rlimit files{};
  ::getrlimit(RLIMIT_NOFILE, &files);
  files.rlim_cur = files.rlim_max;
  ::setrlimit(RLIMIT_NOFILE, &files);
  std::vector<RawClient> clients;
  clients.reserve(1000);
  for (int i = 0; i < 1000; ++i) clients.push_back(connect());
  for (int round = 0; round < 3; ++round) {
    for (auto& client : clients) client.send(request("PUT", path, "value") + request("GET", path));
    for (auto& client : clients) {
      EXPECT_LT(client.receive().status, 300);
      EXPECT_EQ(client.receive().body, "value");
    }
  }
}

}  // namespace
}  // namespace dkv::testing
