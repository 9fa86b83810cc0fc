// The parameter `wait`, between the HTTP client and the backend.
#include <array>
#include <deque>
#include <set>
#include <thread>

#include "tests/gateway/server/http/secure_fixture.hpp"

namespace dkv::testing {
namespace {

constexpr std::string_view kIfMissing = "If-None-Match: *\r\n";

OperationResult listing(std::uint64_t etag, const std::vector<rpc::ScanItem>& items) {
  OperationResult result;
  result.version = {Epoch{etag}, Seq{etag}};
  result.value = rpc::encode_items(items);
  return result;
}

using HttpWait = ServerTest;

TEST_F(HttpWait, RefusesWhatCannotWaitAndNamesTheCause) {
  const std::vector<std::array<std::string_view, 4>> cases{
      {"GET", "/v1/kv/k?wait=61m", "", "at most 1h"},
      {"GET", "/v1/kv/k?wait=30", "", "must be a duration"},
      {"GET", "/v1/kv/k?wait=forever", "", "must be a duration"},
      {"GET", "/v1/kv/k?wait=1s&read=replica", "", "read=replica"},
      {"GET", "/v1/kv/k?wait=1s", "If-Match: \"1-1\"\r\n", "If-Match"},
      {"PUT", "/v1/kv/k?wait=1s", "", "If-None-Match: *"},
      {"PUT", "/v1/kv/k?wait=1s", "If-None-Match: \"1-1\"\r\n", "If-None-Match: *"},
      {"PUT", "/v1/kv/k?wait=1s&waited=2s", kIfMissing, "must not exceed"},
      {"DELETE", "/v1/kv/k?wait=1s", "", "wait"},
      {"DELETE", "/v1/kv?prefix=p&wait=1s", "", "wait"},
      {"GET", "/v1/kv?prefix=p&wait=1s&limit=5", "", "limit"},
      {"GET", "/v1/kv?wait=1s&read=replica", "", "read=replica"}};
  for (const auto& [method, target, headers, cause] : cases) {
    const Response response = ask(method, target, "", headers);
    EXPECT_EQ(response.status, 400) << target;
    EXPECT_NE(response.body.find(cause), std::string::npos) << response.body;
  }
  EXPECT_EQ(backend.operations(), 0U);
}

TEST_F(HttpWait, APutIsForwardedAndAlwaysIdempotent) {  // K2
  std::set<std::uint64_t> numbers;
  for (const char* stem : {"one", "two"}) {
    const std::string target = "/v1/kv/" + key_of_shard("mumbai", stem) + "?wait=1h&waited=30s";
    EXPECT_EQ(ask("PUT", target, "me", kIfMissing).status, 201);
    const rpc::Request sent = backend.last();
    ASSERT_NE(sent.wait, nullptr);
    EXPECT_TRUE(rpc::check_wait(sent));
    EXPECT_EQ(sent.wait->waited_ms, 30'000U);
    EXPECT_GT(sent.wait->wait_ms, 3'000'000U);
    numbers.insert(sent.operations.front().number);
  }
  EXPECT_EQ(numbers.size(), 2U);
}

TEST_F(HttpWait, AGetWithSeveralTagsWaitsForTheOneThatItFinds) {
  const std::string tag = ask("PUT", "/v1/kv/k?forward=true", "v").header("etag");
  for (const std::string& tags : {"\"1-1\", " + tag, std::string("*")}) {
    backend.hold();
    auto client = connect();
    client.send(request("GET", "/v1/kv/k?wait=1h", "", "If-None-Match: " + tags + "\r\n"));
    backend.await_held(1);
    backend.release(true);
    backend.await_held(1);
    backend.release(true);
    EXPECT_EQ('"' + to_string(backend.last().wait->known) + '"', tag);
    backend.await_held(1);
    backend.answers_all = OperationResult::failed(Errc::not_found, "no such key");
    backend.release();
    EXPECT_EQ(client.receive().status, 404);
    backend.answers_all.reset();
  }
  EXPECT_EQ(ask("GET", "/v1/kv/k?wait=0s", "", "If-None-Match: " + tag + "\r\n").status, 304);
}

TEST_F(HttpWait, APutIsWithdrawnWhenItsClientHasGone) {
  backend.hold();
  auto client = connect();
  client.send(request("PUT", "/v1/kv/lock?wait=1h", "me", kIfMissing));
  backend.await_held(1);
  EXPECT_EQ(server().open().waits, 1U);
  client.end_sending();
  EXPECT_EQ(client.receive().status, 503);
  backend.release();
  EXPECT_TRUE(backend.records().empty());
  EXPECT_EQ(server().open().waits, 0U);
}

TEST_F(HttpWait, TheNewestWaitOfTheLargestHolderGivesWayToAnotherSender) {
  options.max_connections = 10;
  backend.hold();
  std::deque<RawClient> clients;
  while (clients.size() < 9) {
    clients.emplace_back(connect()).send(request("PUT", "/v1/kv/job?wait=1h", "me", kIfMissing));
    backend.await_held(static_cast<int>(clients.size()));
  }
  RawClient other(server().port(), 0, 2);
  other.send(request("PUT", "/v1/kv/lock?wait=1h", "me", kIfMissing));
  EXPECT_EQ(clients.back().receive().status, 429);
  backend.release();
  EXPECT_EQ(other.receive().status, 201);
}

TEST_F(HttpWait, WaitsLeaveConnectionsForOthersAndEndWithTheServer) {
  options.max_connections = 10;
  backend.hold();
  std::vector<RawClient> clients;
  for (int i = 0; i < 9; ++i) {
    clients.emplace_back(connect()).send(i % 2 == 0 ? request("GET", "/v1/kv/k?wait=1h")
                                                    : request("PUT", "/v1/kv/k?wait=1h", "v", kIfMissing));
  }
  backend.await_held(9);
  EXPECT_EQ(ask("GET", "/v1/kv/k?wait=1h").status, 429);
  server().stop();
  for (RawClient& client : clients) {
    const Response response = client.receive();
    EXPECT_EQ(response.status, 503);
    EXPECT_NE(response.body.find("shutting down"), std::string::npos) << response.body;
  }
}

TEST_F(HttpWait, APrefixIsReadAgainWhenItsWatchTellsSomething) {
  backend.answers_all = listing(0, {});
  auto client = connect();
  client.send(request("GET", "/v1/kv?prefix=web/&wait=1h"));
  const auto open = std::get<OpenWatch>(backend.next_command());
  EXPECT_EQ(open.prefixes, std::set<std::string>{"web/"});
  backend.hold();
  WatchNews news;
  news.watch = open.watch;
  news.kind = WatchNews::Kind::opened;
  server().tell(news);
  backend.await_held(1);
  news.kind = WatchNews::Kind::events;  // during a read that does not see it
  server().tell(news);
  backend.release(true);
  backend.await_held(1);
  backend.answers_all = listing(5, {{"web/a", {Epoch{1}, Seq{2}}, "up"}});
  backend.release();
  const Response response = client.receive();
  EXPECT_EQ(response.header("etag"), "\"5-5\"");
  EXPECT_EQ(response.body, R"({"items":[{"key":"web/a","value":"up","etag":"\"1-2\""}]})"
                           "\n");
}

TEST_F(HttpWait, APipelinedAnswerFollowsTheWholeListing) {
  backend.answers_all = listing(5, {{"web/a", {Epoch{1}, Seq{2}}, "up"}});
  auto client = connect();
  client.send(request("GET", "/v1/kv?prefix=web/&wait=1h") + request("GET", "/get?wrong=1"));
  ASSERT_TRUE(client.receive().body.starts_with(R"({"items":)"));
  EXPECT_EQ(client.receive().status, 400);
}

TEST_F(HttpWait, APrefixIsReadAgainWhileItsWatchCannotOpen) {
  backend.answers_all = listing(0, {});
  auto client = connect();
  client.send(request("GET", "/v1/kv?prefix=web/&wait=1h"));
  ASSERT_TRUE(std::holds_alternative<OpenWatch>(backend.next_command()));
  backend.hold();
  backend.await_held(1);
  backend.answers_all = listing(5, {{"web/a", {Epoch{1}, Seq{2}}, "up"}});
  backend.release();
  EXPECT_EQ(client.receive().header("etag"), "\"5-5\"");
}

TEST_F(HttpWait, AnUnchangedPrefixTimesOutWithItsEtag) {
  backend.answers_all = listing(0, {});
  EXPECT_EQ(ask("GET", "/v1/kv?prefix=p&wait=20ms").body, "{\"items\":[]}\n");
  EXPECT_EQ(ask("HEAD", "/v1/kv?wait=0s").header("etag"), "\"0-0\"");
  const Response response = ask("GET", "/v1/kv?prefix=p&wait=20ms", "", "If-None-Match: \"0-0\"\r\n");
  EXPECT_EQ(response.status, 304);
  EXPECT_EQ(response.header("etag"), "\"0-0\"");
}

/// One request waits for web/, whose watch has opened, and whose ETag is 1-1. The backend holds further
/// reads.
class WatchedPrefix : public ServerTest {
 protected:
  void SetUp() override {
    backend.answers_all = listing(1, {});
    begin("1h");
    news_.watch = std::get<OpenWatch>(backend.next_command()).watch;
    backend.hold();
    tell(WatchNews::Kind::opened);
    finish_read();
  }

  RawClient& begin(const std::string& time, std::string_view tags = "If-None-Match: \"1-1\"\r\n") {
    clients.emplace_back(connect()).send(request("GET", "/v1/kv?prefix=web/&wait=" + time, "", tags));
    return clients.back();
  }
  void tell(WatchNews::Kind kind, ShardId shard = {}) {
    news_.kind = kind;
    news_.shard = shard;
    server().tell(news_);
  }
  void finish_read() {
    backend.await_held(1);
    backend.release(true);
  }
  void await_waits(std::size_t count) {
    while (server().open().waits != count) std::this_thread::sleep_for(std::chrono::milliseconds(1));
  }

  std::deque<RawClient> clients;

 private:
  WatchNews news_;
};

TEST_F(WatchedPrefix, AllRequestsShareOneReadAndTheMemoryOfOneAnswer) {
  for (int i = 1; i < 100; ++i) begin("1h");
  await_waits(100);
  const std::string value(std::size_t{3} << 20, 'v');  // together they exceed the budget for answers
  backend.answers_all = listing(2, {{"web/a", {Epoch{1}, Seq{2}}, value}});
  tell(WatchNews::Kind::events);
  finish_read();
  await_waits(0);
  for (RawClient& client : clients) {
    const Response response = client.receive();
    EXPECT_EQ(response.header("etag"), "\"2-2\"");
    EXPECT_GT(response.body.size(), value.size());
  }
  EXPECT_EQ(backend.operations(), 3U);
}

TEST_F(WatchedPrefix, ARequestIsNotAnsweredByAReadThatBeganBeforeIt) {
  tell(WatchNews::Kind::events);
  backend.await_held(1);
  RawClient& late = begin("1h", "If-None-Match: \"3-3\"\r\n");  // it knows what that read misses
  RawClient& impatient = begin("0s", "If-None-Match: \"2-2\"\r\n");
  await_waits(3);
  backend.answers_all = listing(2, {});
  finish_read();
  EXPECT_EQ(clients.front().receive().header("etag"), "\"2-2\"");
  backend.await_held(1);
  backend.answers_all = listing(4, {});
  finish_read();
  for (RawClient* client : {&late, &impatient}) EXPECT_EQ(client->receive().header("etag"), "\"4-4\"");
}

TEST_F(WatchedPrefix, ATimeoutNeedsAReadButASliceOnlyIfTheWatchHasStalled) {
  EXPECT_EQ(begin("10ms&slice=true").receive().status, 204);
  EXPECT_EQ(backend.operations(), 2U);
  RawClient& plain = begin("10ms");
  finish_read();
  EXPECT_EQ(plain.receive().status, 304);
  tell(WatchNews::Kind::progress, ShardId{2});
  backend.answers_all = OperationResult::failed(Errc::unavailable, "the shard is down");
  RawClient& slice = begin("10ms&slice=true");
  finish_read();
  EXPECT_EQ(slice.receive().status, 503);
  EXPECT_EQ(server().open().waits, 1U);
}

TEST_F(WatchedPrefix, ATimeoutFindsAChangeThatALaggingWatchHasNotReported) {
  RawClient& waiter = begin("3s");
  await_waits(2);
  tell(WatchNews::Kind::events);
  finish_read();
  backend.await_held(1);
  backend.answers_all = listing(2, {});
  finish_read();
  EXPECT_EQ(waiter.receive().header("etag"), "\"2-2\"");
}

TEST_F(WatchedPrefix, TheReadAndTheWatchEndWithTheLastClient) {
  tell(WatchNews::Kind::events);
  backend.await_held(1);
  clients.clear();
  EXPECT_TRUE(std::holds_alternative<CloseWatch>(backend.next_command()));
  backend.release();
  EXPECT_EQ(backend.operations(), 2U);
}

using SecureHttpWait = SecureServerTest;

TEST_F(SecureHttpWait, EndsWhenItsUserLosesTheRight) {
  set_user({"ada", UserRole::user, {{"app/", Access::write}}});
  set_user({"bob", UserRole::user, {{"app/", Access::read}}});
  EXPECT_EQ(https("GET", "/v1/kv?prefix=ap&wait=1h", bearer("bob")).status, 403);
  backend.hold();
  auto put = connect_tls();
  put.send(request("PUT", "/v1/kv/app/lock?wait=1h", "me", bearer("ada") + std::string(kIfMissing)));
  auto scan = connect_tls();
  scan.send(request("GET", "/v1/kv?prefix=app/&wait=1h", "", bearer("bob")));
  backend.await_held(2);
  set_user({"ada", UserRole::user, {{"app/", Access::read}}});
  EXPECT_EQ(put.receive().status, 403);
  EXPECT_EQ(server().open().waits, 1U);
  remove_user("bob");
  EXPECT_EQ(scan.receive().status, 401);
  backend.release();
  EXPECT_TRUE(backend.records().empty());
}

}  // namespace
}  // namespace dkv::testing
