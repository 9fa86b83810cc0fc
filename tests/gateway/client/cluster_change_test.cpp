// A client whose cluster changes, or is replaced by another.
#include <gtest/gtest.h>

#include "gateway/client/client.hpp"
#include "tests/gateway/client/fake_node.hpp"
#include "topology/clock_version.hpp"
#include "topology/lineage.hpp"

namespace dkv::test {
namespace {

using namespace std::chrono_literals;

class ClusterChange : public testing::Test {
 protected:
  /// The node reports this topology, and answers scans with one key under it.
  static void serve(FakeNode& node, const Topology& topology) {
    node.set_topology(topology);
    node.set_script([key = node.endpoint(), version = topology.version](const rpc::Request& request) {
      rpc::ScanReply page;
      page.items.push_back({key, {Epoch{1}, Seq{1}}, "v"});
      const auto seen = std::make_shared<Session>(Session{version, {}});
      return std::vector<std::string>{rpc::encode(rpc::Reply{request.request_id, std::move(page), seen})};
    });
  }
  Client client_of_a(std::chrono::milliseconds deadline = 20s) const {
    Client client({.seeds = {a_.endpoint()}, .deadline = deadline});
    for (int tries = 0; tries < 50 && !client.topology(); ++tries) {
    }
    return client;
  }

  FakeNode a_;
  FakeNode b_;
};

TEST_F(ClusterChange, AScanIncludesAShardThatWasAddedSinceTheLastOne) {
  serve(a_, topology_of({&a_}));
  Client client = client_of_a();
  EXPECT_EQ(client.scan({})->items.size(), 1U);
  for (FakeNode* node : {&a_, &b_}) serve(*node, topology_of({&a_, &b_}, 2));
  EXPECT_EQ(client.scan({})->items.size(), 2U);
}

TEST_F(ClusterChange, AScanFailsIfNoPageCoversASlot) {
  Topology moved = topology_of({&a_, &b_}, 2);
  moved.slots[0] = ShardId{2};
  serve(a_, moved);
  serve(b_, topology_of({&a_, &b_}));
  const auto page = client_of_a(400ms).scan({});
  ASSERT_FALSE(page);
  EXPECT_EQ(page.error().code, Errc::unavailable);
}

TEST_F(ClusterChange, AScanAcceptsAnOlderTopologyWithTheSameSlots) {
  serve(a_, topology_of({&a_, &b_}, 2));
  serve(b_, topology_of({&a_, &b_}));
  EXPECT_EQ(client_of_a().scan({})->items.size(), 2U);
}

TEST_F(ClusterChange, AShardWithoutSlotsBlocksNoScan) {
  Topology topology = topology_of({&a_, &b_});
  topology.slots.fill(ShardId{1});
  serve(a_, topology);
  b_.stop();
  const auto page = client_of_a().scan({});
  EXPECT_EQ(page->items.size(), 1U);
  EXPECT_EQ(page->place, "2:2-0");
}

TEST_F(ClusterChange, NothingIsSentToAnotherClusterAtAKnownAddress) {
  a_.set_topology(topology_of({&a_}));
  Client client = client_of_a(300ms);
  Topology twin = topology_of({&a_}, 2);
  ++twin.keepers.front().incarnation;
  a_.stop();
  a_.set_topology(twin);
  a_.start();
  EXPECT_FALSE(client.put("k", "v"));
  EXPECT_FALSE(client.scan({}));
  EXPECT_FALSE(client.control(a_.endpoint(), {rpc::ControlAction::hand_over, "a", ""}));
  EXPECT_EQ(a_.requests(), 0);
}

Topology at_site(Topology topology, std::uint64_t site) {
  topology.site = site;
  return topology;
}

TEST_F(ClusterChange, NothingIsSentToAnotherSiteThatTheTopologyNames) {
  FakeNode original;
  original.set_topology(topology_of({&original}, 9));
  a_.set_topology(at_site(topology_of({&original}), 5));
  Client client = client_of_a(300ms);
  EXPECT_FALSE(client.put("k", "v"));
  EXPECT_FALSE(client.control(original.endpoint(), {rpc::ControlAction::hand_over, "a", ""}));
  EXPECT_EQ(original.requests(), 0);
}

TEST_F(ClusterChange, ASeedLeadsToAnotherSiteOnlyWhenNoNodeAnswers) {
  FakeNode other;
  const Topology before = topology_of({&a_, &other}, 9);
  a_.set_topology(before);
  other.set_topology(before);
  Client client = client_of_a(4s);
  a_.stop();
  a_.set_topology(at_site(topology_of({&a_}), 5));
  a_.start();
  const std::string key = key_of_shard(0, 2);
  EXPECT_FALSE(client.put(key, "v"));
  EXPECT_EQ(a_.requests(), 0);
  other.stop();
  for (int tries = 0; tries < 15 && !client.put(key, "v"); ++tries) {
  }
  EXPECT_GT(a_.requests(), 0);
  EXPECT_EQ(client.topology().value()->site, 5U);
}

TEST_F(ClusterChange, KeeperFoldersIdentifyTheCluster) {
  const auto kept_by = [](std::uint64_t version, std::uint64_t folder, std::uint64_t since) {
    return Lineage{1, version, {{NodeId{1}, folder, since}}};
  };
  const Lineage known = kept_by(10, 7, 5);
  EXPECT_EQ(membership_of(kept_by(6, 7, 5), known), Membership::confirmed);
  EXPECT_EQ(membership_of(kept_by(20, 8, 11), known), Membership::confirmed) << "the keeper was replaced";
  EXPECT_EQ(membership_of(kept_by(1'000'009, 8, 1), known), Membership::confirmed)
      << "the register restarted";
  EXPECT_EQ(membership_of(kept_by(1'800'000'000'000'000, 7, 5), known), Membership::confirmed);
  EXPECT_EQ(membership_of(kept_by(1'800'000'000'000'000, 8, 1), known), Membership::foreign)
      << "it was rebuilt and restored";
  const Lineage raised = kept_by(1'800'000'000'000'000, 7, 1);
  EXPECT_EQ(membership_of(kept_by(raised.version + 1'000'003, 8, 1), raised), Membership::confirmed);
  EXPECT_EQ(membership_of(kept_by(raised.version + 12'345'678, 8, 1), raised), Membership::foreign)
      << "it was rebuilt and raised twelve seconds later";
  EXPECT_EQ(membership_of(kept_by(20, 8, 1), known), Membership::foreign);
  EXPECT_EQ(membership_of(kept_by(6, 8, 1), known), Membership::foreign);
  EXPECT_EQ(membership_of({2, 10, known.keepers}, known), Membership::foreign);
  EXPECT_EQ(membership_of(kept_by(4, 8, 1), known), Membership::unconfirmed);
  EXPECT_EQ(membership_of({1, 1}, known), Membership::unconfirmed);
}

TEST(FoundingVersion, RisesWithTheTimeAndNeverLooksLikeARebuild) {
  constexpr std::uint64_t kCounted = 4'000;  // by either cluster since
  const auto founded = [](std::chrono::microseconds time, std::uint64_t folder, std::uint64_t counted) {
    return Lineage{1, founding_version(time) + counted, {{NodeId{1}, folder, 1}}};
  };
  for (auto first = 1'800'000'000'000ms; first < 1'800'000'001'100ms; first += 97ms) {
    for (auto second = first + 1ms; second < first + 110s; second += 97ms) {
      ASSERT_GT(founding_version(second), founding_version(first));
      ASSERT_EQ(membership_of(founded(second, 8, kCounted), founded(first, 7, 0)), Membership::foreign);
      ASSERT_EQ(membership_of(founded(second, 8, 0), founded(first, 7, kCounted)), Membership::foreign);
    }
  }
  for (const auto wrong : {-1s, 0s, 8'000'000'000s}) EXPECT_EQ(founding_version(wrong), kFirstRaisedVersion);
}

}  // namespace
}  // namespace dkv::test
