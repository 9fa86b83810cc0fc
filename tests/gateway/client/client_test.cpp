// A client among nodes that behave.
#include "gateway/client/client.hpp"

#include <gtest/gtest.h>
#include <mutex>
#include <set>
#include <thread>

#include "messages/limits.hpp"
#include "tests/gateway/client/fake_node.hpp"

namespace dkv::test {
namespace {

using namespace std::chrono_literals;

ClientOptions seeded(const FakeNode& node) { return {.seeds = {node.endpoint()}, .deadline = 20s}; }

/// Two nodes that know of each other, each the primary of its half of the slots.
struct TwoNodes {
  FakeNode a;
  FakeNode b;
  const std::string key_of_a = key_of_shard(0, 2);
  const std::string key_of_b = key_of_shard(1, 2);

  explicit TwoNodes(bool with_replicas = false) {
    const Topology topology = topology_of({&a, &b}, 1, with_replicas);
    a.set_topology(topology);
    b.set_topology(topology);
  }
};

struct OneNode {
  FakeNode node;
  OneNode() { node.set_topology(topology_of({&node})); }
};

TEST(Client, PutsGetsAndRemoves) {
  OneNode cluster;
  Client client(seeded(cluster.node));
  EXPECT_EQ(client.get("city").error().code, Errc::not_found);
  const auto created = client.put("city", "Delhi");
  ASSERT_TRUE(created);
  EXPECT_TRUE(created->created);
  EXPECT_FALSE(client.put("city", "Mumbai")->created);
  const auto got = client.get("city");
  ASSERT_TRUE(got);
  EXPECT_EQ(got->value, "Mumbai");
  EXPECT_GT(got->version, created->version);
  EXPECT_TRUE(client.remove("city"));
  EXPECT_EQ(client.remove("city").error().code, Errc::not_found);
}

TEST(Client, KeepsEmptyAndBinaryValuesAsTheyAre) {
  OneNode cluster;
  Client client(seeded(cluster.node));
  const std::string binary("\0\xff\n", 3);
  ASSERT_TRUE(client.put(binary, binary));
  EXPECT_EQ(client.get(binary)->value, binary);
  ASSERT_TRUE(client.put("empty", ""));
  EXPECT_EQ(client.get("empty")->value, "");
}

TEST(Client, SendsEachKeyStraightToItsOwner) {
  TwoNodes cluster;
  Client client(seeded(cluster.a));
  ASSERT_TRUE(client.put(cluster.key_of_b, "1"));
  EXPECT_EQ(cluster.a.requests(), 0);
  EXPECT_EQ(cluster.b.requests(), 1);
}

TEST(Client, SplitsABatchByShardAndReturnsResultsInItsOrder) {
  TwoNodes cluster;
  Client client(seeded(cluster.b));
  const std::vector<Operation> operations = {{OpCode::put, cluster.key_of_b, "b"},
                                             {OpCode::put, cluster.key_of_a, "a"},
                                             {OpCode::get, cluster.key_of_b, {}},
                                             {OpCode::get, cluster.key_of_a, {}},
                                             {OpCode::remove, "missing", {}}};
  const auto results = client.execute(operations);
  ASSERT_EQ(results.size(), 5U);
  EXPECT_EQ(results[2].value, "b");
  EXPECT_EQ(results[3].value, "a");
  EXPECT_EQ(results[4].code, Errc::not_found);
  EXPECT_EQ(cluster.a.requests(), 1);
  EXPECT_EQ(cluster.b.requests(), 1);
}

/// One node that is the primary of two shards.
struct TwoShards {
  FakeNode node;
  const std::string first = key_of_shard(0, 2);
  const std::string second = key_of_shard(1, 2);
  const std::vector<Operation> gets = {{OpCode::get, first, {}}, {OpCode::get, second, {}}};
  const std::vector<Operation> puts = {{OpCode::put, first, "1"}, {OpCode::put, second, "2"}};

  TwoShards() {
    Topology topology = topology_of({&node, &node});
    topology.nodes.pop_back();
    topology.shards.back().primary = NodeId{1};
    node.set_topology(topology);
  }
};

TEST(Client, SendsItsOnlyBatchInOneRequestForEachNode) {
  TwoShards cluster;
  Client client(seeded(cluster.node));
  const auto results = client.execute(std::vector{cluster.puts[1], cluster.puts[0], cluster.gets[1], cluster.gets[0]});
  EXPECT_EQ(results[2].value + results[3].value, "21");
  EXPECT_EQ(cluster.node.requests(), 1);
}

TEST(Client, SendsIdempotentWritesAndSessionsByShard) {
  TwoShards cluster;
  cluster.node.set_script([&](const rpc::Request& request) {
    EXPECT_EQ(request.operations.size(), 1U);
    return std::vector<std::string>{cluster.node.answer(request)};
  });
  Client client(seeded(cluster.node));
  CallOptions once;
  once.exactly_once = true;
  client.execute(cluster.puts, once);
  CallOptions in_session;
  in_session.session = std::make_shared<Session>();
  EXPECT_EQ(client.execute(cluster.gets, in_session).back().value, "2");
}

TEST(Client, AStalledShardDelaysNoBatchThatDoesNotNeedIt) {
  TwoShards cluster;
  cluster.node.set_script([&](const rpc::Request& request) {
    if (request.operations.back().key == cluster.second) return std::vector<std::string>{};
    return std::vector<std::string>{cluster.node.answer(request)};
  });
  Client client(seeded(cluster.node));
  ASSERT_TRUE(client.topology());
  client.submit(cluster.puts);
  EXPECT_TRUE(client.put(cluster.first, "3"));
}

TEST(Client, RetriesByShardSoThatAStalledOneFailsNoOtherRead) {
  TwoShards cluster;
  cluster.node.set_script([&](const rpc::Request& request) {
    if (request.operations.size() > 1) return std::vector<std::string>{};
    return std::vector<std::string>{cluster.node.answer(request)};
  });
  for (const OperationResult& result : Client(seeded(cluster.node)).execute(cluster.gets))
    EXPECT_EQ(result.code, Errc::not_found);
}

TEST(Client, SendsConditionsAndIncrementsAsTheyAre) {
  OneNode cluster;
  rpc::Request seen;
  cluster.node.set_script([&](const rpc::Request& request) {
    seen = request;
    OperationResult result;
    if (request.operations[0].code == OpCode::increment) result.value = "-7";
    return std::vector<std::string>{rpc::encode(rpc::Reply{request.request_id, std::vector{result}})};
  });
  Client client(seeded(cluster.node));
  const Condition version{Condition::Kind::version, {Epoch{7}, Seq{1042}}};
  ASSERT_TRUE(client.put("k", "v", version));
  EXPECT_EQ(seen.operations[0].condition, version);
  ASSERT_TRUE(client.remove("k", {Condition::Kind::exists}));
  EXPECT_EQ(seen.operations[0].condition, Condition{Condition::Kind::exists});
  EXPECT_EQ(client.increment("n", -10)->number, -7);
  EXPECT_EQ(seen.operations[0].amount, -10);
  EXPECT_EQ(client.increment("n", 1, {}, {Condition::Kind::missing})->number, -7);
  EXPECT_EQ(seen.operations[0].condition, Condition{Condition::Kind::missing});
  ASSERT_TRUE(client.touch("k", {Ttl::Kind::limited, 9}, {}, version));
  EXPECT_EQ(seen.operations[0].condition, version);
  const Operation put{OpCode::put, "k", "v"};
  CallOptions options;
  options.ack = AckMode::local;
  EXPECT_EQ(client.execute({&put, 1}, options)[0].code, Errc::ok);
  EXPECT_EQ(seen.ack, AckMode::local);
}

TEST(Client, SendsAnAtomicBatchAsAFrameOfItsOwn) {
  OneNode cluster;
  std::vector<rpc::Request> seen;
  std::mutex mutex;
  cluster.node.set_script([&](const rpc::Request& request) {
    const std::lock_guard lock(mutex);
    seen.push_back(request);
    return std::vector<std::string>{cluster.node.answer(request)};
  });
  Client client(seeded(cluster.node));
  ASSERT_TRUE(client.topology());
  const std::vector<Operation> single = {{OpCode::put, "k", "1"}};
  const std::vector<Operation> batch = {{OpCode::put, "{k}a", "2"}, {OpCode::get, "{k}a", {}}};
  const Ticket before = client.submit(single);
  const Ticket together = client.submit_atomically(batch);
  const Ticket behind = client.submit(single);
  EXPECT_TRUE(client.wait(before));
  EXPECT_EQ(client.wait(together)->results[1].value, "2");
  EXPECT_TRUE(client.wait(behind));
  const std::lock_guard lock(mutex);
  ASSERT_EQ(seen.size(), 3U);
  EXPECT_FALSE(seen[0].atomic);
  EXPECT_TRUE(seen[1].atomic);
  EXPECT_EQ(seen[1].operations.size(), 2U);
  EXPECT_FALSE(seen[2].atomic);
}

TEST(Client, SendsNoBatchThatCannotBeAtomic) {
  TwoNodes cluster;
  Client client(seeded(cluster.a));
  const std::vector<Operation> batch = {{OpCode::put, cluster.key_of_a, "1"},
                                        {.code = OpCode::get, .key = "p/", .value = {}, .is_prefix = true}};
  for (const OperationResult& result : client.execute_atomically(batch))
    EXPECT_EQ(result.code, Errc::bad_request);
  EXPECT_EQ(client.execute({&batch[1], 1})[0].message, "a prefix needs an atomic batch");
  EXPECT_EQ(cluster.a.requests() + cluster.b.requests(), 0);
}

TEST(Client, CountsAnAtomicBatchAsTheProtocolDoes) {
  OneNode cluster;
  Client client(seeded(cluster.node));
  const std::size_t each = (kMaxRequestBytes - kRequestOverhead) / 2 - kOperationOverhead - 1;
  const std::string value(each + 1, 'v');
  std::vector<Operation> puts(2, Operation{OpCode::put, "k", std::string_view(value).substr(1)});
  EXPECT_EQ(client.execute_atomically(puts)[1].code, Errc::ok);
  puts[1].value = value;
  EXPECT_EQ(client.execute_atomically(puts)[1].code, Errc::too_large);
  EXPECT_EQ(cluster.node.requests(), 1);
}

/// A node's pages of `keys`, two records each. Something happens in its shard before each.
FakeNode::Script pages_of(std::set<std::string> keys) {
  return [keys = std::move(keys), count = std::uint64_t{0}](const rpc::Request& request) mutable {
    if (!request.scan) return std::vector{refuse_all(request, Errc::not_found)};  // gets of content types
    ++count;
    rpc::ScanReply page;
    const rpc::Scan& scan = *request.scan;
    for (auto at = keys.lower_bound(scan.from); at != keys.end(); ++at) {
      if (!scan.to.empty() && *at >= scan.to) break;
      if (page.items.size() == 2) {
        page.ended = false;
        page.next = *at;
        break;
      }
      page.items.push_back({*at, {Epoch{1}, Seq{1}}, "v"});
    }
    rpc::Reply reply{request.request_id, std::move(page)};
    if (request.session)
      reply.session = std::make_shared<Session>(Session{1, {{scan.shard, {Epoch{1}, Seq{count}}}}});
    return std::vector<std::string>{rpc::encode(reply)};
  };
}

TEST(Client, PutsTheShardsPagesTogether) {
  TwoNodes cluster;
  cluster.a.set_script(pages_of({"a", "b", "c", "y"}));
  cluster.b.set_script(pages_of({"aa", "x", "z"}));
  Client client(seeded(cluster.a));
  ScanOptions options;
  options.limit = 3;
  std::string seen;
  do {
    const auto page = client.scan(options);
    ASSERT_TRUE(page) << page.error().message;
    for (const rpc::ScanItem& item : page->items) seen += item.key + " ";
    seen += "| ";
    options.cursor = page->cursor;
  } while (!options.cursor.empty());
  EXPECT_EQ(seen, "a aa b | c x y | z | ");
  for (const std::size_t limit : {std::size_t{0}, kMaxScanItems + 1}) {
    options.limit = limit;
    EXPECT_EQ(client.scan(options).error().code, Errc::bad_request);
  }
}

TEST(Client, ShowsDirectChildrenThoughANodeKnowsOfNoGroups) {
  TwoNodes cluster;
  cluster.a.set_script([answer = pages_of({"d/", "d/a/1", "d/a/2", "d/a/3", "d/b", "d/c/1", "e"})](
                           const rpc::Request& request) mutable {
    if (!request.scan || request.scan->grouping.delimiter.empty()) return answer(request);
    const Error refusal{Errc::bad_request, "the rpc request is malformed"};
    return std::vector<std::string>{rpc::encode(rpc::Reply{request.request_id, refusal})};
  });
  cluster.b.set_script(pages_of({"d//", "d/a/4", "d/c/2", "d/c/3", "d/c/4", "d/d"}));
  Client client(seeded(cluster.a));
  ScanOptions options;
  options.prefix = "d/";
  options.delimiter = "/";
  const auto page = client.scan(options);
  ASSERT_TRUE(page) << page.error().message;
  std::string seen;
  for (const rpc::ScanItem& item : page->items) seen += item.key + (item.is_group() ? "* " : " ");
  EXPECT_EQ(seen, "d/ d//* d/a/* d/b d/c/* d/d ");
  options.count_only = true;
  EXPECT_EQ(client.scan(options)->count, 6u);
  options.delimiter = std::string(kMaxKeyBytes + 1, '/');
  EXPECT_EQ(client.scan(options).error().code, Errc::bad_request);
}

TEST(Client, CountsKeysOfAllShardsWithoutTheirValues) {
  TwoNodes cluster;
  cluster.a.set_script(pages_of({"a", "b", "c", "y"}));
  cluster.b.set_script([answer = pages_of({"aa", "x", "z"})](const rpc::Request& request) mutable {
    EXPECT_TRUE(request.scan->keys_only);
    return answer(request);
  });
  Client client(seeded(cluster.a));
  ScanOptions options;
  options.count_only = true;
  const auto counted = client.scan(options);
  ASSERT_TRUE(counted) << counted.error().message;
  EXPECT_EQ(counted->count, 7u);
  EXPECT_TRUE(counted->items.empty());
  EXPECT_EQ(counted->cursor, "");
  options.start = "b";
  options.end = "y";
  EXPECT_EQ(client.scan(options)->count, 3u);
}

TEST(Client, RemovesAllKeysOfARangeAndNoOther) {
  OneNode cluster;
  std::set<std::string> keys{"a", "c"};
  for (int i = 0; i < 10; ++i) keys.insert("b" + std::to_string(i));
  cluster.node.set_script([&](const rpc::Request& request) {
    if (request.type == rpc::Type::scan) return pages_of(keys)(request);
    std::vector<OperationResult> results;
    for (const Operation& operation : request.operations) {
      EXPECT_EQ(operation.code, OpCode::remove);
      results.push_back(keys.erase(std::string(operation.key)) == 1
                            ? OperationResult{}
                            : OperationResult::failed(Errc::not_found, "no such key"));
    }
    return std::vector<std::string>{rpc::encode(rpc::Reply{request.request_id, std::move(results)})};
  });
  Client client(seeded(cluster.node));
  EXPECT_EQ(client.remove_all({.prefix = ""}).error().code, Errc::bad_request);
  const auto removed = client.remove_all({.prefix = "b"});
  ASSERT_TRUE(removed) << removed.error().message;
  EXPECT_EQ(removed->removed, 10u);
  EXPECT_EQ(removed->cursor, "");
  EXPECT_EQ(keys, (std::set<std::string>{"a", "c"}));
  RemoveOptions everything;
  everything.everything = true;
  EXPECT_EQ(client.remove_all(everything)->removed, 2u);
}

/// A key goes from one shard to the other between their answers.
TEST(Client, ShowsAKeyOnceWhoseSlotMovesDuringAScan) {
  TwoNodes cluster;
  const auto page_by = [](const rpc::Request& request, std::uint64_t version, std::vector<std::string> keys) {
    rpc::ScanReply page;
    page.ended = true;
    for (const std::string& key : keys) page.items.push_back({key, {Epoch{1}, Seq{1}}, "v"});
    rpc::Reply reply{request.request_id, std::move(page)};
    reply.session = std::make_shared<Session>(Session{version, {{request.scan->shard, {Epoch{1}, Seq{1}}}}});
    return std::vector<std::string>{rpc::encode(reply)};
  };
  int asked = 0;  // the node calls copies of its script
  cluster.a.set_script([&](const rpc::Request& request) {
    return ++asked == 1 ? page_by(request, 1, {"a", "moves"}) : page_by(request, 2, {"a"});
  });
  Topology moved = topology_of({&cluster.a, &cluster.b}, 2);
  moved.slots[0] = ShardId{2};
  cluster.b.set_script([&](const rpc::Request& request) {
    cluster.b.set_topology(moved);
    return page_by(request, 2, {"moves", "x"});
  });
  Client client(seeded(cluster.a));
  const auto page = client.scan({});
  ASSERT_TRUE(page) << page.error().message;
  std::string seen;
  for (const rpc::ScanItem& item : page->items) seen += item.key + " ";
  EXPECT_EQ(seen, "a moves x ");
}

TEST(Client, TellsWhereAWatchGoesOnFromAScan) {
  TwoNodes cluster;
  cluster.a.set_script(pages_of({"a", "b", "c", "y"}));
  cluster.b.set_script(pages_of({"aa", "x", "z"}));
  Client client(seeded(cluster.a));
  ScanOptions options;
  const auto whole = client.scan(options);
  ASSERT_TRUE(whole) << whole.error().message;
  EXPECT_EQ(whole->items.size(), 7U) << "in more than one answer of each";
  const auto place = parse_positions(whole->place);
  ASSERT_TRUE(place);
  ASSERT_EQ(place->size(), 2U);
  for (const auto& [shard, position] : *place) EXPECT_EQ(position.seq, Seq{1}) << "where the first ones were";
  options.session = std::make_shared<Session>();
  const auto first = client.scan(options);
  ASSERT_TRUE(first) << first.error().message;
  EXPECT_EQ(first->items.size(), 3U);
  EXPECT_EQ(first->place, to_string(options.session->seen));
  options.cursor = first->cursor;
  EXPECT_EQ(client.scan(options)->place, "");
}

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

TEST(Client, RefusesABadKeyItselfAndServesItsNeighbours) {
  OneNode cluster;
  Client client(seeded(cluster.node));
  const std::string too_long(kMaxKeyBytes + 1, 'k');
  const std::vector<Operation> operations = {
      {OpCode::put, too_long, "v"}, {OpCode::put, "", "v"}, {OpCode::put, "k", "v"}};
  const auto results = client.execute(operations);
  EXPECT_EQ(results[0].code, Errc::too_large);
  EXPECT_EQ(results[1].code, Errc::bad_request);
  EXPECT_EQ(results[2].code, Errc::ok);
  EXPECT_EQ(client.put("k", std::string(kMaxValueBytes + 1, 'v')).error().code, Errc::too_large);
}

TEST(Client, FinishesAnEmptyBatchAtOnce) {
  Client client({.seeds = {}});
  EXPECT_TRUE(client.execute({}).empty());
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

TEST(Client, SpreadsReplicaReadsOverTheMembersAndSendsWritesToThePrimary) {
  TwoNodes cluster(/*with_replicas=*/true);
  Client client(seeded(cluster.a));
  for (int i = 0; i < 10; ++i) (void)client.get(cluster.key_of_a, ReadMode::replica);
  EXPECT_EQ(cluster.a.requests(), 5);
  EXPECT_EQ(cluster.b.requests(), 5);
  const std::vector<Operation> puts(3, Operation{OpCode::put, cluster.key_of_a, "v"});
  for (int i = 0; i < 3; ++i) (void)client.execute(puts, ReadMode::replica);
  EXPECT_EQ(cluster.a.requests(), 8);
}

TEST(Client, SendsAnAtomicBatchAsAWholeToThePrimary) {
  TwoNodes cluster(/*with_replicas=*/true);
  Client client(seeded(cluster.a));
  const std::vector<Operation> operations = {{OpCode::put, cluster.key_of_a, "v"},
                                             {OpCode::get, cluster.key_of_a, {}}};
  for (int i = 0; i < 4; ++i)
    EXPECT_EQ(client.execute_atomically(operations, ReadMode::replica)[1].value, "v");
  EXPECT_EQ(cluster.a.requests(), 4);
  EXPECT_EQ(cluster.b.requests(), 0);
}

TEST(Client, AnOlderNodeReportsTheDetailsThatItHas) {
  OneNode cluster;
  cluster.node.set_script([](const rpc::Request& request) {
    NodeStatus status;
    if (request.whole) status.security.emplace();
    if (request.with_disk) status.disk.emplace();
    rpc::Reply reply{request.request_id, status};
    if (request.with_problems) reply.body = Error{Errc::bad_request, "any words"};
    return std::vector<std::string>{rpc::encode(reply)};
  });
  const auto status = Client(seeded(cluster.node)).status_with_disk({&cluster.node.endpoint(), 1}).front();
  ASSERT_TRUE(status) << status.error().message;
  EXPECT_TRUE(status->disk);
  EXPECT_EQ(cluster.node.requests(), 3);
}

TEST(Client, TellsTheTopologyAndTheStatusOfNodes) {
  TwoNodes cluster;
  Client client(seeded(cluster.a));
  const auto topology = client.topology();
  ASSERT_TRUE(topology);
  EXPECT_EQ(**topology, topology_of({&cluster.a, &cluster.b}));
  EXPECT_EQ(client.status(cluster.b.endpoint())->node, "a");
}

}  // namespace
}  // namespace dkv::test
