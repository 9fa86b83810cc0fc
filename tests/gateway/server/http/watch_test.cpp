// Watches as server-sent events.
#include "gateway/server/http/kv/watch.hpp"

#include <future>
#include <thread>

#include "gateway/server/http/kv/initial_scan.hpp"
#include "gateway/server/http/kv/stream_output.hpp"
#include "tests/gateway/server/http/fixture.hpp"

namespace dkv::testing {
namespace {

using namespace std::chrono_literals;

constexpr ShardId kDelhi{1};
constexpr ShardId kMumbai{2};

Position at(std::uint64_t epoch, std::uint64_t seq) { return {Epoch{epoch}, Seq{seq}}; }

class WatchTest : public ServerTest {
 protected:
  /// Asks, and takes the head of the answer.
  RawClient watch(const std::string& query, const std::string& headers = "", int receive_buffer = 0,
                  int host = 1) {
    RawClient client(server().port(), receive_buffer, host);
    client.send(request("GET", "/v1/watch" + query, "", headers));
    EXPECT_EQ(client.line(), "HTTP/1.1 200 OK");
    EXPECT_EQ(client.line(), "Content-Type: text/event-stream");
    while (const auto line = client.line()) {
      if (line->empty()) break;
    }
    return client;
  }
  OpenWatch opened() {
    const auto command = backend.next_command();
    EXPECT_TRUE(std::holds_alternative<OpenWatch>(command));
    return std::get<OpenWatch>(command);
  }
  void say_opened(std::uint64_t watch, ShardPositions positions) {
    WatchNews news;
    news.watch = watch;
    news.kind = WatchNews::Kind::opened;
    news.positions = std::move(positions);
    server().tell(news);
  }
  void tell(std::uint64_t watch, ShardId shard, std::vector<WatchedEvent> events, std::uint64_t bytes = 100) {
    WatchNews news;
    news.watch = watch;
    news.shard = shard;
    news.upto = events.back().position;
    news.bytes = bytes;
    news.events = std::move(events);
    news.owner = std::make_shared<const std::string>("the events' bytes");
    server().tell(news);
  }
  static std::vector<std::string> lines(RawClient& client, std::size_t count) {
    std::vector<std::string> lines;
    while (lines.size() < count) {
      auto line = client.line("\n");
      if (!line) break;
      if (!line->empty()) lines.push_back(std::move(*line));
    }
    return lines;
  }
  using Lines = std::vector<std::string>;
  /// The watch that replaces the one that was open.
  OpenWatch reopened() {
    EXPECT_TRUE(std::holds_alternative<CloseWatch>(backend.next_command()));
    return opened();
  }
};

TEST_F(WatchTest, EventsComeAsTheyHappenEachWithItsPlace) {
  auto client = watch("?prefix=user%2F");
  const OpenWatch asked = opened();
  EXPECT_EQ(asked.prefixes, std::set<std::string>{"user/"});
  EXPECT_TRUE(asked.from.empty());
  say_opened(asked.watch, {{kDelhi, at(7, 10)}, {kMumbai, at(5, 33)}});
  EXPECT_EQ(lines(client, 3), (Lines{"event: open", "data: {}", "id: 1:7-10,2:5-33"}));
  tell(asked.watch, kDelhi,
       {{at(7, 12), EventType::put, "user/1", "A\nda"}, {at(7, 13), EventType::remove, "user/1", ""}});
  EXPECT_EQ(
      lines(client, 6),
      (Lines{"event: put", R"(data: {"key":"user/1","value":"A\nda","etag":"\"7-12\"","more":true})", "id: 1:7-12,2:5-33",
             "event: delete", R"(data: {"key":"user/1","etag":"\"7-13\""})", "id: 1:7-13,2:5-33"}));
  tell(asked.watch, kMumbai, {{at(5, 40), EventType::put, "user/\xff", "\xfe"}});
  EXPECT_EQ(lines(client, 3),
            (Lines{"event: put", R"(data: {"key_b64":"dXNlci//","value_b64":"/g==","etag":"\"5-40\""})",
                   "id: 1:7-13,2:5-40"}));
}

TEST_F(WatchTest, ASharedEventEndsTheGroupOfOneWatchButNotOfAnother) {
  const std::string value(100'000, 'v');
  const std::string start = R"(data: {"key":"a","value":")" + value + R"(","etag":"\"7-1\"")";
  WatchNews news;
  news.shard = kDelhi;
  news.owner = std::make_shared<const std::string>();
  news.events = {{at(7, 1), EventType::put, "a", value}, {at(7, 2), EventType::remove, "b", ""}};
  auto wide = watch("");
  news.watch = opened().watch;
  server().tell(news);
  auto narrow = watch("?prefix=a");
  news.watch = opened().watch;
  news.events.pop_back();
  server().tell(news);
  EXPECT_EQ(lines(wide, 4), (Lines{"event: put", start + R"(,"more":true})", "event: delete",
                                   R"(data: {"key":"b","etag":"\"7-2\""})"}));
  EXPECT_EQ(lines(narrow, 2), (Lines{"event: put", start + "}"}));
}

TEST_F(WatchTest, OutputSharesALargeTextUntilItIsSent) {
  const BudgetPtr budget = options.budgets[MemoryUse::http_streams];
  const auto large = std::make_shared<http::EventText>(http::EventText{std::string(100'000, 'v')});
  http::StreamOutput output;
  output.append("ab");
  output.consume(1);
  output.append(large, budget, 1);
  output.append(std::make_shared<http::EventText>(http::EventText{"c"}), budget, 1);
  output.append("d");
  EXPECT_EQ(output.size(), 100'004U);
  EXPECT_EQ(output.own_size(), 4U);
  EXPECT_EQ(budget->used(), 100'000U);
  EXPECT_EQ(output.front(), "b");
  output.consume(1);
  output.consume(10);
  EXPECT_TRUE(output.front().data() == &large->bytes[10]);
  output.consume(output.front().size());
  EXPECT_EQ(large.use_count(), 1);
  EXPECT_EQ(budget->used(), 0U);
  EXPECT_EQ(output.front(), "cd");
  output.consume(2);
  EXPECT_EQ(output.size(), 0U);
}

TEST_F(WatchTest, PausedWatchesOfOneValueNeedItsMemoryOnlyOnce) {
  const std::string value(std::size_t{1} << 20, 'v');
  const BudgetPtr budget = options.budgets[MemoryUse::http_streams];
  budget->set_limit(2 * value.size());
  WatchNews news;
  news.shard = kDelhi;
  news.owner = std::make_shared<const std::string>();
  news.events = {{at(7, 1), EventType::put, "k", value}};
  std::vector<RawClient> clients;
  while (clients.size() < 6) {
    clients.push_back(watch("", "", 4096));
    news.watch = opened().watch;
    server().tell(news);
  }
  EXPECT_GT(budget->used(), value.size());  // the sockets have not taken it
  for (RawClient& client : clients) EXPECT_TRUE(client.receive_bytes(value.size()));
}

TEST_F(WatchTest, AGroupAboveTheLimitReachesItsOnlyReader) {
  const std::string value(std::size_t{1} << 20, 'v');
  options.budgets[MemoryUse::http_streams]->set_limit(value.size());
  auto client = watch("", "", 4096);
  tell(opened().watch, kDelhi, {{at(7, 1), EventType::put, "a", value}, {at(7, 2), EventType::put, "b", value}});
  EXPECT_TRUE(client.receive_bytes(2 * value.size()));
}

/// The streams call the watcher under their lock.
TEST_F(WatchTest, ATopologyChangeDoesNotWaitForTheStreams) {
  backend.holds_watch_commands = true;
  backend.hold();
  auto client = watch("");
  backend.await_held(1);
  Topology changed = backend.topology;
  ++changed.layout;
  auto announced = std::async(std::launch::async, [&] { server().announce(changed); });
  EXPECT_EQ(announced.wait_for(60s), std::future_status::ready);
  backend.release();
  EXPECT_TRUE(client.line("\n").value_or("").starts_with("cluster: "));
}

TEST_F(WatchTest, GoesOnAfterTheLastEventsId) {
  auto client = watch("?prefix=a&after=1:1-1&keys_only", "Last-Event-ID: 2:5-33,1:7-10\r\n");
  const OpenWatch asked = opened();
  EXPECT_EQ(asked.from, (ShardPositions{{kDelhi, at(7, 10)}, {kMumbai, at(5, 33)}}));
  say_opened(asked.watch, asked.from);
  tell(asked.watch, kDelhi, {{at(7, 11), EventType::put, "a", "value"}});
  EXPECT_EQ(lines(client, 6), (Lines{"event: open", "data: {}", "id: 1:7-10,2:5-33", "event: put",
                                     R"(data: {"key":"a","etag":"\"7-11\""})", "id: 1:7-11,2:5-33"}));
  std::vector<RawClient> others;  // one that goes is told of, too
  for (const auto* place : {"1:7-10", "9;1:7-10"}) {
    others.push_back(watch(std::string("?after=") + place));
    EXPECT_EQ(opened().from, (ShardPositions{{kDelhi, at(7, 10)}})) << place;
  }
}

TEST_F(WatchTest, AnEventHasNoPlaceBeforeTheWatchHasBegunEverywhere) {
  auto client = watch("");
  const OpenWatch asked = opened();
  tell(asked.watch, kDelhi, {{at(7, 11), EventType::put, "a", "1"}});
  say_opened(asked.watch, {{kDelhi, at(7, 11)}, {kMumbai, at(5, 33)}});
  EXPECT_EQ(lines(client, 3),
            (Lines{"event: put", R"(data: {"key":"a","value":"1","etag":"\"7-11\""})", "event: open"}));
}

TEST_F(WatchTest, AGapIsAnEvent) {
  auto client = watch("?after=1:7-10");
  const OpenWatch asked = opened();
  say_opened(asked.watch, asked.from);
  WatchNews gap;
  gap.watch = asked.watch;
  gap.kind = WatchNews::Kind::too_old;
  gap.shard = kDelhi;
  gap.shard_name = "delhi";
  gap.upto = at(9, 99);
  server().tell(gap);
  const auto told = lines(client, 6);
  EXPECT_EQ(told[3], "event: gap");
  EXPECT_TRUE(told[4].starts_with(R"(data: {"shard":"delhi","reason":"too_old","message":")")) << told[4];
  EXPECT_EQ(told[5], "id: 1:9-99");
}

TEST_F(WatchTest, EventsHaveTheirTtlAndTheCauseOfADelete) {
  auto client = watch("?keys_only");
  tell(opened().watch, kDelhi,
       {{at(7, 1), EventType::put, "a", "v", "", 300}, {at(7, 2), EventType::remove, "a", "", "", 0, true}});
  EXPECT_EQ(lines(client, 4),
            (Lines{"event: put", R"(data: {"key":"a","etag":"\"7-1\"","ttl_ms":300,"more":true})", "event: delete",
                   R"(data: {"key":"a","etag":"\"7-2\"","expired":true})"}));
}

TEST_F(WatchTest, TakesUpTo64PrefixesAndDropsThoseThatOthersCover) {
  auto client = watch("?prefix=b/1&prefix=a&prefix=b/&prefix=a&prefix=b0");
  EXPECT_EQ(opened().prefixes, (std::set<std::string>{"a", "b/", "b0"}));
  std::string query = "/v1/watch?";
  for (int i = 0; i < 64; ++i) query += "&prefix=" + std::to_string(i);
  EXPECT_EQ(ask("HEAD", query).status, 200);
  EXPECT_EQ(ask("GET", query + "&prefix=more").status, 400);
  EXPECT_EQ(ask("GET", "/v1/watch?initial&initial").status, 400);
  EXPECT_EQ(ask("GET", "/v1/watch?after=reset").status, 400);
}

TEST_F(WatchTest, TheInitialRecordsHaveNoPlaceUntilTheWatchHasPassedTheirScan) {
  backend.page.items = {{"a1", at(7, 3), "v", 300}};
  backend.shows = {9, {{kDelhi, at(7, 10)}}};
  auto client = watch("?prefix=a&initial=true&after=1:1-1", "Last-Event-ID: reset\r\n");
  const OpenWatch idle = opened();
  EXPECT_TRUE(idle.is_probe);
  say_opened(idle.watch, {});
  const OpenWatch asked = reopened();
  EXPECT_EQ(asked.from, backend.shows.seen);
  EXPECT_EQ(asked.scanned, backend.shows.seen);
  say_opened(idle.watch, {{kDelhi, at(7, 99)}});
  tell(asked.watch, kDelhi, {{at(7, 11), EventType::remove, "a1", ""}});
  say_opened(asked.watch, {{kDelhi, at(7, 11)}});
  EXPECT_EQ(lines(client, 15),
            (Lines{"event: open", "data: {}", "id: reset", "event: reset", "data: {}", "id: reset",
                   "event: put", R"(data: {"key":"a1","value":"v","etag":"\"7-3\"","ttl_ms":300})",
                   "id: reset", "event: delete", R"(data: {"key":"a1","etag":"\"7-11\""})", "id: reset",
                   "event: synced", "data: {}", "id: 1:7-11"}));
}

class PausedCopy : public WatchTest {
 protected:
  /// The client reads nothing until after a heartbeat. Returns whether it then gets `synced`.
  bool syncs() {
    options.watch_timeout = -1ms;
    backend.page.items.assign(1000, {"a", at(7, 3), std::string(1000, 'v')});
    backend.shows = {9, {{kDelhi, at(7, 10)}}};
    client_.emplace(watch("?initial=true", "", 4096));
    say_opened(opened().watch, {});
    number_ = reopened().watch;
    beat();
    say_opened(number_, backend.shows.seen);
    beat();
    while (const auto line = client_->line("\n")) {
      if (*line == "event: synced") return true;
    }
    return false;
  }
  void beat() {
    WatchNews news;
    news.watch = number_;
    news.kind = WatchNews::Kind::progress;
    server().tell(news);
  }

  std::optional<RawClient> client_;
  std::uint64_t number_ = 0;
};

TEST_F(PausedCopy, IsCutOnlyWhenItCanResume) {
  ASSERT_TRUE(syncs());
  const std::string value(1 << 20, 'v');
  tell(number_, kDelhi, {{at(7, 11), EventType::put, "a", "1"}, {at(7, 12), EventType::put, "a", value},
                         {at(7, 13), EventType::put, "a", value}});
  ASSERT_EQ(lines(*client_, 7).size(), 7U);  // by now its kernel has acknowledged `synced`
  beat();
  EXPECT_TRUE(std::holds_alternative<CloseWatch>(backend.next_command()));
}

TEST_F(PausedCopy, IsCutAfterTheLongerTimeout) {
  options.initial_watch_timeout = -1ms;
  EXPECT_FALSE(syncs());
}

TEST_F(WatchTest, ACopyResumesWithoutRecordsAndIsResetInPlaceOfAGap) {
  backend.shows = {9, {{kDelhi, at(9, 99)}}};
  auto client = watch("?initial=true&after=1:7-10");
  const OpenWatch asked = opened();
  say_opened(asked.watch, asked.from);
  WatchNews gap;
  gap.watch = asked.watch;
  gap.kind = WatchNews::Kind::too_old;
  server().tell(gap);
  say_opened(reopened().watch, {});
  const OpenWatch again = reopened();
  say_opened(again.watch, again.from);
  EXPECT_EQ(lines(client, 11),
            (Lines{"event: open", "data: {}", "event: synced", "data: {}", "id: 1:7-10", "event: reset",
                   "data: {}", "id: reset", "event: synced", "data: {}", "id: 1:9-99"}));
}

TEST_F(WatchTest, InitialRecordsThatCannotBeReadAreWaitedForWithAComment) {
  backend.refuses_all = Error{Errc::unavailable, "shard delhi is down"};
  auto client = watch("?initial=true");
  say_opened(opened().watch, {});
  const std::string comment = lines(client, 7).back();
  EXPECT_TRUE(comment.starts_with(": ") && comment.find("delhi is down") != std::string::npos) << comment;
  WatchNews progress;
  progress.watch = reopened().watch;
  progress.kind = WatchNews::Kind::progress;
  server().tell(progress);
  EXPECT_EQ(lines(client, 3), (Lines{":", "unreachable: (records)", "id: reset"}));
}

TEST(InitialScan, RetriesAPageAndKeepsTheLastPositionOfEachEpoch) {
  http::InitialScan scan(std::make_shared<const http::WatchAsked>(http::WatchAsked{{"a", "b"}, {}}));
  std::vector<std::string> starts;
  const auto read = [&](Position position, const std::string& cursor) {
    scan.read_page([&](const ScanOptions& options) -> Result<ScanResult> {
      starts.push_back(options.prefix + ":" + options.start);
      if (position == Position{}) throw std::runtime_error("no descriptors");
      options.session->take({1, {{kDelhi, position}}});
      return ScanResult{{}, cursor, {}};
    });
  };
  read(at(7, 1), "a5");
  read({}, "");
  EXPECT_TRUE(scan.has_failed());
  read(at(7, 9), "");
  read(at(8, 5), "");
  ASSERT_TRUE(scan.is_done());
  EXPECT_EQ(starts, (std::vector<std::string>{"a:", "a:a5", "a:a5", "b:"}));
  EXPECT_EQ(scan.watch().from, (ShardPositions{{kDelhi, at(7, 1)}}));
  EXPECT_EQ(scan.watch().scanned, (ShardPositions{{kDelhi, at(7, 9)}, {kDelhi, at(8, 5)}}));
}

TEST_F(WatchTest, WhoIsToldNothingIsToldItsPlace) {
  auto client = watch("");
  const OpenWatch asked = opened();
  say_opened(asked.watch, {{kDelhi, at(7, 10)}});
  WatchNews progress;
  progress.watch = asked.watch;
  progress.kind = WatchNews::Kind::progress;
  progress.positions = {{kDelhi, at(7, 99)}};
  server().tell(progress);
  EXPECT_EQ(lines(client, 5), (Lines{"event: open", "data: {}", "id: 1:7-10", ":", "id: 1:7-99"}));
}

TEST_F(WatchTest, AHeartbeatNamesWhatIsUnreachableAndAStreamEndsWhenItsNodeBecomesCutOff) {
  auto client = watch("");
  WatchNews progress;
  progress.watch = opened().watch;
  progress.kind = WatchNews::Kind::progress;
  say_opened(progress.watch, {{kDelhi, at(7, 10)}});
  lines(client, 3);
  for (const std::string names : {"(keepers) delhi", "delhi", "(keepers)", "(keepers) delhi"}) {
    progress.shard_name = names;
    server().tell(progress);
    EXPECT_EQ(lines(client, 3), (Lines{":", "unreachable: " + names, "id: 1:7-10"}));
  }
  EXPECT_EQ(client.line("\n"), "");
  EXPECT_TRUE(client.closes());
}

TEST_F(WatchTest, WhatIsNoPlaceIsRefused) {
  for (const char* bad :
       {"1", "1:", "1:2", "1:2-", "x:1-1", "1:1-1,1:1-2", "1:1-1;2:1-1", "4294967296:1-1", ","}) {
    EXPECT_EQ(ask("GET", "/v1/watch", "", std::string("Last-Event-ID: ") + bad + "\r\n").status, 400) << bad;
  }
  EXPECT_EQ(ask("GET", "/v1/watch?after=1").status, 400);
  EXPECT_EQ(ask("GET", "/v1/watch?after=9;1").status, 400);
  EXPECT_EQ(ask("GET", "/v1/watch?nonsense=1").status, 400);
  EXPECT_EQ(ask("GET", "/v1/watch?prefix=" + std::string(481, 'k')).status, 400);
  EXPECT_EQ(ask("POST", "/v1/watch").status, 405);
}

TEST_F(WatchTest, AWatchWhoseClientHasGoneIsClosed) {
  std::uint64_t number = 0;
  {
    auto client = watch("");
    number = opened().watch;
  }
  const auto command = backend.next_command();
  ASSERT_TRUE(std::holds_alternative<CloseWatch>(command));
  EXPECT_EQ(std::get<CloseWatch>(command).watch, number);
}

TEST_F(WatchTest, HoldsNoThread) {
  options.threads = 2;
  std::vector<RawClient> clients;
  for (int i = 0; i < 50; ++i) clients.push_back(watch(""));
  EXPECT_EQ(ask("GET", "/healthz").status, 200);
}

TEST_F(WatchTest, OneTooManyIsToldSo) {
  options.max_streams = 1;
  std::optional<RawClient> first = watch("");
  opened();
  const auto refused = ask("GET", "/v1/watch");
  EXPECT_EQ(refused.status, 429);
  EXPECT_EQ(refused.header("retry-after"), "1");
  first.reset();
  EXPECT_TRUE(std::holds_alternative<CloseWatch>(backend.next_command()));
  watch("");
}

TEST_F(WatchTest, WhatAClientDoesNotTakeIsNotCalledTaken) {
  auto client = watch("", "", 4096);
  const OpenWatch asked = opened();
  say_opened(asked.watch, {{kDelhi, at(7, 1)}});
  const std::string value(std::size_t{1} << 20, 'v');
  std::uint64_t told = 0;
  for (std::uint64_t seq = 2; seq < 34; ++seq, told += value.size())
    tell(asked.watch, kDelhi, {{at(7, seq), EventType::put, "k", value}}, value.size());
  // Much of it waits here, so that it is not taken until the client reads.
  ASSERT_TRUE(client.receive_bytes(32 * value.size()));
  std::uint64_t taken = 0;
  while (taken < told) {
    const auto command = backend.next_command();
    ASSERT_TRUE(std::holds_alternative<WatchTaken>(command));
    taken += std::get<WatchTaken>(command).bytes;
  }
  EXPECT_EQ(taken, told);
}

/// It comes back, and goes on where it was.
TEST_F(WatchTest, WhoIsBehindIsCutWhenThereIsNoRoom) {
  options.budgets[MemoryUse::http_streams]->set_limit(std::size_t{4} << 20);
  auto client = watch("", "", 4096);
  const OpenWatch asked = opened();
  say_opened(asked.watch, {{kDelhi, at(7, 1)}});
  const std::string value(std::size_t{1} << 20, 'v');
  for (std::uint64_t seq = 2; seq < 34; ++seq)
    tell(asked.watch, kDelhi, {{at(7, seq), EventType::put, "k", value}}, value.size());
  // Each event makes the server look whether it has stalled.
  const BudgetPtr unread = options.budgets[MemoryUse::http_streams];
  for (std::uint64_t seq = 34; seq < 1000 && unread->refusals() == 0; ++seq) {
    tell(asked.watch, kDelhi, {{at(7, seq), EventType::put, "k", "v"}});
    std::this_thread::sleep_for(50ms);
  }
  while (true) {
    const auto command = backend.next_command();
    if (std::holds_alternative<CloseWatch>(command)) break;
    ASSERT_TRUE(std::holds_alternative<WatchTaken>(command));
  }
}

TEST_F(WatchTest, TheSenderWithTheMostUnreadOutputIsCut) {
  const BudgetPtr unread = options.budgets[MemoryUse::http_streams];
  const std::string value(std::size_t{256} << 10, 'v');
  std::vector<RawClient> clients;
  std::vector<std::uint64_t> numbers;
  for (const int host : {2, 2, 1}) {
    clients.push_back(watch("", "", 4096, host));
    numbers.push_back(opened().watch);
  }
  const auto fall_behind = [&](std::uint64_t number) {
    const std::uint64_t before = unread->used();
    while (unread->used() == before && unread->refusals() == 0)
      tell(number, kDelhi, {{at(7, 1), EventType::put, "k", value}});
  };
  fall_behind(numbers[0]);
  fall_behind(numbers[1]);
  unread->set_limit(unread->used());
  fall_behind(numbers[2]);
  EXPECT_NE(std::get<CloseWatch>(backend.next_command()).watch, numbers[2]);
  EXPECT_EQ(server().open().streams, 2U);
}

TEST_F(WatchTest, TheNewestWatchOfTheLargestHolderGivesWayToAnotherSender) {
  options.max_streams = 2;
  auto oldest = watch("");
  auto newest = watch("");
  auto other = watch("", "", 0, 2);
  const Lines last = lines(newest, 3);
  ASSERT_EQ(last.size(), 2U);
  EXPECT_EQ(last[0], "event: error");
  EXPECT_NE(last[1].find("overloaded"), std::string::npos);
  EXPECT_EQ(ask("GET", "/v1/watch").status, 429);
}

TEST_F(WatchTest, InitialRecordsAreReadOnlyOnceTheirShardsAnswer) {
  auto waiting = watch("?prefix={dead}&initial=true");
  EXPECT_EQ(opened().prefixes, std::set<std::string>{"{dead}"});
  auto healthy = watch("?prefix={healthy}&initial=true");
  say_opened(opened().watch, {});
  EXPECT_EQ(reopened().prefixes, std::set<std::string>{"{healthy}"});
}

TEST_F(WatchTest, StoppingClosesIt) {
  auto client = watch("");
  opened();
  server().stop();
  EXPECT_TRUE(client.closes());
}

}  // namespace
}  // namespace dkv::testing
