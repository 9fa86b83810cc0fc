// How a client cuts and gathers batches into frames, and keeps them in flight.
#include <map>
#include <mutex>
#include <thread>

#include "messages/limits.hpp"
#include "tests/gateway/client/client_kit.hpp"

namespace dkv::test::behaving {
namespace {

TEST(Client, CutsABatchToTheOperationsOfOneRequest) {
  OneNode cluster;
  Client client(seeded(cluster.node));
  std::vector<std::string> keys;
  for (std::size_t i = 0; i < kMaxOperations * 2 + 1; ++i) keys.push_back("k" + std::to_string(i));
  std::vector<Operation> puts;
  std::vector<Operation> gets;
  for (const std::string& key : keys) {
    puts.push_back({OpCode::put, key, key});
    gets.push_back({OpCode::get, key, {}});
  }
  for (const OperationResult& result : client.execute(puts)) ASSERT_EQ(result.code, Errc::ok);
  EXPECT_EQ(cluster.node.requests(), 3);
  const auto results = client.execute(gets);
  for (std::size_t i = 0; i < keys.size(); ++i) ASSERT_EQ(results[i].value, keys[i]);
}

TEST(Client, CountsWhatConditionsTakeOfARequest) {
  OneNode cluster;
  Client client(seeded(cluster.node));
  const std::string value(kMaxRequestBytes / kMaxOperations - 20, 'v');  // leaves less than a condition takes
  const Condition newest{Condition::Kind::version, {Epoch{UINT64_MAX}, Seq{UINT64_MAX}}};
  const std::vector<Operation> puts(kMaxOperations, Operation{OpCode::put, "k", value, false, newest});
  for (const OperationResult& result : client.execute(puts)) ASSERT_EQ(result.code, Errc::ok);
  EXPECT_EQ(cluster.node.requests(), 2);
}

TEST(Client, CutsABatchToTheBytesOfOneRequest) {
  OneNode cluster;
  Client client(seeded(cluster.node));
  const std::string value(kMaxValueBytes / 2, 'v');
  const std::vector<Operation> puts(5, Operation{OpCode::put, "k", value});
  for (const OperationResult& result : client.execute(puts)) EXPECT_EQ(result.code, Errc::ok);
  EXPECT_EQ(cluster.node.requests(), 3);
}

TEST(Client, CarriesTheLargestValueBothWays) {
  OneNode cluster;
  Client client(seeded(cluster.node));
  const std::string value(kMaxValueBytes, 'v');
  ASSERT_TRUE(client.put("large", value));
  EXPECT_EQ(client.get("large")->value, value);
}

/// Answers one value at a time.
FakeNode::Script one_value_at_a_time(OneNode& cluster) {
  return [&](const rpc::Request& request) {
    rpc::Request first = request;
    first.operations.resize(1);
    auto reply = rpc::decode_reply(cluster.node.answer(first), {request.operations[0].code});
    auto& results = std::get<std::vector<OperationResult>>(reply->body);
    while (results.size() < request.operations.size()) {
      results.push_back(OperationResult::failed(Errc::too_large, "ask for fewer"));
    }
    return std::vector<std::string>{rpc::encode(rpc::Reply{request.request_id, results})};
  };
}

TEST(Client, AsksForNoMoreValuesThanItsCallerHasRoomFor) {
  OneNode cluster;
  cluster.node.set_script(one_value_at_a_time(cluster));
  Client client(seeded(cluster.node));
  std::vector<Operation> gets;
  for (const char* key : {"a", "b", "c", "d", "e", "f"}) {
    ASSERT_TRUE(client.put(key, "12345678"));
    gets.push_back({OpCode::get, key, {}});
  }
  const int before = cluster.node.requests();
  CallOptions how;
  how.most_value_bytes = 20;
  const auto results = client.execute(gets, how);
  EXPECT_EQ(results[1].value, "12345678");
  for (const std::size_t i : {2U, 3U, 4U, 5U}) EXPECT_EQ(results[i].code, Errc::too_large);
  EXPECT_EQ(cluster.node.requests() - before, 3);
}

TEST(Client, AnIncrementIsAnsweredWhateverTheRoomForValues) {
  OneNode cluster;
  Client client(seeded(cluster.node));
  ASSERT_TRUE(client.put("a", "12345678"));
  Operation add{OpCode::increment, "a", {}};
  add.amount = 1;
  const std::vector<Operation> operations = {{OpCode::get, "a", {}}, add};
  CallOptions how;
  how.most_value_bytes = 1;
  const auto results = client.execute(operations, how);
  EXPECT_EQ(results[0].code, Errc::too_large);
  EXPECT_EQ(results[1].code, Errc::ok);
}

TEST(Client, AsksAgainForTheValuesThatDidNotFitIntoOneReply) {
  OneNode cluster;
  cluster.node.set_script(one_value_at_a_time(cluster));
  Client client(seeded(cluster.node));
  for (const char* key : {"a", "b", "c"}) ASSERT_TRUE(client.put(key, key));
  const std::vector<Operation> gets = {
      {OpCode::get, "a", {}}, {OpCode::get, "b", {}}, {OpCode::get, "c", {}}};
  const auto results = client.execute(gets);
  EXPECT_EQ(results[0].value, "a");
  EXPECT_EQ(results[1].value, "b");
  EXPECT_EQ(results[2].value, "c");
}

TEST(Client, KeepsManyRequestsInFlight) {
  OneNode cluster;
  Client client(seeded(cluster.node));
  constexpr int kBatches = 500;
  std::map<Ticket, std::string> keys;
  for (int i = 0; i < kBatches; ++i) {
    const std::string key = "k" + std::to_string(i);
    const std::string value = "v" + std::to_string(i);
    // The client copies: key and value may go before the answer comes.
    const std::vector<Operation> operations = {{OpCode::put, key, value}, {OpCode::get, key, {}}};
    keys.emplace(client.submit(operations), value);
  }
  for (int i = 0; i < kBatches; ++i) {
    const auto completion = client.wait_any(20s);
    ASSERT_TRUE(completion) << completion.error().message;
    ASSERT_EQ(completion->results.size(), 2U);
    EXPECT_EQ(completion->results[1].value, keys.at(completion->ticket));
    keys.erase(completion->ticket);
  }
  EXPECT_TRUE(keys.empty());
  EXPECT_EQ(client.wait_any(20s).error().code, Errc::bad_request);
}

TEST(Client, MatchesAnswersThatComeInAnotherOrder) {
  OneNode cluster;
  std::vector<std::string> held;
  cluster.node.set_script([&](const rpc::Request& request) -> std::vector<std::string> {
    held.insert(held.begin(), cluster.node.answer(request));
    return held.size() < 3 ? std::vector<std::string>{} : std::exchange(held, {});
  });
  Client client(seeded(cluster.node));
  ASSERT_TRUE(client.topology());
  std::vector<Ticket> tickets;
  for (const char* key : {"x", "y", "z"}) {
    const std::vector<Operation> operations = {{OpCode::put, key, key}, {OpCode::get, key, {}}};
    tickets.push_back(client.submit(operations));
    client.flush();  // each in a frame of its own
  }
  EXPECT_EQ(client.wait(tickets[0])->results[1].value, "x");
  EXPECT_EQ(client.wait(tickets[2])->results[1].value, "z");
  EXPECT_EQ(client.wait(tickets[1])->results[1].value, "y");
  EXPECT_EQ(client.wait(tickets[1]).error().code, Errc::bad_request);
}

/// What a node was asked, one line per frame: "put a, get b".
class Frames {
 public:
  explicit Frames(FakeNode& node) {
    node.set_script([this, &node](const rpc::Request& request) {
      std::string line;
      for (const Operation& operation : request.operations) {
        line += (line.empty() ? "" : ", ") + std::string(kind_of(operation.code).name) + " " +
                std::string(operation.key);
      }
      const std::lock_guard lock(mutex_);
      lines_.push_back(line);
      return std::vector<std::string>{node.answer(request)};
    });
  }
  std::vector<std::string> lines() {
    const std::lock_guard lock(mutex_);
    return lines_;
  }

 private:
  std::mutex mutex_;
  std::vector<std::string> lines_;
};

TEST(Client, GathersWhatIsSubmittedInOrderAndApartByKind) {
  OneNode cluster;
  Frames frames(cluster.node);
  Client client(seeded(cluster.node));
  ASSERT_TRUE(client.topology());
  const auto submit = [&](std::vector<Operation> operations, ReadMode read = ReadMode::linearizable) {
    client.submit(operations, read);
  };
  submit({{OpCode::put, "a", "1"}});
  submit({{OpCode::remove, "b", {}}, {OpCode::get, "a", {}}});
  submit({{OpCode::get, "a", {}}});
  submit({{OpCode::get, "c", {}}});
  submit({{OpCode::get, "d", {}}}, ReadMode::replica);
  submit({{OpCode::put, "e", "2"}});
  for (int i = 0; i < 6; ++i) ASSERT_TRUE(client.wait_any(20s));
  EXPECT_EQ(frames.lines(),
            (std::vector<std::string>{"put a, delete b, get a", "get a, get c", "get d", "put e"}));
}

TEST(Client, SendsAFrameThatIsLongEnoughWithoutBeingAsked) {
  OneNode cluster;
  Frames frames(cluster.node);
  Client client(seeded(cluster.node));
  ASSERT_TRUE(client.topology());
  const Operation put{OpCode::put, "k", "v"};
  for (int i = 0; i < 600; ++i) client.submit({&put, 1});
  while (cluster.node.requests() < 2) std::this_thread::yield();
  EXPECT_EQ(cluster.node.requests(), 2);  // 256 in each; the rest waits for somebody to wait
  client.flush();
  while (cluster.node.requests() < 3) std::this_thread::yield();
  for (int i = 0; i < 600; ++i) EXPECT_EQ(client.wait_any(20s)->results[0].code, Errc::ok);
  EXPECT_EQ(frames.lines().size(), 3U);
  const std::vector<Operation> long_batch(64, put);
  client.submit(long_batch);
  while (cluster.node.requests() < 4) std::this_thread::yield();
}

// Who asks one thing at a time must not stay parted into many frames.
TEST(Client, GathersWhileAFrameIsOnItsWay) {
  OneNode cluster;
  std::atomic<bool> is_holding = true;
  std::vector<std::string> held;
  cluster.node.set_script([&](const rpc::Request& request) -> std::vector<std::string> {
    held.push_back(cluster.node.answer(request));
    return is_holding ? std::vector<std::string>{} : std::exchange(held, {});
  });
  Client client(seeded(cluster.node));
  ASSERT_TRUE(client.topology());
  const Operation put{OpCode::put, "k", "v"};
  client.submit({&put, 1});
  EXPECT_FALSE(client.wait_any(0ms));
  while (cluster.node.requests() < 1) std::this_thread::yield();
  client.submit({&put, 1});
  is_holding = false;
  // It is not for ever that a frame waits for the one before it.
  for (int i = 0; i < 2; ++i) EXPECT_EQ(client.wait_any(20s)->results[0].code, Errc::ok);
  EXPECT_EQ(cluster.node.requests(), 2);
}

TEST(Client, AWaitOfNoTimeTakesInWhatHasArrived) {
  OneNode cluster;
  Client client(seeded(cluster.node));
  ASSERT_TRUE(client.topology());
  const Operation put{OpCode::put, "k", "v"};
  client.submit({&put, 1});
  auto completion = client.wait_any(0ms);
  while (!completion && completion.error().code == Errc::unavailable) completion = client.wait_any(0ms);
  ASSERT_TRUE(completion) << completion.error().message;
  EXPECT_EQ(completion->results[0].code, Errc::ok);
  client.submit({&put, 1});
  EXPECT_TRUE(client.wait_any(std::chrono::milliseconds::max()));
}

TEST(Client, WaitingForWhatIsFinishedSendsWhatHasGathered) {
  OneNode cluster;
  Client client(seeded(cluster.node));
  ASSERT_TRUE(client.topology());
  const Operation put{OpCode::put, "k", "v"};
  const Ticket first = client.submit({&put, 1});
  const Ticket second = client.submit({&put, 1});
  ASSERT_TRUE(client.wait(second));
  client.submit({&put, 1});
  ASSERT_TRUE(client.wait(first));
  while (cluster.node.requests() < 2) std::this_thread::yield();
}

TEST(Client, CutsABatchByTheLimitsOfARequest) {
  OneNode cluster;
  Client client(seeded(cluster.node));
  const std::string value(6 << 20, 'v');
  std::vector<Operation> operations;
  const std::vector<std::string> keys = {"a", "b", "c", "d", "e"};
  for (const std::string& key : keys) operations.push_back({OpCode::put, key, value});
  for (const OperationResult& result : client.execute(operations)) EXPECT_EQ(result.code, Errc::ok);
  EXPECT_EQ(cluster.node.requests(), 3);  // two fit into 17 MiB
}

TEST(Client, WaitsForRoomWhenTooMuchIsInFlight) {
  OneNode cluster;
  ClientOptions options = seeded(cluster.node);
  options.max_in_flight = 2;
  Client client(options);
  for (int i = 0; i < 50; ++i) {
    const std::vector<Operation> operations = {{OpCode::put, "k", "v"}};
    client.submit(operations);
  }
  for (int i = 0; i < 50; ++i) EXPECT_EQ(client.wait_any(20s)->results[0].code, Errc::ok);
}

}  // namespace
}  // namespace dkv::test::behaving
