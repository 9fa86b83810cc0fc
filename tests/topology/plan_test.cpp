#include "topology/plan/plan.hpp"

#include <gtest/gtest.h>

#include "tests/actors/conversation.hpp"
#include "topology/raise.hpp"

namespace dkv {
namespace {

using rpc::ControlAction;
using test::kPrimaryNode;
using test::kReplicaNode;

/// Carries out commands one after the other, as the register would.
class Plan : public ::testing::Test {
 protected:
  Plan() : now_(*test::one_shard()) {
    now_.name = "c";
    now_.change = 7;
    now_.keepers = {{kPrimaryNode, 11, 1}};
  }
  /// How many changes it takes; an error ends it.
  Result<int> carry_out(const rpc::Control& command) {
    for (int changes = 0;; ++changes) {
      auto next = next_step(now_, command, folders_);
      if (!next) return next.error();
      awaits_ = next->awaits;
      if (!next->change) return changes;
      next->change->id = 100 + now_.version;
      EXPECT_EQ(fit_of(now_, *next->change), Fit::fits);
      Topology made = successor_of(now_, 200 + now_.version);
      if (auto done = make_change(made, *next->change); !done) return done.error();
      now_ = std::move(made);
    }
  }
  static rpc::Control node(ControlAction action, const std::string& name, const std::string& host = "") {
    rpc::Control command{action, "", name, {}, 0};
    for (int port = 1; port <= 5 && !host.empty(); ++port)
      command.names.push_back(host + ":" + std::to_string(port));
    return command;
  }
  static rpc::Control copy(ControlAction action, const std::string& name, std::uint64_t copies = 0) {
    return {action, "city", name, {}, copies};
  }
  static rpc::Control keepers(std::vector<std::string> names) {
    return {ControlAction::give_keepers, "", "", std::move(names), 0};
  }

  Topology now_;
  std::string awaits_;  // after the last command
  KeeperFolders folders_{{NodeId{1}, 11}, {NodeId{2}, 12}};
};

TEST_F(Plan, ACommandThatIsSentAgainChangesNothing) {
  const rpc::Control pune = node(ControlAction::add_node, "pune", "127.0.0.3");
  EXPECT_EQ(*carry_out(pune), 1);
  EXPECT_EQ(*carry_out(pune), 0);
  EXPECT_EQ(*carry_out(copy(ControlAction::add_copy, "pune")), 1);
  EXPECT_EQ(*carry_out(copy(ControlAction::add_copy, "pune")), 0);
  EXPECT_EQ(*carry_out(copy(ControlAction::remove_copy, "pune")), 1);
  EXPECT_EQ(*carry_out(copy(ControlAction::remove_copy, "pune")), 0);
  EXPECT_EQ(*carry_out(node(ControlAction::remove_node, "pune")), 2);  // it is marked first
  EXPECT_EQ(*carry_out(node(ControlAction::remove_node, "pune")), 0);
}

TEST_F(Plan, AHostMayHaveAnUnderscore) {
  EXPECT_EQ(*carry_out(node(ControlAction::add_node, "pune", "shop_kv_2")), 1);
}

TEST_F(Plan, RaisesEpochsOnceAndKeepsTheLayout) {
  const auto raise = [&](std::uint64_t to) {
    return carry_out({ControlAction::raise_epochs, "", "", {}, to});
  };
  now_.shards[0].epoch = Epoch{};
  EXPECT_EQ(*raise(kFirstRaisedVersion), 0) << "a shard must begin its first epoch by itself";
  EXPECT_NE(awaits_, "");
  now_.shards[0].epoch = Epoch{1};
  EXPECT_FALSE(raise(kFirstRaisedVersion - 1));
  EXPECT_FALSE(raise(kLastRaisedVersion + 1));
  EXPECT_EQ(*raise(kLastRaisedVersion), 1);
  EXPECT_EQ(*raise(kLastRaisedVersion), 0);
  EXPECT_EQ(now_.shards[0].epoch.value, kLastRaisedVersion);
  EXPECT_FALSE(now_.is_changed());
  EXPECT_TRUE(carry_out(node(ControlAction::add_node, "pune", "127.0.0.3")));
}

TEST_F(Plan, NoNodesIdIsUsedTwice) {
  std::vector<NodeId> ids;
  for (int i = 0; i < 70; ++i) {  // more than the topology remembers
    if (i == 2) now_.version = kFirstRaisedVersion;
    ASSERT_TRUE(carry_out(node(ControlAction::add_node, "pune", "127.0.0.3")));
    ids.push_back(now_.find_node("pune")->id);
    ASSERT_TRUE(carry_out(node(ControlAction::remove_node, "pune")));
  }
  for (std::size_t i = 1; i < ids.size(); ++i) EXPECT_LT(ids[i - 1], ids[i]);
}

TEST_F(Plan, ANodeGoesOnceOthersHaveAllThatItHad) {
  ASSERT_TRUE(carry_out(node(ControlAction::add_node, "pune", "127.0.0.3")));
  const NodeId pune = now_.find_node("pune")->id;
  folders_[pune] = 13;
  const rpc::Control remove = node(ControlAction::remove_node, "alpha");
  EXPECT_EQ(*carry_out(remove), 1);
  EXPECT_EQ(now_.shards[0].replicas, (std::vector{kReplicaNode, pune}));
  EXPECT_EQ(awaits_, "shard city is catching up on beta and pune");
  folders_.erase(pune);
  EXPECT_EQ(*carry_out(remove), 0);
  EXPECT_EQ(awaits_, "shard city is waiting for its unreachable copy on pune");
  folders_[pune] = 13;
  now_.shards[0].in_sync = {kReplicaNode, pune};
  EXPECT_EQ(*carry_out(remove), 0);
  EXPECT_EQ(awaits_, "shard city is waiting for a new primary");
  std::swap(now_.shards[0].primary, now_.shards[0].replicas[0]);
  now_.shards[0].in_sync = {pune, kPrimaryNode};
  EXPECT_EQ(*carry_out(remove), 3);  // its copy, its seat, itself
  EXPECT_EQ(awaits_, "");
  EXPECT_EQ(now_.find_node("alpha"), nullptr);
  EXPECT_TRUE(now_.leaving.empty());
  EXPECT_EQ(now_.keepers[0].node, kReplicaNode);
}

TEST_F(Plan, ADeadNodeDoesNotWaitForAnotherDeadNode) {
  now_.transactions = now_.resilience = now_.format_8 = now_.format_9 = true;
  ASSERT_TRUE(carry_out(node(ControlAction::add_node, "pune", "127.0.0.3")));
  ASSERT_TRUE(carry_out(node(ControlAction::add_node, "goa", "127.0.0.4")));
  const NodeId goa = now_.find_node("goa")->id;
  now_.shards[0].replicas.push_back(now_.find_node("pune")->id);
  now_.shards[0].in_sync.clear();
  folders_ = {{kPrimaryNode, 11}, {goa, 14}};
  const rpc::Control remove = node(ControlAction::remove_node, "beta");
  EXPECT_EQ(*carry_out(remove), 1);
  EXPECT_EQ(awaits_, "shard city is catching up on goa");
  folders_.erase(goa);
  EXPECT_EQ(*carry_out(remove), 0);
  EXPECT_EQ(awaits_, "shard city is waiting for its unreachable copy on goa");
  now_.shards[0].in_sync = {goa};
  EXPECT_EQ(*carry_out(remove), 2);
  EXPECT_EQ(now_.find_node("beta"), nullptr);
}

TEST_F(Plan, ANodeStaysWhenNobodyHasRoomForItsCopies) {
  rpc::Control remove = node(ControlAction::remove_node, "beta");
  EXPECT_EQ(carry_out(remove).error().code, Errc::bad_request);
  remove.amount = 1;
  EXPECT_EQ(*carry_out(remove), 3);  // it is marked, then its copy and itself go
  EXPECT_EQ(carry_out(node(ControlAction::remove_node, "alpha")).error().code, Errc::bad_request);
}

TEST_F(Plan, AKeeperStaysWithAllItHasWhenNobodyCanHaveItsSeat) {
  now_.keepers.push_back({kReplicaNode, 12, 1});
  rpc::Control removal = node(ControlAction::remove_node, "beta");
  removal.amount = 1;  // fewer copies will do
  const auto done = carry_out(removal);
  ASSERT_FALSE(done);
  EXPECT_NE(done.error().message.find("keeper"), std::string::npos) << done.error().message;
  EXPECT_EQ(now_.shards[0].replicas.size(), 1U);
}

TEST_F(Plan, ARemovalFindsAnotherNodeWhenItsReplacementWasRemoved) {
  now_.layout = 6;
  now_.leaving = {kPrimaryNode};
  ASSERT_TRUE(carry_out(copy(ControlAction::remove_copy, "beta")));
  EXPECT_EQ(*carry_out(node(ControlAction::remove_node, "alpha")), 1);
  EXPECT_EQ(now_.shards[0].replicas, std::vector{kReplicaNode});
}

TEST_F(Plan, TheLastNodeThatStaysIsNotRemoved) {
  now_.layout = 6;
  now_.leaving = {kPrimaryNode};
  EXPECT_FALSE(carry_out({ControlAction::remove_node, "", "beta", {}, 1}));
}

TEST_F(Plan, TwoKeepersDoNotCountOnTheSameSuccessor) {
  const auto join = [&](const char* name, const char* host) {
    ASSERT_TRUE(carry_out(node(ControlAction::add_node, name, host)));
    folders_[now_.find_node(name)->id] = now_.version;
  };
  join("c", "127.0.0.3");
  join("d", "127.0.0.4");
  ASSERT_TRUE(carry_out(keepers({"alpha", "beta", "c"})));
  ASSERT_TRUE(carry_out(node(ControlAction::remove_node, "alpha")));
  EXPECT_FALSE(carry_out(node(ControlAction::remove_node, "beta")));
  EXPECT_EQ(now_.leaving, std::vector{kPrimaryNode});
  join("e", "127.0.0.5");
  EXPECT_TRUE(carry_out(node(ControlAction::remove_node, "beta")));
}

TEST_F(Plan, NoSeatGoesToANodeThatLeaves) {
  now_.layout = 6;
  now_.leaving = {kReplicaNode};
  EXPECT_FALSE(carry_out(keepers({"beta"})));
}

TEST_F(Plan, NoCopyGoesToANodeThatLeaves) {
  now_.leaving = {kReplicaNode};
  now_.shards[0].replicas.clear();
  EXPECT_FALSE(carry_out(copy(ControlAction::add_copy, "beta")));
}

TEST_F(Plan, ANodeThatIsAddedAgainDoesNotLeave) {
  ASSERT_TRUE(carry_out(node(ControlAction::add_node, "pune", "127.0.0.3")));
  folders_[now_.find_node("pune")->id] = 13;
  ASSERT_TRUE(carry_out(node(ControlAction::remove_node, "alpha")));
  EXPECT_FALSE(now_.leaving.empty());
  rpc::Control stay{ControlAction::add_node, "", "alpha", {}, 0};
  for (int port = 1; port <= 5; ++port) stay.names.push_back("127.0.0.1:" + std::to_string(port));
  EXPECT_EQ(*carry_out(stay), 1);
  EXPECT_TRUE(now_.leaving.empty());
}

TEST_F(Plan, ACopyIsNotGivenUpWhenTooFewAreLeftInSync) {
  now_.shards[0].in_sync = {kReplicaNode};
  now_.shards[0].folders = {{kPrimaryNode, 3}, {kReplicaNode, 4}};
  EXPECT_EQ(carry_out(copy(ControlAction::remove_copy, "beta", 2)).error().code, Errc::bad_request);
  ASSERT_TRUE(carry_out(node(ControlAction::add_node, "pune", "127.0.0.3")));
  ASSERT_TRUE(carry_out(copy(ControlAction::add_copy, "pune")));
  EXPECT_EQ(*carry_out(copy(ControlAction::remove_copy, "beta", 2)), 0);
  EXPECT_NE(awaits_, "");
  EXPECT_EQ(carry_out(copy(ControlAction::remove_copy, "alpha", 1)).error().code, Errc::bad_request);
  EXPECT_EQ(*carry_out(copy(ControlAction::remove_copy, "beta", 1)), 1);
  EXPECT_EQ(now_.shards[0].folders, (std::vector<MemberFolder>{{kPrimaryNode, 3}}));
}

TEST_F(Plan, KeepersSeatsGoOneByOneAndNeverGetFewer) {
  for (const char* name : {"c", "d", "e", "f"}) {
    const std::string host = std::string("127.0.1.") + std::to_string(name[0] - 'a');
    ASSERT_TRUE(carry_out(node(ControlAction::add_node, name, host)));
    const NodeId id = now_.find_node(name)->id;
    folders_[id] = id.value;
  }
  EXPECT_EQ(*carry_out(keepers({"alpha", "c", "d"})), 1);
  EXPECT_EQ(*carry_out(keepers({"alpha", "e", "f"})), 2);
  EXPECT_EQ(now_.keepers.size(), 3U);
  EXPECT_EQ(carry_out(keepers({"alpha"})).error().code, Errc::bad_request);
  EXPECT_EQ(carry_out(keepers({"alpha", "e"})).error().code, Errc::bad_request);
  EXPECT_EQ(carry_out(keepers({"alpha", "e", "e"})).error().code, Errc::bad_request);
  folders_.clear();
  EXPECT_EQ(carry_out(keepers({"alpha", "c", "e"})).error().code, Errc::bad_request);
}

TEST_F(Plan, ANodesAddressesAreSomebodyElsesOrNobodys) {
  EXPECT_EQ(carry_out(node(ControlAction::add_node, "pune", "127.0.0.1")).error().code, Errc::bad_request);
  EXPECT_EQ(carry_out(node(ControlAction::add_node, "beta", "127.0.0.9")).error().code, Errc::bad_request);
  EXPECT_EQ(carry_out(node(ControlAction::add_node, "Pune!", "127.0.0.9")).error().code, Errc::bad_request);
  EXPECT_EQ(*carry_out(node(ControlAction::move_node, "beta", "127.0.0.9")), 1);
  EXPECT_EQ(now_.find_node("beta")->rpc, "127.0.0.9:2");
  EXPECT_EQ(now_.find_node("beta")->id, kReplicaNode);
}

TEST_F(Plan, SaysWhatAChangeIs) {
  const auto said = [&](const rpc::Control& command) {
    const auto step = next_step(now_, command, folders_);
    return step && step->change ? describe(now_, *step->change) : "";
  };
  const rpc::Control pune = node(ControlAction::add_node, "pune", "127.0.0.3");
  EXPECT_EQ(said(pune), "node pune is added, at 127.0.0.3:2");
  ASSERT_TRUE(carry_out(pune));
  folders_[now_.find_node("pune")->id] = 13;
  EXPECT_EQ(said(node(ControlAction::remove_node, "beta")),
            "node beta is marked for removal; shard city gets a copy on pune");
  EXPECT_EQ(said(keepers({"beta"})), "beta becomes a keeper in place of alpha");
  EXPECT_EQ(said(copy(ControlAction::remove_copy, "beta")), "shard city drops its copy on beta");
}

}  // namespace
}  // namespace dkv
