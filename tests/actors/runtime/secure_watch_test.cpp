// Raw subscriptions on a secured watch port. Subscribers are XSUB sockets, which show all that they are sent.
#include <atomic>
#include <set>
#include <thread>

#include "messages/watch.hpp"
#include "tests/actors/runtime/secure_kit.hpp"

namespace dkv::test {
namespace {

class SecureWatch : public testing::Test {
 protected:
  SecureWatch() {
    set_grants_of_eve({{"eve/", Access::read}});
    Script watcher;
    watcher.on_message = [this](Envelope envelope, TimePoint, Effects& out) {
      if (const auto* change = std::get_if<WatchSubscription>(&envelope.message))
        changes_.add((change->wanted ? "+" : "-") + change->prefix);
      if (const auto* put = std::get_if<OpenWatch>(&envelope.message)) {
        const auto key = std::make_shared<const std::string>(*put->prefixes.begin());
        out.send(kClient, WatchBroadcast{kWorldShard, {{{}, EventType::put, *key, "v"}}, key});
      }
    };
    watcher.on_turn_end = [this](TimePoint, Effects&) {
      if (is_slow_) std::this_thread::sleep_for(20ms);
      for (is_waiting_ = is_paused_.load(); is_paused_;) std::this_thread::sleep_for(1ms);
    };
    node_.test.spawn("watch", {kSelf, Role::watcher, {}}, std::move(watcher));
    node_.test.start();
  }

  void set_grants_of_eve(std::vector<Grant> grants) const {
    node_.access->set_users({user_named("eve", UserRole::user, std::move(grants)), root_}, true);
  }
  RawSocket subscribe(const std::string& user, const std::vector<std::string>& topics) const {
    RawSocket socket = node_.connect(zmq::socket_type::xsub, node_.test.node().watch, user);
    for (const std::string& topic : topics) socket.send({'\1' + topic});
    return socket;
  }
  void put(const std::string& key) { node_.test.world.tell_watcher(OpenWatch{0, {key}, {}}); }
  bool becomes(const std::string& change) {
    return eventually([&] {
      const auto all = changes_.now();
      return std::find(all.begin(), all.end(), change) != all.end();
    });
  }
  /// Puts `keys` until the last of them arrives. Returns the topics that arrived.
  std::set<std::string> topics_at(RawSocket& subscriber, const std::vector<std::string>& keys) {
    std::set<std::string> topics;
    subscriber.socket().set(zmq::sockopt::rcvtimeo, 20);
    EXPECT_TRUE(eventually([&] {
      for (const std::string& key : keys) put(key);
      for (auto parts = subscriber.receive(); !parts.empty(); parts = subscriber.receive())
        topics.insert(parts[0]);
      return topics.contains(watch_topic(keys.back()));
    }));
    return topics;
  }
  /// Makes subscriptions queue up in libzmq.
  void pause_watcher() {
    is_paused_ = true;
    put("nothing");
    eventually([&] { return is_waiting_.load(); });
  }
  /// Only makes the order of arrival likely. No assertion depends on it.
  static void let_it_arrive() { std::this_thread::sleep_for(60ms); }
  static std::vector<std::string> event(const std::string& key, const WatchCounts& counts) {
    return {watch_topic(key), encode_watch_event(kWorldShard, {{}, EventType::put, key, "v"}, counts)};
  }
  /// Skips messages that carry only counts.
  static std::vector<std::string> next_event(RawSocket& subscriber) {
    auto parts = subscriber.receive();
    while (!parts.empty() && parts[0].ends_with('/')) parts = subscriber.receive();
    return parts;
  }

  const User root_ = user_named("root", UserRole::admin);
  Seen<std::string> changes_;
  std::atomic<bool> is_paused_{false};
  std::atomic<bool> is_waiting_{false};
  std::atomic<bool> is_slow_{false};
  SecureWorld node_;
};

TEST_F(SecureWatch, OnlyASubscriptionWithinAGrantTakesEffect) {
  RawSocket root = subscribe("root", {"ksecret/"});
  ASSERT_TRUE(becomes("+secret/"));
  RawSocket eve = subscribe("eve", {"", "k", "keve", "ksecret/", "keve/"});
  EXPECT_EQ(changes_.wait_for(2), (std::vector<std::string>{"+secret/", "+eve/"}));
  put("secret/1");
  put("evening");
  put("eve/1");
  EXPECT_EQ(next_event(eve), event("eve/1", {{4, 1}}));
  EXPECT_EQ(next_event(root), event("secret/1", {{7, 1}}));
  EXPECT_TRUE(node_.audits("on the watch port: user eve has no read grant"));
}

TEST_F(SecureWatch, ASharedPrefixLastsUntilItsLastAuthorizedSubscriberLeaves) {
  RawSocket stays = subscribe("root", {"kx/", "kx/"});
  {
    const RawSocket leaves = subscribe("root", {"kx/", "kleaves/"});
    RawSocket refused = subscribe("eve", {"kx/"});
    refused.send({std::string("\0kx/", 4)});
    refused.send({"\1kx/"});
    refused.send({"\1keve/"});
    stays.send({"\1kstays/"});
    ASSERT_TRUE(becomes("+leaves/") && becomes("+eve/") && becomes("+stays/"));
    put("x/1");
    EXPECT_EQ(next_event(stays), event("x/1", {{2, 1}}));
  }
  ASSERT_TRUE(becomes("-leaves/") && becomes("-eve/"));
  put("x/2");
  EXPECT_EQ(next_event(stays), event("x/2", {{2, 2}}));
  for (int i = 0; i < 2; ++i) stays.send({std::string("\0kx/", 4)});
  EXPECT_TRUE(becomes("-x/"));
}

TEST_F(SecureWatch, NoEventFollowsARevocationAndOthersLoseNone) {
  RawSocket root = subscribe("root", {"keve/", "kroot/"});
  RawSocket eve = subscribe("eve", {"keve/", "keve/own/", "kpublic/"});
  ASSERT_TRUE(becomes("+root/") && becomes("+eve/own/") && node_.audits("no read grant"));
  set_grants_of_eve({{"public/", Access::read}});
  put("eve/1");
  EXPECT_EQ(next_event(root), event("eve/1", {{4, 1}}));
  // The subscription that was refused at first is granted now.
  for (const std::string& topic : topics_at(eve, {"eve/2", "public/1"}))
    EXPECT_TRUE(topic.starts_with("kpublic/")) << topic;
}

TEST_F(SecureWatch, ARemovedUserIsDisconnectedWithoutAnyEvent) {
  const RawSocket eve = subscribe("eve", {"keve/"});
  ASSERT_TRUE(becomes("+eve/"));
  node_.access->set_users({root_}, true);
  EXPECT_TRUE(becomes("-eve/"));
  EXPECT_TRUE(node_.audits("on the watch port: the token or key is wrong"));
}

TEST_F(SecureWatch, AMessageThatIsNoSubscriptionGivesNobodyAnothersSubscription) {
  pause_watcher();
  RawSocket noisy = subscribe("eve", {});
  noisy.send({"no subscription"});
  let_it_arrive();
  RawSocket root = subscribe("root", {"ksecret/"});
  let_it_arrive();
  RawSocket eve = subscribe("eve", {"keve/"});
  let_it_arrive();
  is_paused_ = false;
  EXPECT_TRUE(node_.audits("its message is not a subscription"));
  for (const std::string& topic : topics_at(eve, {"secret/1", "eve/1"}))
    EXPECT_TRUE(topic.starts_with("keve/")) << topic;
  topics_at(root, {"secret/1"});
}

TEST_F(SecureWatch, TheSubscriptionOfAClosedConnectionGoesToNobody) {
  pause_watcher();
  // These take several turns, in which libzmq frees the pipe of the connection that follows them.
  std::vector<std::string> topics;
  topics.reserve(900);
  for (int i = 0; i < 900; ++i) topics.push_back("kfiller/" + std::to_string(i));
  const RawSocket filler = subscribe("root", topics);
  let_it_arrive();
  {
    const RawSocket root = subscribe("root", {"ksecret/"});
    let_it_arrive();
  }
  let_it_arrive();
  is_slow_ = true;
  is_paused_ = false;
  ASSERT_TRUE(becomes("+filler/899"));
  is_slow_ = false;
  RawSocket eve = subscribe("eve", {"keve/"});
  RawSocket root = subscribe("root", {"ksecret/"});
  topics_at(root, {"secret/1"});
  for (const std::string& topic : topics_at(eve, {"secret/1", "eve/1"}))
    EXPECT_TRUE(topic.starts_with("keve/")) << topic;
}

}  // namespace
}  // namespace dkv::test
