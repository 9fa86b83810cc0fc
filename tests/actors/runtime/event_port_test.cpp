// Frames from a primary's node to those who follow it, and what does not belong on those ports.
#include <atomic>
#include <gtest/gtest.h>
#include <malloc.h>

#include "actors/runtime/zmq/peer/link.hpp"
#include "messages/frame.hpp"
#include "messages/limits.hpp"
#include "tests/actors/runtime/fake_peer.hpp"
#include "tests/actors/runtime/slow_link.hpp"
#include "tests/actors/runtime/world_kit.hpp"

namespace dkv::test {
namespace {

using Frames = std::shared_ptr<Seen<std::string>>;

FrameBytes frame(ShardId shard, std::uint64_t number, std::size_t size = 10) {
  FramePacker packer;
  packer.add({EventType::put, "key", std::string(size, 'v')});
  return packer.finish(shard, Epoch{1}, Position{Epoch{1}, Seq{number}}, Seq{number});
}

/// Publishes one frame of `shard` after the other, forever.
Script publisher(ShardId shard, std::size_t size) {
  Script script;
  auto next = std::make_shared<TimePoint>();
  script.wake_at = [next] { return *next; };
  script.on_wake = [=, number = std::uint64_t{0}](TimePoint now, Effects& out) mutable {
    out.publish(frame(shard, ++number, size));
    *next = now + 2ms;
  };
  return script;
}

Script follower(NodeId node, Frames frames) {
  Script script;
  script.on_start = [node](TimePoint, Effects& out) {
    out.subscribe(node);
    out.subscribe(node);  // asking twice brings nothing twice
  };
  script.on_message = [frames](Envelope envelope, TimePoint, Effects&) {
    if (auto* event = std::get_if<EventFrame>(&envelope.message)) frames->add(*event->bytes);
  };
  return script;
}

/// Not consecutive: a frame may be lost.
void expect_growing_frames_of(ShardId shard, const std::vector<std::string>& frames) {
  std::uint64_t last = 0;
  for (const std::string& bytes : frames) {
    const auto decoded = decode_frame(bytes);
    ASSERT_TRUE(decoded) << decoded.error().message;
    EXPECT_EQ(decoded->shard, shard);
    EXPECT_GT(decoded->prev.seq.value, last);
    last = decoded->prev.seq.value;
  }
}

class EventPortFrames : public ::testing::TestWithParam<std::size_t> {};

TEST_P(EventPortFrames, ReachEachFollowerOfTheirShardInOrder) {
  const auto topology = make_topology(2);
  TestWorld one(topology, kOne, 500ms, nullptr, 2);
  TestWorld two(topology, kTwo, 500ms, nullptr, 2);
  // 7 and 77: one begins like the other when it is written in decimal.
  const ShardId other{77};
  one.spawn(kMainThread, member_of(kOne), publisher(kWorldShard, GetParam()));
  one.spawn(request_thread_name(1), member_of(kOne, other), publisher(other, GetParam()));
  const auto frames = std::make_shared<Seen<std::string>>();
  const auto other_frames = std::make_shared<Seen<std::string>>();
  two.spawn(kMainThread, member_of(kTwo), follower(kOne, frames));
  two.spawn(request_thread_name(1), member_of(kTwo, other), follower(kOne, other_frames));
  one.start();
  two.start();
  constexpr std::size_t kCount = 20;
  const auto seen = frames->wait_for(kCount);
  const auto others_seen = other_frames->wait_for(kCount);
  EXPECT_GE(seen.size(), kCount);
  EXPECT_GE(others_seen.size(), kCount);
  expect_growing_frames_of(kWorldShard, seen);
  expect_growing_frames_of(other, others_seen);
}

// Copied into messages, and shared with them.
INSTANTIATE_TEST_SUITE_P(SmallAndLarge, EventPortFrames, ::testing::Values(10, 100'000));

/// Node 1 publishes two shards. Node 2 follows the first.
class SharedSubscription : public ::testing::Test {
 protected:
  static constexpr ShardId kOther{8};

  SharedSubscription() {
    one_.spawn(kMainThread, member_of(kOne), publisher(kWorldShard, 10));
    one_.spawn(kMainThread, member_of(kOne, kOther), publisher(kOther, 400'000));
    two_.spawn(kMainThread, member_of(kTwo), follower(kOne, frames_));
    one_.start();
    two_.start();
  }
  static bool keep_coming(const Frames& frames) {
    const std::size_t wanted = frames->now().size() + 5;
    return frames->wait_for(wanted).size() >= wanted;
  }
  std::size_t connections() const { return unread_limits_ms(one_.node().events).size(); }

  Frames frames_ = std::make_shared<Seen<std::string>>();
  TestWorld one_{make_topology(2), kOne};
  TestWorld two_{one_.topology, kTwo, 500ms, nullptr, 2};
};

TEST_F(SharedSubscription, MembersJoinAndLeaveOneConnection) {
  ASSERT_TRUE(keep_coming(frames_));
  for (int i = 0; i < 2; ++i) {
    const auto others = std::make_shared<Seen<std::string>>();
    two_.spawn(request_thread_name(1), member_of(kTwo, kOther), follower(kOne, others));
    ASSERT_TRUE(keep_coming(others));
    EXPECT_EQ(connections(), 1U);
    two_.world.retire({member_of(kTwo, kOther)});
    expect_growing_frames_of(kOther, others->now());
    EXPECT_TRUE(keep_coming(frames_));
  }
  two_.world.retire({member_of(kTwo)});
  EXPECT_TRUE(eventually([&] { return connections() == 0; }));
  expect_growing_frames_of(kWorldShard, frames_->now());
}

TEST_F(SharedSubscription, AStuckMemberHoldsNoOtherShard) {
  const auto is_stuck = std::make_shared<std::atomic<bool>>(true);
  Script stuck = follower(kOne, nullptr);
  stuck.on_message = [is_stuck](Envelope, TimePoint, Effects&) { is_stuck->wait(true); };
  two_.spawn(request_thread_name(1), member_of(kTwo, kOther), std::move(stuck));
  EXPECT_TRUE(eventually([&] { return two_.world.counters().undeliverable > 10; }));  // its inbox is full
  EXPECT_TRUE(keep_coming(frames_));
  *is_stuck = false;
  is_stuck->notify_all();
}

TEST(EventPort, AnnouncesTheFramesThatAStalledSubscriberLeavesNoMemoryFor) {
  TestWorld test(make_topology(), kOne);
  const ShardId other{8};
  const auto burst = std::make_shared<std::atomic<bool>>(false);
  Script script = publisher(kWorldShard, 10);
  script.on_turn_end = [=, large = frame(kWorldShard, 1, 500'000)](TimePoint, Effects& out) {
    out.publish(frame(other, 1));
    if (!burst->exchange(false)) return;
    for (int i = 0; i < 200; ++i) out.publish(large);
    out.publish(frame(other, 2, 500'000));
  };
  test.spawn(kMainThread, member_of(kOne), std::move(script));
  test.start();
  RawSocket healthy(zmq::socket_type::sub, test.node().events);
  healthy.socket().set(zmq::sockopt::subscribe, topic_of(other));
  ASSERT_FALSE(healthy.receive().empty());
  RawSocket stalled(zmq::socket_type::sub, test.node().events, 1);
  stalled.socket().set(zmq::sockopt::subscribe, topic_of(kWorldShard));
  ASSERT_FALSE(stalled.receive().empty());
  *burst = true;
  // The frame itself comes only if the kernel has taken enough of the others.
  EXPECT_TRUE(eventually([&] {
    for (int i = 0; i < 100; ++i) {
      const auto parts = healthy.receive();
      if (parts.empty() || decode_frame(parts[0])->last().seq == Seq{3}) return !parts.empty();
    }
    return false;
  }));
}

TEST(EventPort, IgnoresTheFramesOfAnotherClusterAtThePrimarysAddress) {
  const auto kept_by = [addresses = make_topology(2)](std::uint64_t incarnation) {
    const auto topology = std::make_shared<Topology>(*addresses);
    topology->keepers = {{kOne, incarnation, 1}};
    return topology;
  };
  TestWorld two(kept_by(11), kTwo);
  const auto frames = std::make_shared<Seen<std::string>>();
  two.spawn(kMainThread, member_of(kTwo), follower(kOne, frames));
  two.start();
  for (const std::uint64_t incarnation : {22U, 11U}) {
    TestWorld one(kept_by(incarnation), kOne);
    one.spawn(kMainThread, member_of(kOne), publisher(kWorldShard, 10));
    one.start();
    if (incarnation == 22) {
      ASSERT_TRUE(eventually([&] { return two.world.counters().frames_refused > 10; }));
      EXPECT_TRUE(frames->now().empty());
    } else {
      EXPECT_GE(frames->wait_for(1).size(), 1U);
    }
  }
}

class LargeFrames : public ::testing::Test {
 protected:
  /// A large message on the peer port precedes each frame, while `proves_speed_` is set.
  void start(std::size_t frame_bytes, const std::string& events_endpoint = "") {
    const auto seen_by_two = std::make_shared<Topology>(*topology_);
    if (!events_endpoint.empty()) seen_by_two->nodes[0].events = events_endpoint;
    Script primary;
    primary.wake_at = [this] { return next_; };
    primary.on_wake = [this, frame_bytes, number = std::uint64_t{0}](TimePoint now, Effects& out) mutable {
      out.publish(frame(kWorldShard, ++number, frame_bytes));
      next_ = now + 50ms;
      if (!proves_speed_) return;
      out.send(member_of(kTwo), peer::PullReply{kWorldShard,
                                                5,
                                                number,
                                                peer::PullOutcome::ok,
                                                Epoch{1},
                                                {},
                                                Seq{1},
                                                std::string(530'000, 'f')});
    };
    one_.spawn(kMainThread, member_of(kOne), primary);
    two_.emplace(seen_by_two, kTwo).spawn(kMainThread, member_of(kTwo), follower(kOne, frames_));
    one_.start();
    two_->start();
  }
  void expect_announcements(std::size_t count) const {
    const auto seen = frames_->wait_for(count);
    ASSERT_GE(seen.size(), count);
    for (const std::string& bytes : seen) {
      const auto told = decode_frame(bytes);
      ASSERT_TRUE(told && told->events.empty());
      // The publisher's frames commit what came before their one event.
      EXPECT_EQ(told->last(), (Position{Epoch{1}, Seq{told->commit.value + 1}}));
    }
  }

  const TopologyPtr topology_ = make_topology(2);
  const Frames frames_ = std::make_shared<Seen<std::string>>();
  std::atomic<bool> proves_speed_ = false;
  TimePoint next_{};
  TestWorld one_{topology_, kOne};
  std::optional<TestWorld> two_;
};

TEST_F(LargeFrames, ComeInPiecesOnlyOnceTheLinkHasProvedFast) {
  start(600'000);
  expect_announcements(3);
  proves_speed_ = true;
  EXPECT_TRUE(eventually([&] {
    return std::ranges::any_of(frames_->now(), [](const std::string& bytes) {
      return bytes.size() > 600'000 &&
             bytes == *frame(kWorldShard, decode_frame(bytes)->prev.seq.value, 600'000);
    });
  }));
}

TEST_F(LargeFrames, AreAnnouncedAgainIfTheirPiecesAreSlow) {
  std::optional<SlowLink> link;
  const auto shares_port = [&](const NodeInfo& node) {
    return link->endpoint() == node.rpc || link->endpoint() == node.peer || link->endpoint() == node.events;
  };
  while (!link || std::ranges::any_of(topology_->nodes, shares_port))
    link.emplace(topology_->find_node(kOne)->events, 600'000);
  proves_speed_ = true;
  start(2'000'000, link->endpoint());
  ASSERT_TRUE(eventually([&] { return two_->logged("arrive slowly"); }));
  expect_announcements(frames_->now().size() + 10);
}

TEST(EventPort, BoundsTheBytesThatSubscribersLeaveUnread) {
  TestWorld test(make_topology(), kOne);
  const FrameBytes small = frame(kWorldShard, 1);
  const FrameBytes large = frame(kWorldShard, 2, 500'000);
  auto burst = std::make_shared<std::atomic<bool>>(false);
  auto next = std::make_shared<TimePoint>();
  Script script;
  script.wake_at = [next] { return *next; };
  script.on_wake = [=](TimePoint now, Effects& out) {
    *next = now + 5ms;
    out.publish(small);
    // In all far more than may wait, but far fewer than the queue takes.
    if (burst->exchange(false)) {
      for (int i = 0; i < 200; ++i) out.publish(large);
    }
  };
  test.spawn(kMainThread, member_of(kOne), std::move(script));
  test.start();
  {
    RawSocket lazy(zmq::socket_type::sub, test.node().events, 1);
    lazy.socket().set(zmq::sockopt::subscribe, topic_of(kWorldShard));
    ASSERT_FALSE(lazy.receive().empty());
    *burst = true;
    EXPECT_TRUE(eventually([&] { return test.world.counters().frames_unsent > 0; }));
    EXPECT_LT(test.world.counters().frames_unsent, 200U);
  }
  // Once it is gone there is room for large frames again.
  RawSocket reader(zmq::socket_type::sub, test.node().events);
  reader.socket().set(zmq::sockopt::subscribe, topic_of(kWorldShard));
  ASSERT_TRUE(eventually([&] {
    *burst = true;
    for (int i = 0; i < 300; ++i) {
      const auto parts = reader.receive();
      if (parts.empty() || parts[0].size() == large->size()) return !parts.empty();
    }
    return false;
  }));
}

/// A follower whose publisher is the test: node 1's events endpoint is bound by a raw PUB.
class EventPortInput : public ::testing::Test {
 protected:
  EventPortInput() {
    publisher_.set(zmq::sockopt::linger, 0);
    const Epoch process{runtime::process_in(routing_id_for(kTwo))};
    publisher_.set(zmq::sockopt::xpub_welcome_msg, *FramePacker().finish(ShardId{0}, process, {}, {}));
    publisher_.bind("tcp://" + test_.topology->find_node(kOne)->events);
    test_.spawn(kMainThread, member_of(kTwo), follower(kOne, frames_));
    test_.start();
    peer_.identify_as(kOne);
  }
  void publish(const std::vector<std::string>& parts) {
    for (std::size_t i = 0; i < parts.size(); ++i) {
      const auto flags = i + 1 < parts.size() ? zmq::send_flags::sndmore : zmq::send_flags::none;
      ASSERT_TRUE(publisher_.send(zmq::buffer(parts[i]), flags));
    }
  }

  zmq::context_t context_;
  zmq::socket_t publisher_{context_, zmq::socket_type::pub};
  Frames frames_ = std::make_shared<Seen<std::string>>();
  TestWorld test_{make_topology(2), kTwo};
  FakePeer peer_{*test_.topology, kTwo, kTwo};
};

TEST_F(EventPortInput, GivesBytesOnUncheckedButOnlyOfOnePart) {
  const std::string topic = topic_of(kWorldShard);
  ASSERT_TRUE(eventually([&] {
    publish({topic + "hello"});
    return !frames_->now().empty();
  }));
  const std::uint64_t refused_before_admission = test_.world.counters().frames_refused;
  publish({topic + "of", "several", "parts"});
  publish({topic + std::string(1'000, '\xff')});
  publish({"another topic"});
  publish({topic + "end"});
  ASSERT_TRUE(eventually([&] { return frames_->now().back() == topic + "end"; }));
  const auto frames = frames_->now();
  EXPECT_EQ(frames[frames.size() - 2], topic + std::string(1'000, '\xff'));
  for (const std::string& bytes : frames) EXPECT_EQ(bytes.find("of"), std::string::npos);
  EXPECT_EQ(test_.world.counters().frames_refused, refused_before_admission + 1);
}

TEST_F(EventPortInput, ResubscribesAfterAProtocolError) {
  const std::string topic = topic_of(kWorldShard);
  const auto arrives = [&](const std::string& text) {
    return eventually([&] {
      publish({topic + text});
      return !frames_->now().empty() && frames_->now().back() == topic + text;
    });
  };
  ASSERT_TRUE(arrives("before"));
  publish({topic + std::string(kMaxMessageBytes, 'x')});
  EXPECT_TRUE(arrives("after"));
}

/// A subscription to a topic of a megabyte, as bytes on the wire: libzmq's own XSUB, whose topic tree
/// recurses once per byte, overflows its stack on sending one.
std::string deep_subscription() {
  std::string bytes = subscriber_hello();
  bytes +=
      std::string("\x02\0\0\0\0\0\x0f\x42\x41\x01", 10);  // a message of 1,000,001 bytes: subscribe to ...
  return bytes + std::string(1'000'000, 't');
}

TEST(EventPort, SurvivesGarbageOnItsPorts) {
  const auto topology = make_topology(2);
  TestWorld one(topology, kOne);
  one.spawn(kMainThread, member_of(kOne), publisher(kWorldShard, 10));
  one.spawn("watch", {kOne, Role::watcher, {}}, {});
  one.start();
  for (const std::string& endpoint : {one.node().events, one.node().watch}) {
    for (const std::string& bytes : garbage()) throw_at(endpoint, bytes);
    RawSocket subscriber(zmq::socket_type::xsub, endpoint);
    ASSERT_TRUE(subscriber.send({std::string(500, '\x01')}));
    ASSERT_TRUE(subscriber.send({"no subscription", "at all"}));
    throw_at(endpoint, deep_subscription());
  }
  TestWorld two(topology, kTwo);
  const auto frames = std::make_shared<Seen<std::string>>();
  two.spawn(kMainThread, member_of(kTwo), follower(kOne, frames));
  two.start();
  EXPECT_GE(frames->wait_for(1).size(), 1U);
}

TEST(EventPort, HasTheKernelDisconnectAStalledSubscriber) {
  TestWorld test(make_topology(), kOne);
  test.start();
  const RawSocket subscriber(zmq::socket_type::sub, test.node().events);
  EXPECT_TRUE(eventually([&] { return unread_limits_ms(test.node().events) == std::vector{4'000}; }));
}

TEST(EventPort, LetsTcpEndTheConnectionsOfDeadWatchers) {
  TestWorld test(make_topology(), kOne);
  test.spawn("watch", {kOne, Role::watcher, {}}, {});
  test.start();
  const RawSocket subscriber(zmq::socket_type::sub, test.node().watch);
  EXPECT_TRUE(eventually([&] { return unread_limits_ms(test.node().watch) == std::vector{10'000}; }));
}

std::size_t allocated_bytes() { return ::mallinfo2().uordblks; }

TEST(EventPort, LetsGoOfSubscribersThatLeftANodeWhichPublishesNothing) {
  // Without a sanitizer, whose allocator tells nothing here.
  TestWorld test(make_topology(), kOne);
  test.start();
  const auto churn = [&] {
    for (int i = 0; i < 200; ++i) subscribe_and_leave(test.node().events);
  };
  churn();  // what grows once
  const std::size_t before = allocated_bytes();
  churn();
  EXPECT_TRUE(eventually([&] { return allocated_bytes() < before + 200'000; })) << allocated_bytes() - before;
}

}  // namespace
}  // namespace dkv::test
