// A server with three event loops. CMakeLists.txt also runs other suites that way.
#include <gtest/gtest.h>
#include <set>
#include <thread>

#include "tests/gateway/server/http/fixture.hpp"

namespace dkv::testing {
namespace {

using namespace std::chrono_literals;

class Loops : public ServerTest {
 protected:
  static constexpr std::size_t kLoops = 3;

  Loops() {
    options.loops = kLoops;
    options.call_timeout = options.queue_timeout = 300s;
  }

  /// Without closes in between, connections go to the loops in rotation.
  void open(std::size_t count, int host = 1) {
    for (std::size_t i = 0; i < count; ++i) clients.emplace_back(server().port(), 0, host);
    await_connections(clients.size());
  }
  void await_connections(std::size_t count) {
    while (server().open().connections != count) std::this_thread::sleep_for(1ms);
  }
  int get(RawClient& client) const {
    client.send(request("GET", path));
    return client.receive().status;
  }
  std::multiset<std::size_t> calls_per_loop() const {
    std::multiset<std::size_t> counts;
    for (const auto& [thread, count] : backend.calls_by_thread()) counts.insert(count);
    return counts;
  }

  const std::string path = "/v1/kv/" + key_of_shard("delhi");
  std::vector<RawClient> clients;
};

TEST_F(Loops, ConnectionsAreSpreadEvenlyAndReturnFromWorkersToTheirLoops) {
  open(33);
  for (RawClient& client : clients) {
    client.send(request("GET", "/v1/kv"));
    EXPECT_EQ(client.receive().status, 200);
    client.send(request("GET", path));
    EXPECT_EQ(client.receive().header("x-shard"), "delhi");
  }
  EXPECT_EQ(calls_per_loop(), (std::multiset<std::size_t>{11, 11, 11}));
}

TEST_F(Loops, ANewConnectionGoesToTheLoopWithTheFewestBesidesEventStreams) {
  open(6);
  clients[1].end_sending();
  await_connections(5);
  clients[4].send(request("GET", "/v1/watch?prefix=p"));
  ASSERT_TRUE(std::holds_alternative<OpenWatch>(backend.next_command()));
  for (int i = 0; i < 2; ++i) EXPECT_EQ(get(clients.emplace_back(connect())), 404);
  EXPECT_EQ(calls_per_loop(), std::multiset<std::size_t>{2});
}

TEST_F(Loops, TheLongestIdleConnectionOfAnyLoopIsClosedForANewOne) {
  options.max_connections = 12;
  open(12);
  for (RawClient& client : clients) ASSERT_EQ(get(client), 404);
  for (std::size_t oldest = 0; oldest < 6; ++oldest) {
    ASSERT_EQ(get(clients.emplace_back(connect())), 404);
    ASSERT_TRUE(clients[oldest].closes()) << oldest;
  }
  for (int i = 0; i < 100; ++i) clients.push_back(connect());
  EXPECT_EQ(get(clients.back()), 404);
  await_connections(12);
}

TEST_F(Loops, ANewConnectionIsRefusedWhileNoLoopCanSpareOne) {
  options.max_connections = kLoops;
  backend.hold();
  open(kLoops);
  for (RawClient& client : clients) client.send(request("GET", path));
  backend.await_held(kLoops);
  EXPECT_TRUE(connect().closes());
  backend.release();
  for (RawClient& client : clients) EXPECT_EQ(client.receive().status, 404);
}

TEST_F(Loops, ALightSenderGetsRoomWhileAnotherLoopIsFlooded) {
  limit(MemoryUse::http_answers, kMaxValueBytes);  // for one batch that both writes and reads
  const auto send_batch = [](RawClient& client, const std::string& key) {
    client.send(
        request("POST", "/v1/batch",
                R"({"operations":[{"op":"put","key":")" + key + R"(","value":""},{"op":"get","key":"k"}]})"));
  };
  open(10 * kLoops + 1);
  open(1, 2);
  backend.hold();
  for (std::size_t i = kLoops; i < clients.size() - 1; i += kLoops) send_batch(clients[i], std::to_string(i));
  backend.await_held(1);
  send_batch(clients.back(), "light");
  for (std::size_t i = 0; i < 4 * kLoops; ++i) {  // until every loop has read them
    clients[i % kLoops].send(request("GET", "/healthz"));
    ASSERT_EQ(clients[i % kLoops].receive().status, 200);
  }
  for (int i = 0; i < 3; ++i) {
    backend.await_held(1);
    backend.release(true);
  }
  EXPECT_EQ(clients.back().receive().status, 200);
  backend.release();
  for (std::size_t i = kLoops; i < clients.size() - 1; i += kLoops)
    EXPECT_EQ(clients[i].receive().status, 200);
}

TEST_F(Loops, WaitsThatReuseADescriptorHaveTheirOwnIds) {
  std::set<std::uint64_t> ids;
  for (std::size_t i = 0; i < kLoops; ++i) {
    EXPECT_EQ(ask("GET", path + "?wait=0s").status, 404);
    ids.insert(backend.last().request_id);
    await_connections(0);
  }
  EXPECT_EQ(ids.size(), kLoops);
}

TEST_F(Loops, EachPrefixHasOneWatchAndItsConnectionsReturnToTheirLoops) {
  constexpr std::size_t kPrefixes = 8;
  OperationResult listing;
  listing.value = rpc::encode_items({});
  backend.answers_all = listing;
  open(kPrefixes * kLoops);
  for (std::size_t i = 0; i < clients.size(); ++i)
    clients[i].send(request("GET", "/v1/kv?wait=1h&prefix=" + std::to_string(i / kLoops)));
  std::set<std::uint64_t> watches;
  std::set<std::set<std::string>> prefixes;
  for (std::size_t i = 0; i < kPrefixes; ++i) {
    const auto opened = std::get<OpenWatch>(backend.next_command());
    watches.insert(opened.watch);
    prefixes.insert(opened.prefixes);
  }
  EXPECT_EQ(watches.size(), kPrefixes);
  EXPECT_EQ(prefixes.size(), kPrefixes);
  while (server().open().waits != clients.size()) std::this_thread::sleep_for(1ms);
  listing.version = {Epoch{5}, Seq{5}};
  backend.answer_all_with(listing);
  for (const std::uint64_t watch : watches) {
    WatchNews news;
    news.watch = watch;
    news.kind = WatchNews::Kind::opened;
    server().tell(news);
  }
  for (RawClient& client : clients) {
    EXPECT_EQ(client.receive().header("etag"), "\"5-5\"");
    EXPECT_EQ(get(client), 200);
  }
  EXPECT_EQ(calls_per_loop(), (std::multiset<std::size_t>{kPrefixes, kPrefixes, kPrefixes}));
}

}  // namespace
}  // namespace dkv::testing
