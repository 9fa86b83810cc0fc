// The peer and events ports between nodes with different modes and keys.
#include <atomic>
#include <thread>
#include <utility>

#include "messages/frame.hpp"
#include "messages/peer/peer.hpp"
#include "tests/actors/runtime/secure_kit.hpp"

namespace dkv::test {
namespace {

/// A node whose member keeps sending to the other node, publishes frames, and follows the other's.
class TalkingNode {
 public:
  TalkingNode(TopologyPtr topology, NodeId self, std::optional<SecurityMode> mode, std::vector<KeyPair> keys)
      : node(std::move(topology), self, mode, std::move(keys)) {
    const NodeId other = self == kOne ? kTwo : kOne;
    Script member;
    member.on_start = [other](TimePoint, Effects& out) { out.subscribe(other); };
    member.wake_at = [this] { return next_; };
    member.on_wake = [this, other](TimePoint now, Effects& out) {
      next_ = now + 10ms;
      out.send(member_of(other), peer::ReplicaAck{kWorldShard, Epoch{1}, {}, 1, 1});
      out.publish(FramePacker().finish(kWorldShard, Epoch{1}, Position{}, Seq{}));
    };
    member.on_message = [this](Envelope envelope, TimePoint, Effects&) {
      ++(std::holds_alternative<EventFrame>(envelope.message) ? frames : messages);
    };
    node.test.spawn(kMainThread, member_of(self), std::move(member));
    node.test.start();
  }

  /// Waits for new arrivals on both ports.
  bool hears() {
    const int messages_before = messages;
    const int frames_before = frames;
    return eventually([&] { return messages > messages_before + 2 && frames > frames_before + 2; });
  }
  void set_keys(std::vector<KeyPair> keys) const {
    node.access->set_credentials(credentials_with(std::move(keys)));
  }

  std::atomic<int> messages{0};
  std::atomic<int> frames{0};

 private:
  TimePoint next_{};

 public:
  SecureWorld node;
};

class SecureNodes : public testing::Test {
 protected:
  const TopologyPtr topology_ = make_topology(2);
  const KeyPair old_ = new_key();
  const KeyPair new_ = new_key();
};

TEST_F(SecureNodes, NeighboringModesWorkTogether) {
  using Mode = std::optional<SecurityMode>;
  const std::vector<std::pair<Mode, Mode>> pairs{{std::nullopt, SecurityMode::allow},
                                                 {SecurityMode::allow, SecurityMode::prefer},
                                                 {SecurityMode::prefer, SecurityMode::require}};
  for (const auto& [first, second] : pairs) {
    const TopologyPtr topology = make_topology(2);
    TalkingNode one(topology, kOne, first, {old_});
    TalkingNode two(topology, kTwo, second, {old_});
    EXPECT_TRUE(one.hears() && two.hears()) << name_of(*second);
  }
}

/// Nobody repeats it, so it must be queued again for each candidate.
TEST_F(SecureNodes, TheFirstMessageWaitsForTheLastCandidate) {
  TalkingNode two(topology_, kTwo, SecurityMode::allow, {old_});
  SecureWorld one(topology_, kOne, SecurityMode::prefer, {new_key(), new_key(), new_, old_});
  Script member;
  member.on_start = [](TimePoint, Effects& out) {
    out.send(member_of(kTwo), peer::ReplicaAck{kWorldShard, Epoch{1}, {}, 1, 1});
  };
  one.test.spawn(kMainThread, member_of(kOne), std::move(member));
  one.test.start();
  EXPECT_TRUE(eventually([&] { return two.messages == 1; }));
  EXPECT_FALSE(one.test.logged("cannot connect"));
}

TEST_F(SecureNodes, ANodeKeyRotates) {
  std::optional<TalkingNode> one(std::in_place, topology_, kOne, SecurityMode::require, std::vector{old_});
  TalkingNode two(topology_, kTwo, SecurityMode::require, {new_, old_});
  one->set_keys({old_, new_});
  EXPECT_TRUE(one->hears() && two.hears());
  one.emplace(topology_, kOne, SecurityMode::require, std::vector{new_, old_});
  EXPECT_TRUE(one->hears() && two.hears());
  one->set_keys({new_});
  two.set_keys({new_});
  EXPECT_TRUE(one->hears() && two.hears());
}

TEST_F(SecureNodes, AWrongKeyIsNamedOnBothSidesAndHealsByItself) {
  TalkingNode one(topology_, kOne, SecurityMode::require, {old_});
  TalkingNode two(topology_, kTwo, SecurityMode::require, {new_, old_});
  EXPECT_TRUE(one.node.logs("probably has a different node.key"));
  EXPECT_TRUE(two.node.logs("the caller expects another node key"));
  EXPECT_TRUE(two.node.logs("its node.key lacks this node's first key"));
  EXPECT_TRUE(one.node.audits("on the peer port: its key is not in this node's node.key"));
  EXPECT_EQ(one.messages + one.frames + two.messages + two.frames, 0);
  one.set_keys({old_, new_});
  EXPECT_TRUE(one.hears() && two.hears());
}

TEST_F(SecureNodes, RequireNeverConnectsToAnOpenPort) {
  TalkingNode one(topology_, kOne, std::nullopt, {old_});
  TalkingNode two(topology_, kTwo, SecurityMode::require, {old_});
  EXPECT_TRUE(two.node.logs("or its ports are open"));
  EXPECT_EQ(one.messages + one.frames + two.messages + two.frames, 0);
}

TEST_F(SecureNodes, AnAdminIsNotANode) {
  TalkingNode one(topology_, kOne, SecurityMode::require, {old_});
  one.node.access->set_users({}, true);
  const RawSocket peer = one.node.connect(zmq::socket_type::dealer, one.node.test.node().peer, "admin");
  const RawSocket events = one.node.connect(zmq::socket_type::sub, one.node.test.node().events, "admin");
  EXPECT_TRUE(one.node.audits("on the peer port: user admin is not a node"));
  EXPECT_TRUE(one.node.audits("on the events port: user admin is not a node"));
}

TEST_F(SecureNodes, ADroppedKeyLosesItsConnections) {
  TalkingNode one(topology_, kOne, SecurityMode::require, {new_, old_});
  TalkingNode two(topology_, kTwo, SecurityMode::require, {old_, new_});
  ASSERT_TRUE(one.hears() && two.hears());
  one.set_keys({new_});
  EXPECT_TRUE(one.node.audits("on the peer port: its key is no longer in"));
  EXPECT_TRUE(one.node.audits("on the events port: its key is not in"));  // when it reconnects
  EXPECT_TRUE(eventually([&] {
    const auto arrivals = [&] { return one.messages + one.frames + two.messages + two.frames; };
    const int before = arrivals();
    std::this_thread::sleep_for(200ms);
    return arrivals() == before;
  }));
}

}  // namespace
}  // namespace dkv::test
