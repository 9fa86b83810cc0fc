// Worlds whose cluster and whose actors change while they run.
#include <atomic>
#include <filesystem>
#include <gtest/gtest.h>
#include <iterator>
#include <thread>

#include "messages/frame.hpp"
#include "tests/actors/runtime/world_kit.hpp"

namespace dkv::test {
namespace {

/// The same cluster, with the first `count` nodes alone.
TopologyPtr with_nodes(const TopologyPtr& topology, std::size_t count) {
  auto smaller = std::make_shared<Topology>(*topology);
  smaller->nodes.resize(count);
  return smaller;
}

/// As the registrar does.
void tell(TestWorld& test, const TopologyPtr& topology) {
  const Address registrar{test.self, Role::registrar, {}};
  Script script;
  script.on_start = [=](TimePoint, Effects& out) {
    out.send({registrar.node, Role::world, {}}, TopologyChanged{topology});
  };
  test.spawn(kMainThread, registrar, std::move(script));
  test.world.retire({registrar});
}

/// Speaks to `to` again and again, by messages and by frames, and follows it.
Script chatterbox(Address to) {
  Script script;
  auto next = std::make_shared<TimePoint>();
  script.on_start = [to](TimePoint, Effects& out) { out.subscribe(to.node); };
  script.wake_at = [next] { return *next; };
  script.on_wake = [=, number = std::uint64_t{0}](TimePoint now, Effects& out) mutable {
    *next = now + 10ms;
    out.send(to, peer::ReplicaAck{to.shard, {}, {}, ++number, 0});
    FramePacker packer;
    packer.add({EventType::put, "key", "value"});
    out.publish(packer.finish(to.shard, Epoch{1}, Position{Epoch{1}, Seq{number}}, Seq{number}));
  };
  return script;
}

/// The same, and counts what comes.
struct Heard {
  std::atomic<int> acks{0};
  std::atomic<int> frames{0};
  /// Whether more of both come.
  bool more() {
    const int acks_before = acks;
    const int frames_before = frames;
    return eventually([&] { return acks > acks_before && frames > frames_before; });
  }
};
Script listener(Address to, std::shared_ptr<Heard> heard) {
  Script script = chatterbox(to);
  script.on_message = [heard](Envelope envelope, TimePoint, Effects&) {
    if (std::holds_alternative<peer::ReplicaAck>(envelope.message)) ++heard->acks;
    if (std::holds_alternative<EventFrame>(envelope.message)) ++heard->frames;
  };
  return script;
}

TEST(ChangingWorld, TalksToANodeOnceItIsInTheTopology) {
  const auto both = make_topology(2);
  TestWorld one(with_nodes(both, 1), kOne);
  TestWorld two(both, kTwo);
  const auto heard_by_one = std::make_shared<Heard>();
  const auto heard_by_two = std::make_shared<Heard>();
  one.spawn(kMainThread, member_of(kOne), listener(member_of(kTwo), heard_by_one));
  two.spawn(kMainThread, member_of(kTwo), listener(member_of(kOne), heard_by_two));
  one.start();
  two.start();
  EXPECT_TRUE(eventually([&] { return one.world.counters().peer_refused > 0; }));
  EXPECT_EQ(heard_by_one->acks, 0);
  tell(one, both);
  EXPECT_TRUE(heard_by_one->more());
  EXPECT_TRUE(heard_by_two->more());
}

TEST(ChangingWorld, ForgetsANodeThatIsNoLongerInTheTopology) {
  const auto both = make_topology(2);
  TestWorld one(both, kOne);
  TestWorld two(both, kTwo);
  const auto heard = std::make_shared<Heard>();
  one.spawn(kMainThread, member_of(kOne), listener(member_of(kTwo), heard));
  two.spawn(kMainThread, member_of(kTwo), chatterbox(member_of(kOne)));
  one.start();
  two.start();
  ASSERT_TRUE(heard->more());
  ASSERT_EQ(one.world.counters().undeliverable, 0U);
  tell(one, with_nodes(both, 1));
  const int acks = heard->acks;
  const WorldCounters& counters = one.world.counters();
  const std::uint64_t refused = counters.peer_refused;
  const std::uint64_t undeliverable = counters.undeliverable;
  EXPECT_TRUE(eventually(
      [&] { return counters.peer_refused > refused + 3 && counters.undeliverable > undeliverable + 3; }));
  EXPECT_EQ(heard->acks, acks);
  EXPECT_EQ(one.lines->now().size(), 1U);  // of what was refused; nothing of what was not sent
}

TEST(ChangingWorld, FindsANodeThatHasMoved) {
  const auto three = make_topology(3);
  const auto before = with_nodes(three, 2);
  auto after = std::make_shared<Topology>(*before);
  after->nodes[1].peer = three->nodes[2].peer;
  after->nodes[1].events = three->nodes[2].events;
  TestWorld one(before, kOne);
  const auto heard = std::make_shared<Heard>();
  one.spawn(kMainThread, member_of(kOne), listener(member_of(kTwo), heard));
  one.start();
  {
    TestWorld two(before, kTwo);
    two.spawn(kMainThread, member_of(kTwo), chatterbox(member_of(kOne)));
    two.start();
    ASSERT_TRUE(heard->more());
  }
  TestWorld two(after, kTwo);
  const auto heard_by_two = std::make_shared<Heard>();
  two.spawn(kMainThread, member_of(kTwo), listener(member_of(kOne), heard_by_two));
  two.start();
  tell(one, after);
  EXPECT_TRUE(heard->more());
  EXPECT_TRUE(heard_by_two->more());
}

TEST(ChangingWorld, GivesEachTopologyToItsOwner) {
  const auto topology = make_topology(2);
  const auto told = std::make_shared<Seen<std::pair<TopologyPtr, std::thread::id>>>();
  ZmqWorld world(
      {.self = kSelf, .topology = topology, .log = {}, .on_topology = [told](const TopologyPtr& one) {
         told->add({one, std::this_thread::get_id()});
       }});
  const auto next = with_nodes(topology, 1);
  const auto home = std::make_shared<std::thread::id>();
  Script script;
  script.on_start = [=](TimePoint, Effects& out) {
    *home = std::this_thread::get_id();
    out.send({kSelf, Role::world, {}}, TopologyChanged{next});
  };
  world.spawn(kMainThread, {kSelf, Role::registrar, {}}, actor(std::move(script)));
  ASSERT_TRUE(world.start());
  const auto seen = told->wait_for(1);
  ASSERT_EQ(seen.size(), 1U);
  EXPECT_EQ(seen[0], std::make_pair(next, *home));
}

/// What became of the actors of some copies.
struct Lives {
  std::atomic<int> messages{0};
  std::atomic<int> ended{0};
  std::atomic<int> ended_elsewhere{0};  // than where they had started
};

/// Answers everything; the first word is the member's.
PlacedActor talker(const std::string& thread, const Address& self, std::shared_ptr<Lives> lives) {
  const auto home = std::make_shared<std::thread::id>();
  Script script;
  script.on_start = [=](TimePoint, Effects& out) {
    *home = std::this_thread::get_id();
    if (self.role == Role::member) out.send(log_of(self.node, self.shard), Durable{});
  };
  script.on_message = [lives](Envelope envelope, TimePoint, Effects& out) {
    ++lives->messages;
    out.send(envelope.from, std::move(envelope.message));
  };
  script.on_end = [=] {
    ++lives->ended;
    if (*home != std::this_thread::get_id()) ++lives->ended_elsewhere;
  };
  return {thread, self, actor(std::move(script))};
}

/// A member on the main thread and a log on its own, which never stop talking.
std::vector<PlacedActor> copy_of(ShardId shard, const std::shared_ptr<Lives>& lives) {
  std::vector<PlacedActor> actors;
  actors.push_back(talker(kMainThread, member_of(kSelf, shard), lives));
  actors.push_back(talker("log-" + std::to_string(shard.value), log_of(kSelf, shard), lives));
  return actors;
}
std::vector<Address> addresses_of(ShardId shard) { return {member_of(kSelf, shard), log_of(kSelf, shard)}; }

std::ptrdiff_t count_threads() {
  const std::filesystem::directory_iterator tasks("/proc/self/task");
  return std::distance(begin(tasks), end(tasks));
}

TEST(ChangingWorld, GetsAndLosesActorsWhileItRuns) {
  TestWorld test(make_topology());
  test.spawn(kMainThread, kRouter, {});
  test.start();
  const std::ptrdiff_t threads = count_threads();
  const auto lives = std::make_shared<Lives>();
  for (int round = 1; round <= 3; ++round) {
    const int before = lives->messages;
    test.world.spawn(copy_of(kWorldShard, lives));
    EXPECT_TRUE(eventually([&] { return lives->messages > before + 100; }));
    EXPECT_EQ(count_threads(), threads + 1);
    test.world.retire(addresses_of(kWorldShard));
    EXPECT_EQ(lives->ended, 2 * round);
    EXPECT_EQ(count_threads(), threads);
  }
  EXPECT_EQ(lives->ended_elsewhere, 0);
}

TEST(ChangingWorld, SaysNothingOfMessagesForWhoHasLeft) {
  TestWorld test(make_topology());
  const auto lives = std::make_shared<Lives>();
  Script router;
  const auto next = std::make_shared<TimePoint>();
  router.wake_at = [next] { return *next; };
  router.on_wake = [next](TimePoint now, Effects& out) {
    *next = now + 5ms;
    out.send(log_of(kSelf), Durable{});
    out.send(member_of(kSelf), Durable{});
  };
  test.spawn(kMainThread, kRouter, std::move(router));
  test.world.spawn(copy_of(kWorldShard, lives));
  test.start();
  test.world.retire(addresses_of(kWorldShard));
  const std::uint64_t before = test.world.counters().undeliverable;
  EXPECT_TRUE(eventually([&] { return test.world.counters().undeliverable > before + 10; }));
  EXPECT_TRUE(test.lines->now().empty());
}

TEST(ChangingWorld, EndsTheSubscriptionsOfWhoHasLeft) {
  const auto topology = make_topology(2);
  TestWorld one(topology, kOne);
  TestWorld two(topology, kTwo);
  const auto heard = std::make_shared<Heard>();
  const auto heard_by_other = std::make_shared<Heard>();
  const ShardId other{77};
  one.spawn(kMainThread, member_of(kOne), chatterbox(member_of(kTwo)));
  one.spawn(kMainThread, member_of(kOne, other), chatterbox(member_of(kTwo, other)));
  two.spawn(kMainThread, member_of(kTwo), listener(member_of(kOne), heard));
  two.spawn(kMainThread, member_of(kTwo, other), listener(member_of(kOne, other), heard_by_other));
  one.start();
  two.start();
  ASSERT_TRUE(heard->more());
  two.world.retire({member_of(kTwo)});
  Script silent;
  silent.on_message = [heard](Envelope envelope, TimePoint, Effects&) {
    if (std::holds_alternative<EventFrame>(envelope.message)) ++heard->frames;
  };
  two.spawn(kMainThread, member_of(kTwo), std::move(silent));
  const int frames = heard->frames;
  for (int i = 0; i < 10; ++i) EXPECT_TRUE(heard_by_other->more());
  EXPECT_EQ(heard->frames, frames);
}

TEST(ChangingWorld, IsChangedFromManyThreadsAndStoppedMeanwhile) {
  TestWorld test(make_topology());
  test.spawn(kMainThread, kRouter, {});
  test.start();
  const auto lives = std::make_shared<Lives>();
  std::atomic<int> changes = 0;
  std::atomic<bool> stopped = false;
  std::vector<std::thread> operators;
  for (std::uint32_t i = 1; i <= 3; ++i) {
    operators.emplace_back([&, shard = ShardId{i}] {
      while (!stopped) {
        test.world.spawn(copy_of(shard, lives));
        test.world.retire(addresses_of(shard));
        ++changes;
      }
    });
  }
  EXPECT_TRUE(eventually([&] { return changes >= 30; }));
  test.world.stop();
  stopped = true;
  for (std::thread& one : operators) one.join();
  EXPECT_GE(lives->ended, 60);
}

}  // namespace
}  // namespace dkv::test
