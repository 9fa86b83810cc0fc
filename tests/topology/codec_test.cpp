#include "topology/codec.hpp"

#include <array>
#include <functional>
#include <gtest/gtest.h>
#include <rapidcheck.h>
#include <set>

#include "messages/codec/pack.hpp"
#include "topology/change.hpp"
#include "topology/check.hpp"
#include "tests/topology/old_formats.hpp"
#include "topology/last_moves.hpp"
#include "topology/placement.hpp"
#include "topology/removed_nodes.hpp"

namespace dkv {
namespace {

/// `nodes` nodes and as many shards, in a ring, with `replicas` replicas each.
Topology ring(std::uint32_t nodes, std::uint32_t replicas) {
  Topology topology;
  topology.version = 7;
  topology.change = 0xc0ffee;
  topology.id = 0xfedcba9876543210u;
  topology.name = "test";
  std::vector<PlacementShard> placed;
  for (std::uint32_t id = 1; id <= nodes; ++id) {
    const std::string host = "h" + std::to_string(id) + ":";
    topology.nodes.push_back({NodeId{id}, "node-" + std::to_string(id), host + "1", host + "2", host + "3",
                              host + "4", host + "5"});
    ShardInfo shard{ShardId{id}, "shard-" + std::to_string(id), 1 + id % 3, NodeId{id}, {}, {}};
    for (std::uint32_t r = 1; r <= replicas; ++r) shard.replicas.push_back(NodeId{(id + r - 1) % nodes + 1});
    if (id % 2 == 0) shard.store = StoreKind::memory;
    if (replicas > 0) shard.in_sync = {shard.replicas.back()};
    if (id % 3 == 0) shard.folders = {{shard.primary, id + 100}};
    shard.epoch = Epoch{id % 8};
    shard.change = id * 77;
    placed.push_back({shard.id, shard.name, shard.weight});
    topology.shards.push_back(std::move(shard));
  }
  for (std::uint32_t id = 1; id <= (nodes >= 3 ? 3u : 1u); ++id)
    topology.keepers.push_back({NodeId{id}, id + 1000, id});
  topology.slots = place(placed);
  return topology;
}

TEST(TopologyCodec, ComesBackAsItWas) {
  EXPECT_TRUE(rc::check([] {
    const auto nodes = *rc::gen::inRange(1u, 65u);
    Topology topology = ring(nodes, *rc::gen::inRange(0u, std::min(nodes, 5u)));
    topology.version = *rc::gen::inRange<std::uint64_t>(7, UINT64_MAX);
    topology.change = *rc::gen::inRange<std::uint64_t>(1, UINT64_MAX);
    topology.id = *rc::gen::arbitrary<std::uint64_t>();
    topology.failover = *rc::gen::element(Failover::standard, Failover::fast);
    topology.layout = *rc::gen::element(std::uint64_t{0}, std::uint64_t{1}, UINT64_MAX);
    if (*rc::gen::arbitrary<bool>()) {  // slots have moved
      topology.placement = *rc::gen::inRange<std::uint64_t>(1, UINT64_MAX);
      topology.last_shard = ShardId{nodes + 1};
      topology.goal = topology.slots;
      topology.shards[0].gained = topology.shards[0].epoch;
      topology.shards[0].weight = 0;
    }
    const Result<Topology> decoded = decode_topology(encode(topology));
    RC_ASSERT(decoded.has_value());
    RC_ASSERT(*decoded == topology);
  }));
}

TEST(TopologyCodec, HoldsTheLargestTopology) {
  Topology topology = ring(kMaxNodes, kMaxReplicas);
  for (ShardInfo& shard : topology.shards) {
    shard.in_sync = shard.replicas;
    shard.epoch = Epoch{UINT64_MAX};
    shard.change = UINT64_MAX;
    std::set<NodeId> members(shard.replicas.begin(), shard.replicas.end());
    members.insert(shard.primary);
    shard.folders.clear();
    for (const NodeId member : members) shard.folders.push_back({member, UINT64_MAX});
  }
  topology.version = topology.change = UINT64_MAX;
  topology.keepers.clear();
  for (std::uint32_t id = 1; id <= kMaxKeepers; ++id)
    topology.keepers.push_back({NodeId{id}, UINT64_MAX, UINT64_MAX});
  for (std::size_t slot = 0; slot < kSlotCount; ++slot) {  // no range is longer than one slot
    topology.slots[slot] = ShardId{static_cast<std::uint32_t>(slot % kMaxShards + 1)};
  }
  for (NodeInfo& node : topology.nodes) {
    node.name += std::string(kMaxNameBytes - node.name.size(), 'x');
    std::string host = node.name;
    while (host.size() < 252) host += ".x";
    for (std::string* endpoint : {&node.http, &node.rpc, &node.events, &node.peer, &node.watch}) {
      *endpoint = host + ":6000" + endpoint->back();
    }
  }
  const Result<Topology> decoded = decode_topology(encode(topology));
  ASSERT_TRUE(decoded) << decoded.error().message;
  EXPECT_EQ(*decoded, topology);
}

TEST(TopologyCodec, TheClustersIdDependsOnNothingThatTheRegisterAdds) {
  Topology topology = ring(5, 2);
  topology.version = 1;
  const std::uint64_t id = cluster_id_of(topology);
  topology.id = 1;
  topology.change = 99;
  for (Keeper& keeper : topology.keepers) keeper = {keeper.node, 4711, 1};
  for (ShardInfo& shard : topology.shards) {
    shard.epoch = Epoch{1};
    shard.change = 98;
    shard.folders = {{shard.primary, 1}};
  }
  topology.nodes[0].http = "moved:1";
  EXPECT_EQ(cluster_id_of(topology), id);
  Topology fast = topology;
  fast.failover = Failover::fast;
  EXPECT_NE(cluster_id_of(fast), id);
  topology.keepers[0].node = NodeId{4};
  EXPECT_NE(cluster_id_of(topology), id);
}

TEST(TopologyCodec, RefusesAnotherVersionByName) {
  std::string bytes = encode(ring(2, 1));
  ASSERT_EQ(bytes[1], 2);  // behind the array's header
  bytes[1] = 1;
  const Result<Topology> decoded = decode_topology(bytes);
  ASSERT_FALSE(decoded);
  EXPECT_EQ(decoded.error().code, Errc::wrong_version);
}

TEST(TopologyCodec, TransactionsNeedFormatSixWhichClientsDoNotSee) {
  const Topology before = ring(2, 1);
  Topology enabled = before;
  enabled.transactions = true;
  EXPECT_EQ(encode(enabled).substr(0, 4), std::string("\xdc\x00\x10\x06", 4));
  EXPECT_TRUE(*decode_topology(encode(enabled)) == enabled);
  EXPECT_EQ(encode_for_clients(enabled), encode(before));
  EXPECT_EQ(cluster_id_of(enabled), cluster_id_of(before));
}

TEST(TopologyCodec, ALastMoveKeepsTheHoldersOfEarlierOnes) {
  Topology topology = ring(2, 1);
  topology.transactions = topology.resilience = topology.format_8 = topology.format_9 = true;
  topology.placement = 1;
  topology.goal = topology.slots;
  topology.last_shard = topology.shards.back().id;
  ShardInfo& shard = topology.shards.front();
  const Position first{Epoch{1}, Seq{10}};
  const Position second{Epoch{1}, Seq{20}};
  shard.in_sync = shard.replicas;
  record_move(topology, shard.id, first);
  shard.in_sync.clear();
  record_move(topology, shard.id, second);
  const auto decoded = decode_topology(encode(topology));
  ASSERT_TRUE(decoded) << decoded.error().message;
  EXPECT_EQ(held_by(last_move_of(*decoded, shard.id), shard.primary), second);
  EXPECT_EQ(held_by(last_move_of(*decoded, shard.id), shard.replicas.front()), first);
}

TEST(TopologyCodec, FormatNineNamesTheHistory) {
  Topology eight = ring(2, 1);
  eight.transactions = eight.resilience = eight.format_8 = true;
  Topology nine = eight;
  nine.format_9 = true;
  nine.history = 5;
  nine.compression = true;
  EXPECT_TRUE(*decode_topology(encode(nine)) == nine);
  nine.removed_nodes = {NodeId{7}};
  const std::string bytes = encode(nine);
  EXPECT_EQ(bytes.substr(3, 1), "\x09");
  EXPECT_NE(bytes.find(encode(eight).substr(4) + "\x05"), std::string::npos);
  EXPECT_TRUE(*decode_topology(bytes) == nine);
  EXPECT_EQ(cluster_id_of(nine), cluster_id_of(eight));
  strip_to_format(nine, 8);
  EXPECT_EQ(encode(nine), encode(eight));
}

TEST(TopologyFormats, EachIsReadAndRaisedToTheNewestWithoutAChangeOfLayout) {
  Topology topology = ring(2, 1);
  topology.min_in_sync = 2;
  topology.transactions = topology.resilience = topology.format_8 = topology.format_9 = true;
  Topology newest = topology;
  for (const std::uint64_t number : {9U, 8U, 7U, 6U, 5U}) {
    strip_to_format(topology, number);
    EXPECT_EQ(encode(topology).at(3), static_cast<char>(number));
    EXPECT_TRUE(*decode_topology(encode(topology)) == topology);
    // No cut was recorded before format 8, so any epoch may have begun with one.
    for (ShardInfo& shard : newest.shards) shard.cut = number < 8 ? shard.epoch : Epoch{};
    EXPECT_TRUE(in_newest_format(topology) == newest) << number;
  }
  strip_to_format(topology, 4);
  EXPECT_TRUE(topology == ring(2, 1));
}

TEST(RemovedNodes, ARemovedNodeNeverCountsAsForgotten) {
  Topology known = ring(2, 1);
  known.format_9 = true;
  Topology rolled_back = known;
  rolled_back.nodes.pop_back();
  const NodeId node = known.nodes.back().id;
  EXPECT_TRUE(has_forgotten_node(rolled_back, known, node));
  EXPECT_FALSE(has_forgotten_node(known, known, node));
  Topology later = known;
  for (std::uint32_t next = 100; next < 100 + 2 * kMaxRemovedNodes; ++next) {
    record_removed_nodes(later, rolled_back.nodes);
    later.nodes.back().id = NodeId{next};
    EXPECT_FALSE(has_forgotten_node(later, known, node)) << next;
  }
  EXPECT_EQ(later.removed_nodes.size(), kMaxRemovedNodes);
  known.format_9 = false;  // it may have been removed before the list began
  EXPECT_FALSE(has_forgotten_node(rolled_back, known, node));
}

TEST(TopologyCodec, FormatEightAddsTheCutsWhichClientsDoNotSee) {
  Topology seven = ring(2, 1);
  seven.transactions = seven.resilience = true;
  seven.shards[1].epoch = Epoch{5};
  Topology eight = seven;
  eight.format_8 = eight.is_rebuilt = true;
  eight.shards[1].cut = Epoch{5};
  eight.healing = {1000, 0, 0};
  std::string bytes = encode(eight);
  const std::string healing("\x94\xcd\x03\xe8\x00\x00\x90\x92\x92\x00\x90\x92\x00\x90", 14);
  EXPECT_EQ(bytes, std::string("\xdc\x00\x17\x08", 4) + encode(seven).substr(4) +
                       std::string("\x92\x00\x05\xc3", 4) + healing);
  EXPECT_TRUE(*decode_topology(bytes) == eight);
  EXPECT_EQ(encode_for_clients(eight), encode_for_clients(seven));
  EXPECT_EQ(cluster_id_of(eight), cluster_id_of(seven));
  strip_to_format(eight, 7);
  EXPECT_EQ(encode(eight), encode(seven));

  EXPECT_FALSE(decode_topology(bytes.substr(0, bytes.size() - healing.size() - 4) + "\x91\x05\xc3" + healing))
      << "each shard has a cut";
  bytes[3] = 7;
  EXPECT_FALSE(decode_topology(bytes));
  bytes[3] = 10;
  EXPECT_EQ(decode_topology(bytes).error().code, Errc::wrong_version);
}

TEST(TopologyCodec, ClientsOfEveryReleaseReadItAfterItsLayoutHasChanged) {
  const Topology before = ring(2, 1);
  Topology after = before;
  after.layout = 5;
  EXPECT_NE(encode(after), encode(before));
  EXPECT_EQ(encode_for_clients(after), encode(before));
}

TEST(TopologyCodec, NamesTheFailoverOnlyWhereItIsNotTheUsualOne) {
  Topology topology = ring(2, 1);
  std::string usual = encode(topology);
  topology.failover = Failover::fast;
  const std::string fast = encode(topology);
  EXPECT_EQ(fast.size(), usual.size() + 1);
  usual[0] = fast[0];  // ten fields
  EXPECT_FALSE(decode_topology(usual + '\0'));
  EXPECT_TRUE(decode_topology(usual + '\1'));
  EXPECT_FALSE(decode_topology(usual + '\2'));
}

TEST(TopologyCodec, RefusesEveryTruncationAndEveryTrailingByte) {
  const std::string bytes = encode(ring(3, 2));
  for (std::size_t size = 0; size < bytes.size(); ++size) {
    EXPECT_FALSE(decode_topology(std::string_view(bytes).substr(0, size))) << size;
  }
  EXPECT_FALSE(decode_topology(bytes + '\0'));
  EXPECT_FALSE(decode_topology(bytes + bytes));
}

TEST(TopologyCodec, SurvivesAnyMutation) {
  EXPECT_TRUE(rc::check([] {
    std::string bytes = encode(ring(3, 2));
    const auto changes = *rc::gen::inRange(1, 6);
    for (int i = 0; i < changes; ++i)
      bytes[*rc::gen::inRange<std::size_t>(0, bytes.size())] = *rc::gen::arbitrary<char>();
    const Result<Topology> decoded = decode_topology(bytes);
    // What is accepted keeps every rule; and nothing crashed, which the sanitizers watch.
    if (decoded) RC_ASSERT(check(*decoded).has_value());
  }));
}

TEST(TopologyCodec, SurvivesArbitraryBytes) {
  EXPECT_TRUE(rc::check([](const std::vector<char>& bytes) {
    RC_ASSERT(!decode_topology(std::string_view(bytes.data(), bytes.size())).has_value());
  }));
}

TEST(TopologyCodec, RefusesClaimsAboveItsLimitsWithoutAllocating) {
  const std::string header = "\x99\x02\x01\x00\x01\xa1t";
  using namespace std::string_literals;
  for (const std::string& claim :
       {"\xdd\xff\xff\xff\xff"s, "\xdc\xff\xff"s, "\xdb\xff\xff\xff\xff"s, "\xc6\xff\xff\xff\xff"s}) {
    EXPECT_FALSE(decode_topology(claim));
    EXPECT_FALSE(decode_topology(header + claim));
  }
  EXPECT_FALSE(decode_topology(std::string(5u << 20, '\x91')));
  std::string empties;
  Packer(empties).array(1'000'000);
  EXPECT_FALSE(decode_topology(empties + std::string(1'000'000, '\x90')));
}

/// What each rule says no to. The phrase is in the error's message.
TEST(TopologyCodec, RefusesWhatBreaksARule) {
  using Change = std::function<void(Topology&)>;
  const std::pair<std::string, Change> cases[] = {
      {"versions begin at 1", [](Topology& t) { t.version = 0; }},
      {"cluster has no valid name", [](Topology& t) { t.name = ""; }},
      {"no nodes", [](Topology& t) { t.nodes.clear(); }},
      {"node ids must be positive and ascending", [](Topology& t) { std::swap(t.nodes[0], t.nodes[1]); }},
      {"node ids must be positive and ascending", [](Topology& t) { t.nodes[1].id = t.nodes[0].id; }},
      {"node ids must be positive and ascending", [](Topology& t) { t.nodes[0].id = NodeId{0}; }},
      {"node has no valid name", [](Topology& t) { t.nodes[0].name = "Delhi"; }},
      {"node 'node-1' appears twice", [](Topology& t) { t.nodes[1].name = "node-1"; }},
      {"not host:port", [](Topology& t) { t.nodes[0].watch = "h1"; }},
      {"h1:1 appears twice", [](Topology& t) { t.nodes[1].peer = "h1:1"; }},
      {"no shards", [](Topology& t) { t.shards.clear(); }},
      {"shard ids must be positive and ascending", [](Topology& t) { std::swap(t.shards[0], t.shards[1]); }},
      {"shard has no valid name", [](Topology& t) { t.shards[0].name = "a b"; }},
      {"shard 'shard-1' appears twice", [](Topology& t) { t.shards[2].name = "shard-1"; }},
      {"weight out of range", [](Topology& t) { t.shards[0].weight = 0; }},
      {"weight out of range", [](Topology& t) { t.shards[0].weight = 1001; }},
      {"unknown node", [](Topology& t) { t.shards[0].primary = NodeId{9}; }},
      {"unknown node", [](Topology& t) { t.shards[0].replicas[0] = NodeId{9}; }},
      {"has a node twice", [](Topology& t) { t.shards[0].replicas[0] = t.shards[0].primary; }},
      {"in-sync", [](Topology& t) { t.shards[0].in_sync = {t.shards[0].primary}; }},
      {"in-sync", [](Topology& t) { t.shards[0].in_sync = {NodeId{9}}; }},
      {"in-sync",
       [](Topology& t) {
         t.shards[0].in_sync = {NodeId{2}, NodeId{2}};
       }},
      {"keepers must be 1, 3 or 5", [](Topology& t) { t.keepers.clear(); }},
      {"keepers must be 1, 3 or 5", [](Topology& t) { t.keepers.pop_back(); }},
      {"keeper appears twice", [](Topology& t) { t.keepers[2] = t.keepers[0]; }},
      {"keeper is an unknown node", [](Topology& t) { t.keepers[0].node = NodeId{9}; }},
      {"keeper's folder is not known", [](Topology& t) { t.keepers[0].incarnation = 0; }},
      {"keeper's folder is not known",
       [](Topology& t) {
         t.version = 1, t.change = 0;
         for (ShardInfo& shard : t.shards) shard.epoch = {};
       }},
      {"above 1 requires a change id", [](Topology& t) { t.change = 0; }},
      {"admission version", [](Topology& t) { t.keepers[0].since = 0; }},
      {"admission version", [](Topology& t) { t.keepers[0].since = 8; }},
      {"epoch above", [](Topology& t) { t.shards[0].epoch = Epoch{8}; }},
      {"folder list", [](Topology& t) { t.shards[2].folders[0].incarnation = 0; }},
      {"folder list", [](Topology& t) { t.shards[2].folders[0].node = NodeId{2}; }},
      {"folder list", [](Topology& t) { t.shards[2].folders.push_back(t.shards[2].folders[0]); }},
      {"slot has no owner", [](Topology& t) { t.slots[100] = ShardId{9}; }},
      {"slot has no owner", [](Topology& t) { t.slots[16383] = ShardId{9}; }},
      {"invalid encoding", [](Topology& t) { t.slots[0] = ShardId{0}; }},
      {"invalid encoding", [](Topology& t) { t.name = std::string(64, 'a'); }},
  };
  for (const auto& [phrase, change] : cases) {
    Topology topology = ring(3, 1);
    change(topology);
    const Result<Topology> decoded = decode_topology(encode(topology));
    ASSERT_FALSE(decoded) << phrase;
    EXPECT_EQ(decoded.error().code, Errc::bad_request);
    EXPECT_NE(decoded.error().message.find(phrase), std::string::npos) << decoded.error().message;
  }
}

/// A topology of one shard whose slots are the given ranges.
std::string with_ranges(const std::vector<std::array<std::uint64_t, 3>>& ranges) {
  const Topology topology = ring(1, 0);
  std::string bytes = encode(topology);
  std::string whole;
  Packer(whole).array(1).array(3).uint(0).uint(kSlotCount - 1).uint(1);
  EXPECT_TRUE(bytes.ends_with(whole));
  bytes.resize(bytes.size() - whole.size());
  Packer out(bytes);
  out.array(ranges.size());
  for (const auto& [first, last, shard] : ranges) out.array(3).uint(first).uint(last).uint(shard);
  return bytes;
}

TEST(TopologyCodec, RefusesRangesThatDoNotCoverEverySlotOnce) {
  EXPECT_TRUE(decode_topology(with_ranges({{0, 16383, 1}})));
  EXPECT_FALSE(decode_topology(with_ranges({})));
  EXPECT_FALSE(decode_topology(with_ranges({{0, 16382, 1}})));
  EXPECT_FALSE(decode_topology(with_ranges({{1, 16383, 1}})));
  EXPECT_FALSE(decode_topology(with_ranges({{0, 16384, 1}})));
  EXPECT_FALSE(decode_topology(with_ranges({{0, UINT64_MAX, 1}})));
  EXPECT_FALSE(decode_topology(with_ranges({{0, 16383, 1}, {16384, 16384, 1}})));
  EXPECT_FALSE(decode_topology(with_ranges({{0, 16383, 1}, {0, 16383, 1}})));
  // Joinable ranges: a second spelling of the same map.
  EXPECT_FALSE(decode_topology(with_ranges({{0, 99, 1}, {100, 16383, 1}})));
  EXPECT_FALSE(decode_topology(with_ranges({{0, 16383, 0}})));
  EXPECT_FALSE(decode_topology(with_ranges({{0, 16383, std::uint64_t{1} << 32 | 1}})));
}

}  // namespace
}  // namespace dkv
