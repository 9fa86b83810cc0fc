// Requests that need memory, or a turn among the scans, wait for it.
#include <filesystem>
#include <gtest/gtest.h>
#include <thread>

#include "gateway/server/http/server/upload.hpp"
#include "tests/file_size_limit.hpp"
#include "tests/gateway/server/http/secure_fixture.hpp"

namespace dkv::testing {
namespace {

using namespace std::chrono_literals;

/// No part of it equals another.
std::string numbered(std::size_t bytes) {
  std::string text;
  for (int i = 0; text.size() < bytes; ++i) text += std::to_string(i) + ' ';
  text.resize(bytes);
  return text;
}

class Room : public ServerTest {
 protected:
  Room() {
    options.call_timeout = options.transfer_timeout = options.queue_timeout = 300s;
    limit(MemoryUse::http_bodies, 1'000'000);
    limit(MemoryUse::http_waiting_bodies, 1'000'000);
    limit(MemoryUse::http_answers, kMaxValueBytes);
    options.spool_folder = std::filesystem::temp_directory_path();
  }

  /// A PUT that has its room, and has sent nothing of its body.
  RawClient begin_upload(const std::string& headers = "Content-Length: 600000\r\n", int host = 1) {
    RawClient client(server().port(), 0, host);
    client.send(request("PUT", path, "", headers + "Expect: 100-continue\r\n"));
    EXPECT_TRUE(client.receives_continue());
    return client;
  }
  /// It takes all the room for answers.
  static std::string mixed_batch(const std::string& name) {
    return request(
        "POST", "/v1/batch",
        R"({"operations":[{"op":"put","key":")" + name + R"(","value":""},{"op":"get","key":"k"}]})");
  }
  /// Returns once the loop has read what was sent from this host.
  void await_loop(int host = 1) {
    RawClient client(server().port(), 0, host);
    client.send(request("GET", "/healthz"));
    EXPECT_EQ(client.receive().status, 200);
  }
  RawClient send_from(int host, const std::string& bytes) {
    RawClient client(server().port(), 0, host);
    client.send(bytes);
    return client;
  }
  void await_queued(MemoryUse use, std::uint64_t count) {
    for (int i = 0; i < 10'000 && options.budgets[use]->waiting() != count; ++i)
      std::this_thread::sleep_for(1ms);
    ASSERT_EQ(options.budgets[use]->waiting(), count);
  }

  const std::string key = key_of_shard("delhi");
  const std::string path = "/v1/kv/" + key;
  const std::string other_path = "/v1/kv/" + key_of_shard("delhi", "other");
  const std::string value = numbered(600'000);
};

TEST_F(Room, ASlowSenderLeavesItToOthers) {
  auto slow = begin_upload();
  slow.send(value.substr(0, 100'000));
  EXPECT_EQ(ask("PUT", other_path, value).status, 201);
  slow.send(value.substr(100'000) + request("GET", path));
  EXPECT_EQ(slow.receive().status, 201);
  EXPECT_TRUE(slow.receive().body == value);
}

/// A window's worth is more than the whole value, and the fraction of it less than 40,000 bytes.
class SlowRoom : public Room {
 protected:
  SlowRoom() {
    options.transfer_timeout = 2s;
    options.min_bytes_per_second = 1'000'000;
  }

  /// Sends 20,000 bytes of the value at a time, for one and a half windows.
  void trickle(RawClient& client) const {
    for (std::size_t sent = 0; sent < value.size() && client.send(value.substr(sent, 20'000)); sent += 20'000)
      std::this_thread::sleep_for(100ms);
  }
};

TEST_F(SlowRoom, AnUploadBelowTheLeastRateGoesOnWhileNobodyWaits) {
  options.spool_folder.clear();
  auto slow = begin_upload();
  trickle(slow);
  EXPECT_EQ(slow.receive().status, 201);
}

TEST_F(SlowRoom, AnUploadBelowTheLeastRateGoesOnInASpool) {
  auto slow = begin_upload();
  auto other =
      send_from(2, request("PUT", other_path, "", "Content-Length: 600000\r\nExpect: 100-continue\r\n"));
  ASSERT_TRUE(other.receives_continue());
  trickle(slow);
  EXPECT_EQ(slow.receive().status, 201);
}

TEST_F(SlowRoom, AnUploadBelowTheLeastRateEndsIfItKeepsMemoryFromOthers) {
  options.spool_folder.clear();
  auto slow = begin_upload();
  auto other =
      send_from(2, request("PUT", other_path, "", "Content-Length: 600000\r\nExpect: 100-continue\r\n"));
  await_queued(MemoryUse::http_bodies, 1);
  trickle(slow);
  EXPECT_TRUE(other.receives_continue());
  EXPECT_FALSE(backend.records().contains(key));
}

TEST_F(SlowRoom, AnAnswerBelowTheLeastRateGoesOnWhileNobodyWaits) {
  options.min_bytes_per_second = kMaxValueBytes;
  limit(MemoryUse::http_bodies, 2 * kMaxValueBytes);
  ask("PUT", path, std::string(kMaxValueBytes, 'x'));
  RawClient slow(server().port(), 64 << 10);
  slow.send(request("GET", path));
  for (int i = 0; i < 32; ++i) {
    ASSERT_TRUE(slow.receive_bytes(kMaxValueBytes / 64));
    std::this_thread::sleep_for(100ms);
  }
  EXPECT_TRUE(slow.receive_bytes(kMaxValueBytes / 2));
}

TEST_F(Room, ASlowSenderOfChunksLeavesItToOthers) {
  auto slow = begin_upload("Transfer-Encoding: chunked\r\n");
  slow.send("927c0\r\n" + value.substr(0, 100'000));
  for (int i = 0; i < 3; ++i) EXPECT_LT(ask("PUT", other_path, value).status, 300);
  slow.send(value.substr(100'000) + "\r\n0\r\n\r\n");
  EXPECT_EQ(slow.receive().status, 201);
  EXPECT_TRUE(backend.records().at(key) == value);
}

TEST_F(Room, ChunkedBodiesShareItByTheirTrueSizes) {
  backend.hold();
  std::vector<RawClient> clients;
  for (int i = 1; i <= 3; ++i) {
    clients.emplace_back(connect()).send(request("PUT", path, "", "Transfer-Encoding: chunked\r\n") +
                                         "493e0\r\n" + value.substr(0, 300'000) + "\r\n0\r\n\r\n");
    backend.await_held(i);
  }
  backend.release();
  for (auto& client : clients) EXPECT_LT(client.receive().status, 300);
  EXPECT_TRUE(backend.records().at(key) == value.substr(0, 300'000));
}

TEST_F(Room, AWholeBodyLeavesTheDiskThatItDoesNotNeedToOtherSpools) {
  http::Gate gate(make_budget(1'000'000), {});
  http::SpoolFolder folder{options.spool_folder, 1, [] {}};
  {
    http::Upload upload("head", std::nullopt, {}, gate, 1);
    upload.take("186a0\r\n" + value.substr(0, 100'000));
    ASSERT_TRUE(upload.measure_in_spool(folder));
    EXPECT_GT(folder.bytes()->used(), 1'000'000U);
    upload.take("\r\n0\r\n\r\n");
    EXPECT_EQ(folder.bytes()->used(), 100'000U);
    EXPECT_EQ(upload.need().bytes, 100'000U);
  }
  EXPECT_EQ(folder.bytes()->used(), 0U);
}

TEST_F(Room, WithoutASpoolABodyWaitsForTheOneBeforeIt) {
  options.spool_folder = "/dev/null/missing";
  auto first = begin_upload();
  auto second = connect();
  second.send(request("PUT", path, "", "Content-Length: 600000\r\nExpect: 100-continue\r\n"));
  await_queued(MemoryUse::http_bodies, 1);
  std::this_thread::sleep_for(100ms);  // the queue stalls
  first.send(value);
  EXPECT_EQ(first.receive().status, 201);
  ASSERT_TRUE(second.receives_continue());
  second.send(value);
  EXPECT_EQ(second.receive().status, 200);
}

TEST_F(Room, ABodyReturnsToMemoryWhenItsSpoolIsFull) {
  http::Gate gate(make_budget(1'000'000), {});
  http::SpoolFolder folder{options.spool_folder, 1, [] {}};
  http::Upload upload("head", value.size(), {}, gate, 1);
  const auto find_room = [&] {
    Reservation room;
    return upload.need() && gate.reserve(room, 1, upload.need().bytes) &&
           upload.move_to_memory(std::move(room));
  };
  ASSERT_TRUE(find_room());
  upload.take(value.substr(0, 100'000));
  upload.move_to_spool(folder);
  EXPECT_FALSE(upload.need());
  EXPECT_FALSE(folder.create(1, 1, http::SpoolFolder::IfFull::revoke)) << "one file is the limit";

  {
    const test::FileSizeLimit limit(150'000);
    upload.take(value.substr(100'000, 100'000));
  }

  ASSERT_TRUE(find_room());
  upload.take(value.substr(200'000));
  EXPECT_TRUE(upload.is_whole() && upload.body() == value);
  EXPECT_TRUE(folder.create(1, 1, http::SpoolFolder::IfFull::revoke));
  EXPECT_FALSE(folder.create(1, std::size_t{1} << 62, http::SpoolFolder::IfFull::revoke))
      << "the disk is too small";
}

TEST_F(Room, ASlowReaderLeavesItToOthers) {
  backend.omits_large_values = true;
  const std::string largest = numbered(kMaxValueBytes);
  ASSERT_EQ(ask("PUT", path, largest).status, 201);
  RawClient slow(server().port(), 65'536);
  slow.send(request("GET", path) + request("GET", other_path));
  while (backend.operations() < 3) std::this_thread::sleep_for(1ms);  // its size, and then its value
  EXPECT_TRUE(ask("GET", path).body == largest);
  EXPECT_EQ(ask("GET", "/v1/files/" + key, "", "Range: bytes=2-4\r\n").body, "1 2");
  EXPECT_TRUE(slow.receive().body == largest);
  EXPECT_EQ(slow.receive().status, 404);
}

TEST_F(Room, ReadsOfEveryKindWaitForIt) {
  ASSERT_EQ(ask("PUT", path, value).status, 201);
  backend.hold();
  auto holder = connect();
  holder.send(mixed_batch("holder"));
  backend.await_held(1);
  std::vector<RawClient> readers;
  for (const std::string& read :
       {request("GET", path), request("GET", "/v1/openapi.json"),
        request("POST", "/v1/batch", R"({"operations":[{"op":"get","key":")" + key + R"("}]})")})
    readers.emplace_back(connect()).send(read);
  backend.await_held(3);
  backend.release();
  EXPECT_EQ(holder.receive().status, 200);
  for (auto& reader : readers) EXPECT_GT(reader.receive().body.size(), http::kSmallBytes);
}

class ListingRoom : public Room {
 protected:
  ListingRoom() {
    options.spool_folder.clear();
    listing_.version = {Epoch{5}, Seq{5}};
    listing_.value = rpc::encode_items({{"web/a", {Epoch{1}, Seq{2}}, value}});
  }

  /// The client has all the room for answers until it reads.
  RawClient take_all_room() {
    EXPECT_EQ(ask("PUT", path, std::string(kMaxValueBytes, 'v')).status, 201);
    RawClient client(server().port(), 65'536);
    client.send(request("GET", path));
    EXPECT_EQ(client.line(), "HTTP/1.1 200 OK");
    backend.answer_all_with(listing_);
    return client;
  }

 private:
  OperationResult listing_;
};

TEST_F(ListingRoom, APrefixWaitsItsTurnWithoutPolling) {
  std::optional<RawClient> holder(take_all_room());
  auto client = connect();
  client.send(request("GET", "/v1/kv?prefix=web/&wait=0s"));
  while (backend.operations() < 3) std::this_thread::sleep_for(1ms);
  std::this_thread::sleep_for(300ms);
  EXPECT_EQ(backend.operations(), 3U);
  holder.reset();
  EXPECT_GT(client.receive().body.size(), value.size());
  EXPECT_EQ(backend.operations(), 4U);
}

TEST_F(ListingRoom, APrefixIsRefusedOnlyWhenTheQueueTimesOut) {
  options.call_timeout = 2s;
  options.queue_timeout = 2600ms;  // later than the deadline of a read
  const RawClient holder = take_all_room();
  EXPECT_EQ(ask("GET", "/v1/kv?prefix=web/&wait=0s").status, 429);
}

TEST_F(Room, SendersTakeTurns) {
  backend.hold();
  std::vector<RawClient> flood;
  for (int i = 0; i < 20; ++i) flood.emplace_back(connect()).send(mixed_batch("flood" + std::to_string(i)));
  await_loop();
  RawClient light(server().port(), 0, 2);
  light.send(mixed_batch("light"));
  await_loop(2);
  for (int i = 0; i < 3; ++i) {
    backend.await_held(1);
    backend.release(true);
  }
  EXPECT_EQ(light.receive().status, 200);
  EXPECT_EQ(backend.records().size(), 3U);
  backend.release();
  for (auto& client : flood) EXPECT_EQ(client.receive().status, 200);
}

TEST_F(Room, ARequestThatWaitsIsDroppedWhenItsClientGivesUp) {
  backend.hold();
  auto holder = connect();
  holder.send(mixed_batch("holder"));
  backend.await_held(1);
  auto leaver = connect();
  leaver.send(mixed_batch("leaver"));
  await_queued(MemoryUse::http_answers, 1);
  std::this_thread::sleep_for(150ms);  // an earlier close could be a half-close
  leaver.end_sending();
  EXPECT_EQ(leaver.receive().status, 429);
  backend.release();
  EXPECT_EQ(holder.receive().status, 200);
  EXPECT_FALSE(backend.records().contains("leaver"));
}

TEST_F(Room, ACallIsAbandonedWhenItsClientGivesUp) {
  backend.hold();
  auto leaver = connect();
  leaver.send(request("PUT", path, "v"));
  backend.await_held(1);
  std::this_thread::sleep_for(150ms);
  EXPECT_EQ(backend.abandoned_calls(), 0);
  leaver.end_sending();
  for (int i = 0; i < 10'000 && backend.abandoned_calls() == 0; ++i) std::this_thread::sleep_for(1ms);
  EXPECT_EQ(backend.abandoned_calls(), 1);
  backend.release();
  EXPECT_EQ(leaver.receive().status, 201) << "it had begun";
}

TEST_F(Room, AnAbandonedWriteIsNeitherForwardedNorRepeated) {
  options.retry_time = 200s;
  backend.overloads = 1;
  for (const std::string& name : {key, key_of_shard("mumbai")}) {
    backend.hold();
    auto leaver = connect();
    leaver.send(request("PUT", "/v1/kv/" + name + "?forward=true", "old"));
    backend.await_held(1);
    std::this_thread::sleep_for(150ms);
    leaver.end_sending();
    for (int i = 0; i < 10'000 && backend.abandoned_calls() == 0; ++i) std::this_thread::sleep_for(1ms);
    backend.release();
    EXPECT_GE(leaver.receive().status, 429);
    EXPECT_FALSE(backend.records().contains(name));
  }
}

TEST_F(Room, AWriteThatItsShardRefusesIsRepeated) {
  options.retry_time = 200s;
  backend.overloads = 3;
  EXPECT_EQ(ask("PUT", path, "v").status, 201);
  EXPECT_EQ(backend.operations(), 4U);
}

TEST_F(Room, ALargeWriteWaitsForTheRunningOnesAndASmallOneDoesNot) {
  limit(MemoryUse::http_bodies, 2 * value.size());
  limit(MemoryUse::http_running, value.size());
  options.queue_timeout = 50ms;
  backend.hold();
  auto first = connect();
  first.send(request("PUT", path, value));
  backend.await_held(1);
  EXPECT_EQ(ask("PUT", other_path, value).status, 429);
  auto small = connect();
  small.send(request("PUT", other_path, "v"));
  backend.await_held(2);
  backend.release();
  EXPECT_EQ(first.receive().status, 201);
  EXPECT_EQ(small.receive().status, 201);
  EXPECT_EQ(ask("PUT", other_path, value).status, 200);
}

TEST_F(Room, AForwardedWriteHoldsUpNoOther) {
  limit(MemoryUse::http_running, value.size());
  options.call_timeout = 10s;
  backend.hold();
  auto forwarded = connect();
  forwarded.send(request("PUT", "/v1/kv/" + key_of_shard("mumbai"), value));
  backend.await_held(1);
  backend.release(true);  // the router answers, and the owner does not
  backend.await_held(1);
  EXPECT_EQ(options.budgets[MemoryUse::http_running]->used(), 0U);
  backend.release();
  EXPECT_EQ(forwarded.receive().status, 201);
}

TEST_F(Room, ATransactionWaitsForTheRunningOnesAndABatchOfOneSlotDoesNot) {
  const auto atomic_puts = [](const std::string& tag) {
    return R"({"atomic":true,"operations":[{"op":"put","key":")" + tag +
           R"(a","value":""},{"op":"put","key":")" + tag + R"(b","value":""}]})";
  };
  limit(MemoryUse::http_running, 1);
  options.queue_timeout = 50ms;
  backend.hold();
  auto first = connect();
  first.send(request("POST", "/v1/batch", atomic_puts("")));
  backend.await_held(1);
  EXPECT_EQ(ask("POST", "/v1/batch", atomic_puts("other")).status, 429);
  auto tagged = connect();
  tagged.send(request("POST", "/v1/batch", atomic_puts("{t}")));
  backend.await_held(2);
  backend.release();
  EXPECT_EQ(first.receive().status, 200);
  EXPECT_EQ(tagged.receive().status, 200);
}

TEST_F(Room, ALargeWriteThatIsStuckLetsTheNextOneRun) {
  limit(MemoryUse::http_bodies, 2 * value.size());
  limit(MemoryUse::http_running, value.size());
  options.call_timeout = 10s;
  backend.hold();
  auto first = connect();
  first.send(request("PUT", path, value));
  backend.await_held(1);
  auto second = connect();
  second.send(request("PUT", other_path, value));
  backend.await_held(2);
  backend.release();
  EXPECT_EQ(first.receive().status, 201);
  EXPECT_EQ(second.receive().status, 201);
}

TEST_F(Room, LargePutsThatWaitHaveTheirOwn) {
  options.queue_timeout = 50ms;
  const std::string_view if_missing = "If-None-Match: *\r\n";
  backend.hold();
  auto waiter = connect();
  waiter.send(request("PUT", path + "?wait=1h", value, if_missing));
  backend.await_held(1);
  EXPECT_EQ(ask("PUT", path + "?ack=local&%77ait=1h", value, if_missing).status, 429);
  auto writer = connect();
  writer.send(request("PUT", other_path, value));
  backend.await_held(2);
  backend.release();
  EXPECT_EQ(writer.receive().status, 201);
  EXPECT_EQ(waiter.receive().status, 201);
}

TEST_F(Room, ARangeDeleteAndAnInitialScanTakeTheTurnsOfTheirSender) {
  backend.page.items = {{"a", {Epoch{1}, Seq{2}}, ""}};
  ASSERT_EQ(ask("GET", "/v1/kv").status, 200);
  const std::uint64_t sender = backend.last_scan.sender;
  ASSERT_NE(sender, 0U);
  ASSERT_EQ(ask("DELETE", "/v1/kv?prefix=a").status, 200);
  EXPECT_EQ(backend.last_scan.sender, sender);
  EXPECT_EQ(backend.last_cluster_sender, sender);
  auto watcher = connect();
  watcher.send(request("GET", "/v1/watch?prefix=b&initial=true"));
  WatchNews probed;
  probed.watch = std::get<OpenWatch>(backend.next_command()).watch;
  probed.kind = WatchNews::Kind::opened;
  server().tell(probed);
  backend.next_command();  // it follows the scan
  EXPECT_EQ(backend.last_scan.prefix, "b");
  EXPECT_EQ(backend.last_scan.sender, sender);
}

TEST_F(Room, ScansWaitWithoutAThread) {
  options.max_scans = 2;
  options.threads = 3;
  backend.hold();
  std::vector<RawClient> clients;
  for (int i = 0; i < 50; ++i) clients.emplace_back(connect()).send(request("GET", "/v1/kv"));
  backend.await_held(2);
  EXPECT_EQ(ask("GET", "/").status, 200);
  backend.release();
  for (auto& client : clients) EXPECT_EQ(client.receive().status, 200);
}

TEST_F(Room, AScanOfAnUnavailableShardPausesWithoutAThreadOrATurn) {
  options.max_scans = options.threads = 1;
  backend.refuses_all = Error{Errc::repeat, "no answer from pune"};
  backend.hold();
  auto paused = send_from(1, request("GET", "/v1/kv"));
  backend.await_held(1);
  backend.release();
  EXPECT_EQ(ask("GET", "/v1/kv?limit=0").status, 400);
  backend.hold();
  backend.await_held(1);
  backend.refuses_all.reset();
  backend.release();
  EXPECT_EQ(paused.receive().status, 200);
}

TEST_F(Room, AScanOfAnUnavailableShardEndsWithItsError) {
  options.call_timeout = 150ms;
  backend.refuses_all = Error{Errc::repeat, "no answer from pune"};
  for (const Response& response :
       {ask("GET", "/v1/kv"), ask("GET", "/v1/usage"), ask("DELETE", "/v1/kv?prefix=a")}) {
    EXPECT_EQ(response.status, 503);
    EXPECT_NE(response.body.find("pune"), std::string::npos) << response.body;
  }
}

TEST_F(Room, OneSendersScansLeaveATurnToAnother) {
  options.max_scans = 3;
  backend.hold();
  std::vector<RawClient> clients;
  clients.reserve(6);
  for (int i = 0; i < 5; ++i) clients.push_back(send_from(1, request("GET", "/v1/kv")));
  backend.await_held(2);
  clients.push_back(send_from(2, request("GET", "/v1/kv")));
  backend.await_held(3);
  backend.release();
  for (auto& client : clients) EXPECT_EQ(client.receive().status, 200);
}

TEST_F(Room, OneSendersConnectionsLeaveASlotToAnother) {
  options.max_connections = 32;
  backend.hold();
  std::vector<RawClient> clients;
  while (clients.size() < 32) clients.push_back(send_from(1, request("GET", path)));
  backend.await_held(32);
  EXPECT_TRUE(connect().closes());
  auto light = send_from(2, request("GET", "/healthz"));
  EXPECT_EQ(light.receive().status, 200);
  EXPECT_TRUE(connect().closes());
  light.send(request("GET", path));
  backend.await_held(33);
  EXPECT_TRUE(RawClient(server().port(), 0, 3).closes());
  backend.release();
  EXPECT_EQ(light.receive().status, 404);
}

TEST_F(Room, SmallBodiesWaitForTheirOwnBudget) {
  limit(MemoryUse::http_small_bodies, 100'000);
  const std::string small = value.substr(0, 60'000);
  backend.hold();
  auto first = send_from(1, request("PUT", other_path, small));
  backend.await_held(1);
  auto second = send_from(1, request("PUT", path, small) + request("GET", path));
  await_queued(MemoryUse::http_small_bodies, 1);
  backend.release();
  EXPECT_EQ(first.receive().status, 201);
  EXPECT_EQ(second.receive().status, 201);
  EXPECT_TRUE(second.receive().body == small);
  EXPECT_EQ(options.budgets[MemoryUse::http_small_bodies]->used(), 0U);
}

TEST_F(Room, ALargeReadWaitsForTheRunningWrites) {
  backend.omits_large_values = true;
  limit(MemoryUse::http_running, value.size());
  const std::string large(2'000'000, 'v');
  ASSERT_EQ(ask("PUT", path, large).status, 201);
  Reservation writes(options.budgets[MemoryUse::http_running]);
  writes.set(value.size());
  auto reader = send_from(1, request("GET", path));
  await_queued(MemoryUse::http_running, 1);
  writes.release();
  EXPECT_TRUE(reader.receive().body == large);
}

TEST_F(Room, StuckRequestsLeaveItToAnotherSender) {
  options.call_timeout = 10s;
  backend.hold();
  std::vector<RawClient> clients;
  for (const int host : {1, 2}) {
    clients.push_back(send_from(host, mixed_batch("batch")));
    clients.push_back(send_from(host, request("PUT", path, value)));
    backend.await_held(2 * host);
  }
  backend.release();
  for (auto& client : clients) EXPECT_EQ(client.receive().status / 100, 2);
}

TEST_F(Room, TheLargestHoldersNewestWaitingPutGivesWay) {
  const std::string put = request("PUT", path + "?wait=1h", value.substr(0, 450'000), "If-None-Match: *\r\n");
  backend.hold();
  auto oldest = send_from(1, put);
  backend.await_held(1);
  auto newest = send_from(1, put);
  backend.await_held(2);
  const auto other = send_from(2, put);
  EXPECT_EQ(newest.receive().status, 429);
  backend.release();
  EXPECT_EQ(oldest.receive().status, 201);
}

/// One sender has all three spools, and the memory.
class FullSpoolRoom : public Room {
 protected:
  FullSpoolRoom() {
    options.max_connections = 30;
    for (int i = 0; i < 4; ++i) slow.push_back(begin_upload());
  }

  /// Completes the first `count` of them.
  void expect_unharmed(std::size_t count) {
    for (std::size_t i = count; i-- > 0;) {
      slow[i].send(value);
      EXPECT_EQ(slow[i].receive().status / 100, 2) << i;
    }
  }

  std::vector<RawClient> slow;
};

TEST_F(FullSpoolRoom, ALoneSenderWaitsForItselfAndASmallBodyOfAnotherPasses) {
  auto fifth = send_from(1, request("PUT", path, "", "Content-Length: 600000\r\n"));
  await_queued(MemoryUse::http_bodies, 1);
  std::this_thread::sleep_for(1200ms);  // longer than another sender would wait
  EXPECT_EQ(send_from(2, request("PUT", other_path, value.substr(0, 500'000))).receive().status, 201);
  slow.back().send(value);
  fifth.send(value);
  EXPECT_EQ(slow.back().receive().status, 201);
  EXPECT_EQ(fifth.receive().status, 200);
  expect_unharmed(3);
}

TEST_F(FullSpoolRoom, TheNewestUploadsGiveTheirMemoryAndTheirSpoolToAnotherSender) {
  auto other = begin_upload("Content-Length: 600000\r\n", 2);
  const Response refusal = slow[3].receive();
  EXPECT_EQ(refusal.status, 429);
  EXPECT_EQ(refusal.header("retry-after"), "1");
  EXPECT_EQ(send_from(3, request("PUT", other_path, value)).receive().status, 201);
  EXPECT_EQ(slow[2].receive().status, 429);
  other.send(value);
  EXPECT_EQ(other.receive().status, 201);
  expect_unharmed(2);
  EXPECT_EQ(options.budgets[MemoryUse::http_bodies]->used(), 0U);
}

using SecureRoom = SecureServerTest;

TEST_F(SecureRoom, ABatchThatHasWaitedRunsWithThePresentRightsOfItsUser) {
  options.call_timeout = options.queue_timeout = 300s;
  limit(MemoryUse::http_answers, kMaxValueBytes);
  const auto batch_of = [](const std::string& user, const std::string& key) {
    return request(
        "POST", "/v1/batch",
        R"({"operations":[{"op":"put","key":")" + key + R"(","value":""},{"op":"get","key":"k"}]})",
        bearer(user));
  };
  for (const char* user : {"ada", "bob"}) set_user({user, UserRole::user, {{"", Access::write}}});
  backend.hold();
  std::vector<RawClient> clients;
  clients.emplace_back(connect_tls()).send(batch_of("admin", "admin"));
  backend.await_held(1);
  clients.emplace_back(connect_tls()).send(batch_of("ada", "ada"));
  clients.emplace_back(connect_tls()).send(batch_of("bob", "bob") + batch_of("admin", "next"));
  EXPECT_EQ(https("GET", "/healthz").status, 200);
  set_user({"ada", UserRole::user, {{"", Access::read}}});
  remove_user("bob");
  backend.release();
  EXPECT_EQ(clients[1].receive().status, 403);
  EXPECT_EQ(clients[2].receive().status, 401);
  EXPECT_EQ(clients[2].receive().status, 200);
  EXPECT_EQ(backend.records(), (std::map<std::string, std::string>{{"admin", ""}, {"next", ""}}));
}

}  // namespace
}  // namespace dkv::testing
