// Two worlds in one process that talk over loopback, and what does not belong on the peer port.
#include <atomic>
#include <gtest/gtest.h>
#include <utility>

#include "actors/runtime/transfer_notice.hpp"
#include "actors/runtime/zmq/peer/link.hpp"
#include "messages/peer/peer.hpp"
#include "tests/actors/runtime/fake_peer.hpp"
#include "tests/actors/runtime/slow_link.hpp"
#include "tests/actors/runtime/world_kit.hpp"

namespace dkv::test {
namespace {

/// What a member got from another node.
struct Got {
  Address from;
  peer::Body body;
};
using GotList = std::shared_ptr<Seen<Got>>;

/// Keeps what comes from elsewhere; sends `first` to `to` again and again: messages may be lost.
Script member(GotList got, Address to, std::function<Message()> first) {
  Script script;
  auto next = std::make_shared<TimePoint>(first ? TimePoint{} : kNever);
  script.wake_at = [next] { return *next; };
  script.on_wake = [=](TimePoint now, Effects& out) {
    *next = now + 20ms;
    out.send(to, first());
  };
  script.on_message = [got](Envelope envelope, TimePoint, Effects&) {
    std::visit(Overloaded{[&](peer::ReplicaAck& body) {
                            got->add({envelope.from, std::move(body)});
                          },
                          [&](peer::PullRequest& body) {
                            got->add({envelope.from, std::move(body)});
                          },
                          [&](peer::PullReply& body) {
                            if (!is_transfer_notice(envelope)) got->add({envelope.from, std::move(body)});
                          },
                          [](auto&) {}},
               envelope.message);
  };
  return script;
}

peer::ReplicaAck some_ack() { return {kWorldShard, Epoch{3}, Position{Epoch{3}, Seq{17}}, 16, 4711}; }

TEST(PeerPort, CarriesMessagesBetweenTheMembersOfAShard) {
  const auto topology = make_topology(2);
  TestWorld one(topology, kOne);
  TestWorld two(topology, kTwo);
  const auto got_one = std::make_shared<Seen<Got>>();
  const auto got_two = std::make_shared<Seen<Got>>();
  one.spawn(kMainThread, member_of(kOne), member(got_one, member_of(kTwo), some_ack));
  const peer::PullReply large{kWorldShard, 5,  6,      peer::PullOutcome::ok,
                              Epoch{3},    {}, Seq{1}, std::string(1'000'000, 'f')};
  two.spawn(kMainThread, member_of(kTwo), member(got_two, member_of(kOne), [large] { return large; }));
  one.start();
  two.start();
  const auto at_two = got_two->wait_for(1);
  ASSERT_GE(at_two.size(), 1U);
  EXPECT_EQ(at_two[0].from, member_of(kOne));
  EXPECT_EQ(std::get<peer::ReplicaAck>(at_two[0].body), some_ack());
  const auto at_one = got_one->wait_for(1);
  ASSERT_GE(at_one.size(), 1U);
  EXPECT_EQ(at_one[0].from, member_of(kTwo));
  EXPECT_TRUE(std::get<peer::PullReply>(at_one[0].body) == large);
}

/// An actor of the register on one node asks its counterpart on the other, until that one is answered.
TEST(PeerPort, BringsTheRegistersMessagesToItsActors) {
  const auto topology = make_topology(2);
  TestWorld one(topology, kOne);
  TestWorld two(topology, kTwo);
  const Address registrar{kOne, Role::registrar, {}};
  const Address keeper{kTwo, Role::keeper, {}};
  const peer::RegisterAccept question{{7, kOne, 8}, std::string(1'000'000, 't')};
  const auto answered = std::make_shared<Seen<Got>>();
  Script asks;
  const auto next = std::make_shared<TimePoint>();
  asks.wake_at = [next] { return *next; };
  asks.on_wake = [=](TimePoint now, Effects& out) {
    *next = now + 20ms;
    out.send(keeper, question);
  };
  asks.on_message = [answered](Envelope envelope, TimePoint, Effects&) {
    if (auto* body = std::get_if<peer::RegisterAccepted>(&envelope.message))
      answered->add({envelope.from, *body});
  };
  Script answers;
  answers.on_message = [question](Envelope envelope, TimePoint, Effects& out) {
    const auto* asked = std::get_if<peer::RegisterAccept>(&envelope.message);
    if (asked != nullptr && *asked == question)
      out.send(envelope.from, peer::RegisterAccepted{asked->ballot, {9, 1}});
  };
  one.spawn(kMainThread, registrar, std::move(asks));
  two.spawn("keeper", keeper, std::move(answers));
  one.start();
  two.start();
  const auto got = answered->wait_for(1);
  ASSERT_GE(got.size(), 1U);
  EXPECT_EQ(got[0].from, keeper);
  EXPECT_EQ(std::get<peer::RegisterAccepted>(got[0].body), (peer::RegisterAccepted{{7, kOne, 8}, {9, 1}}));
}

TEST(PeerPort, FindsANodeAgainThatCameBack) {
  const auto topology = make_topology(2);
  TestWorld one(topology, kOne);
  const auto got_one = std::make_shared<Seen<Got>>();
  one.spawn(kMainThread, member_of(kOne), member(got_one, member_of(kTwo), some_ack));
  one.start();
  for (int run = 0; run < 2; ++run) {
    TestWorld two(topology, kTwo);
    const auto got_two = std::make_shared<Seen<Got>>();
    two.spawn(kMainThread, member_of(kTwo), member(got_two, member_of(kOne), nullptr));
    two.start();
    EXPECT_GE(got_two->wait_for(1).size(), 1U) << "run " << run;
    two.world.stop();
    const std::uint64_t before = one.world.counters().peer_unsent;
    EXPECT_TRUE(eventually([&] { return one.world.counters().peer_unsent > before; }));  // it is away
  }
}

/// A node that is a socket of the test's.
class RawNode {
 public:
  RawNode(const TopologyPtr& topology, NodeId self, NodeId other) : self_(self), out_(*topology, other, other) {
    in_.set(zmq::sockopt::linger, 0);
    in_.set(zmq::sockopt::rcvtimeo, static_cast<int>(std::chrono::milliseconds(kPatience).count()));
    in_.bind("tcp://" + topology->find_node(self)->peer);
  }
  void send(peer::Body body) { out_.send_as(self_, std::move(body)); }
  /// Skips identities.
  peer::Body receive() {
    peer::Body body = receive_any();
    while (std::holds_alternative<peer::Identity>(body)) body = receive_any();
    return body;
  }
  peer::Body receive_any() {
    zmq::message_t part;
    EXPECT_TRUE(in_.recv(part));
    other_process_ = runtime::process_in(part.to_string_view());
    EXPECT_TRUE(in_.recv(part));
    auto message = peer::decode({part.data<char>(), part.size()});
    EXPECT_TRUE(message);
    return message ? std::move(message->body) : peer::Body{};
  }
  /// The sender of the last message.
  std::uint64_t other_process() const { return other_process_; }

 private:
  std::uint64_t other_process_ = 0;
  NodeId self_;
  zmq::context_t context_;
  zmq::socket_t in_{context_, zmq::socket_type::router};
  FakePeer out_;
};

TEST(PeerPort, GreetsAndAnswersAGreeting) {
  const auto topology = make_topology(2);
  TestWorld one(topology, kOne);
  one.spawn(kMainThread, member_of(kOne), {});
  one.start();
  RawNode two(topology, kTwo, kOne);
  EXPECT_EQ(two.receive(), peer::Body(peer::Hello{peer::kNewestFeature, true}));
  two.send(peer::Identity{});
  two.send(peer::Hello{peer::kNewestFeature, true});
  peer::Body answer;
  do {
    answer = two.receive();
  } while (answer == peer::Body(peer::Hello{peer::kNewestFeature, true}));
  EXPECT_EQ(answer, peer::Body(peer::Hello{peer::kNewestFeature, false}));
  EXPECT_EQ(one.world.counters().peer_refused, 0U);
}

TEST(PeerPort, SendsItsIdentityAChangedTopologyAndAGreetingFirstOnEachConnection) {
  const auto topology = std::make_shared<Topology>(*make_topology(2));
  topology->layout = 1;
  TestWorld one(topology, kOne);
  one.spawn(kMainThread, member_of(kOne), member(std::make_shared<Seen<Got>>(), member_of(kTwo), some_ack));
  one.start();
  for (int run = 0; run < 3; ++run) {
    RawNode two(topology, kTwo, kOne);
    EXPECT_TRUE(std::holds_alternative<peer::Identity>(two.receive_any())) << "run " << run;
    EXPECT_TRUE(std::holds_alternative<peer::RegisterChosen>(two.receive_any())) << "run " << run;
    EXPECT_TRUE(std::holds_alternative<peer::Hello>(two.receive_any())) << "run " << run;
    // Once this is answered, no other greeting is due in the next run.
    two.send(peer::Identity{});
    two.send(peer::Hello{peer::kNewestFeature, true});
    const peer::Body answer = peer::Hello{peer::kNewestFeature, false};
    EXPECT_TRUE(eventually([&] { return two.receive() == answer; }));
  }
}

TEST(PeerPort, GreetsOnceWhenAMessageOpensALink) {
  const auto topology = make_topology(9);  // in a smaller cluster, links open at the start
  RawNode two(topology, kTwo, kOne);
  TestWorld one(topology, kOne);
  one.spawn(kMainThread, member_of(kOne), member(std::make_shared<Seen<Got>>(), member_of(kTwo), some_ack));
  one.start();
  EXPECT_EQ(two.receive(), peer::Body(peer::Hello{peer::kNewestFeature, true}));
  EXPECT_EQ(two.receive(), peer::Body(some_ack()));
}

/// The other node has refused the greetings that it got while this one was blank.
TEST(PeerPort, GreetsUnaskedOnceItHasGotAnIdentity) {
  const auto topology = make_topology(2);
  TestWorld one(topology, kOne);
  one.spawn(kMainThread, member_of(kOne), {});
  one.start();
  RawNode two(topology, kTwo, kOne);
  ASSERT_TRUE(std::get<peer::Identity>(two.receive_any()).founders.empty());
  two.send(peer::Identity{.founders = {4711}, .echo = two.other_process()});
  ASSERT_TRUE(eventually([&] {
    const peer::Body body = two.receive_any();
    return std::holds_alternative<peer::Identity>(body) && !std::get<peer::Identity>(body).founders.empty();
  }));
  EXPECT_EQ(two.receive_any(), peer::Body(peer::Hello{peer::kNewestFeature, false}));
}

/// Heartbeats and their answers, and an answer to a pull that takes longer than anybody may be silent.
TEST(PeerPort, LetsHeartbeatsPassALargeMessageOnASlowLink) {
  const auto topology = make_topology(2);
  const SlowLink link(topology->find_node(kTwo)->peer, 1'000'000);
  const auto seen_by_one = std::make_shared<Topology>(*topology);
  seen_by_one->nodes[1].peer = link.endpoint();
  TestWorld one(seen_by_one, kOne);
  TestWorld two(topology, kTwo);
  const peer::PullReply large{kWorldShard, 5,  6,      peer::PullOutcome::ok,
                              Epoch{3},    {}, Seq{1}, std::string(5'000'000, 'f')};
  Script primary;
  const auto next = std::make_shared<TimePoint>();
  const auto granted = std::make_shared<bool>(false);
  primary.wake_at = [next] { return *next; };
  primary.on_wake = [=, again_at = TimePoint{}](TimePoint now, Effects& out) mutable {
    *next = now + 20ms;
    out.send(member_of(kTwo), peer::Heartbeat{kWorldShard, Epoch{3}, 5, 1});
    if (!*granted || now < again_at) return;
    out.send(member_of(kTwo), large);  // again and again: the question is the same
    again_at = now + 1s;
  };
  primary.on_message = [granted](Envelope, TimePoint, Effects&) { *granted = true; };
  const auto heartbeats = std::make_shared<std::atomic<int>>(0);
  const auto before_it = std::make_shared<Seen<int>>();
  Script replica;
  replica.on_message = [=](Envelope envelope, TimePoint, Effects& out) {
    if (std::holds_alternative<peer::Heartbeat>(envelope.message)) {
      ++*heartbeats;
      out.send(member_of(kOne), peer::LeaseGrant{kWorldShard, Epoch{3}, 5, 1, 7});
    } else if (const auto* reply = std::get_if<peer::PullReply>(&envelope.message)) {
      EXPECT_TRUE(*reply == large);
      before_it->add(*heartbeats);
    }
  };
  one.spawn(kMainThread, member_of(kOne), std::move(primary));
  two.spawn(kMainThread, member_of(kTwo), std::move(replica));
  one.start();
  two.start();
  const auto seen = before_it->wait_for(1);
  ASSERT_GE(seen.size(), 1U);
  EXPECT_GT(seen[0], 10);  // behind it there would be none
}

TEST(PeerPort, BoundsTheBytesThatWaitForANodeAndStillSendsAcks) {
  const auto topology = make_topology(2);
  TestWorld one(topology, kOne);
  // One at a time: it is over when the actor wakes again.
  enum class Burst : std::uint8_t { none, wanted, under_way };
  auto burst = std::make_shared<std::atomic<Burst>>(Burst::none);
  const auto want_burst = [&] {
    Burst none = Burst::none;
    burst->compare_exchange_strong(none, Burst::wanted);
  };
  auto next = std::make_shared<TimePoint>();
  Script script;
  script.wake_at = [next] { return *next; };
  script.on_wake = [=](TimePoint now, Effects& out) {
    *next = now + 5ms;
    const bool sending = *burst == Burst::wanted;
    if (*burst != Burst::none) *burst = sending ? Burst::under_way : Burst::none;
    // More than may wait, but far fewer than the queue takes.
    for (std::uint64_t i = 0; i < 120 && sending; ++i) {
      out.send(
          member_of(kTwo),
          peer::PullReply{
              kWorldShard, 5, i, peer::PullOutcome::ok, Epoch{3}, {}, Seq{1}, std::string(1'000'000, 'f')});
    }
    out.send(member_of(kTwo), some_ack());
  };
  one.spawn(kMainThread, member_of(kOne), std::move(script));
  one.start();
  // Node 2 is a socket that reads when the test does.
  zmq::context_t context;
  zmq::socket_t two(context, zmq::socket_type::router);
  two.set(zmq::sockopt::linger, 0);
  two.set(zmq::sockopt::rcvhwm, 1);
  two.set(zmq::sockopt::rcvtimeo, static_cast<int>(std::chrono::milliseconds(kPatience).count()));
  two.bind("tcp://" + topology->find_node(kTwo)->peer);
  const auto receive = [&] {
    zmq::message_t part;
    EXPECT_TRUE(two.recv(part));
    EXPECT_TRUE(two.recv(part));
    return part.size();
  };
  ASSERT_LT(receive(), 1'000U);
  const std::uint64_t before = one.world.counters().peer_unsent;
  // Where a burst takes longer than heartbeats wait, its connection ends and frees what waited: then another
  // one.
  ASSERT_TRUE(eventually([&] {
    want_burst();
    return one.world.counters().peer_unsent > before;
  }));
  // Heartbeats end a connection that nobody reads from, and with it what was on its way: on a busy machine
  // that may be all of a burst.
  ASSERT_TRUE(eventually([&] {
    for (int i = 0; i < 200; ++i) {
      if (receive() > 1'000) return true;
    }
    want_burst();
    return false;
  }));
  while (receive() > 1'000) {  // the ack behind them
  }
}

class PeerPortInput : public ::testing::Test {
 protected:
  PeerPortInput() {
    test_.spawn(kMainThread, member_of(kOne), member(got_, member_of(kTwo), nullptr));
    test_.start();
  }
  void expect_it_still_listens() {
    const std::size_t before = got_->now().size();
    FakePeer other(*test_.topology, kOne, kOne);
    other.identify_as(kTwo);
    other.send_as(kTwo, some_ack());
    EXPECT_EQ(got_->wait_for(before + 1).size(), before + 1);
  }

  GotList got_ = std::make_shared<Seen<Got>>();
  TestWorld test_{make_topology(2), kOne};
};

TEST_F(PeerPortInput, IgnoresWhatIsMalformedOrOfAnotherClusterOrFromAStranger) {
  FakePeer other(*test_.topology, kOne, kOne);
  for (const NodeId sender : {kOne, kTwo, NodeId{9}}) other.identify_as(sender);
  const std::string good = peer::encode({kTwo, test_.topology->id, some_ack()});
  std::string other_version = good;
  ASSERT_EQ(other_version[1], '\x02');
  other_version[1] = '\x07';
  const std::vector<std::vector<std::string>> bad = {
      {"garbage"},
      {std::string(10'000, '\xff')},
      {""},
      {good + "x"},
      {other_version},
      {good, good},
      {peer::encode({kTwo, test_.topology->id + 1, some_ack()})},
      {peer::encode({NodeId{9}, test_.topology->id, some_ack()})},
      {peer::encode({kOne, test_.topology->id, some_ack()})},  // claims to be this node itself
  };
  for (const auto& parts : bad) ASSERT_TRUE(other.send(parts));
  ASSERT_TRUE(other.send({good}));
  ASSERT_EQ(got_->wait_for(1).size(), 1U);
  EXPECT_EQ(test_.world.counters().peer_refused, bad.size());
  EXPECT_EQ(test_.lines->now().size(), 1U);  // one line, however many there were
}

TEST_F(PeerPortInput, IgnoresAConnectionThatWasMadeForAnotherNode) {
  FakePeer misled(*test_.topology, kOne, NodeId{3});
  misled.identify_as(kTwo);
  misled.send_as(kTwo, some_ack());
  EXPECT_TRUE(eventually([&] { return test_.logged("node 2 expects another node at this address"); }));
  EXPECT_TRUE(eventually([&] { return test_.world.counters().peer_refused == 1; }));
  EXPECT_TRUE(got_->now().empty());
}

TEST_F(PeerPortInput, IgnoresASenderThatNamesNoProcess) {
  RawSocket nameless(zmq::socket_type::dealer, test_.node().peer);
  for (const peer::Body& body : {peer::Body(peer::Identity{}), peer::Body(some_ack())})
    ASSERT_TRUE(nameless.send({peer::encode({kTwo, test_.topology->id, body})}));
  EXPECT_TRUE(eventually([&] { return test_.logged("node 2 runs a release before 0.9.0"); }));
  EXPECT_TRUE(eventually([&] { return test_.world.counters().peer_refused == 2; }));
  EXPECT_TRUE(got_->now().empty());
  expect_it_still_listens();
}

TEST_F(PeerPortInput, CountsMessagesForShardsThatAreNotHere) {
  FakePeer other(*test_.topology, kOne, kOne);
  other.identify_as(kTwo);
  peer::ReplicaAck ack = some_ack();
  ack.shard = ShardId{99};
  other.send_as(kTwo, ack);
  EXPECT_TRUE(eventually([&] { return test_.world.counters().undeliverable == 1; }));
  expect_it_still_listens();
}

TEST_F(PeerPortInput, SurvivesGarbageOnItsPort) {
  for (const std::string& bytes : garbage()) throw_at(test_.node().peer, bytes);
  expect_it_still_listens();
}

TEST(PeerPort, SaysWhatItCannotSend) {
  const auto topology = make_topology(2);
  TestWorld test(topology, kOne);
  Script script;
  script.on_start = [](TimePoint, Effects& out) { out.send(member_of(kTwo), StatusQuery{}); };
  test.spawn(kMainThread, member_of(kOne), std::move(script));
  test.start();
  EXPECT_TRUE(test.logged("cannot send StatusQuery to node 2 member of shard 7"));
  EXPECT_EQ(test.world.counters().undeliverable, 1U);
}

}  // namespace
}  // namespace dkv::test
