// A watch actor whose primary is played by the test.
#pragma once

#include "actors/watch/watch_actor.hpp"
#include "tests/actors/conversation.hpp"

namespace dkv::test {

inline constexpr std::uint64_t kProcess = 77;
inline constexpr Address kWatcher{kReplicaNode, Role::watcher, {}};

inline Position at(std::uint64_t epoch, std::uint64_t seq) { return {Epoch{epoch}, Seq{seq}}; }

/// A frame of puts after `prev`, each of its own key as value; an empty key begins an epoch.
inline std::string frame(Position prev, std::uint64_t epoch, const std::vector<std::string>& keys) {
  FramePacker packer;
  for (const std::string& key : keys)
    packer.add({key.empty() ? EventType::epoch_start : EventType::put, key, key.empty() ? "" : "v:" + key});
  return *packer.finish(kShard, Epoch{epoch}, prev, {});
}

/// Its version is above the epochs in which the tests' primary answers.
inline std::shared_ptr<Topology> watched_shard() {
  auto topology = std::make_shared<Topology>(*one_shard());
  topology->version = 8;
  return topology;
}

class Watcher : public testing::Test {
 protected:
  Watcher() : actor_(kWatcher, kProcess), world_(actor_) { world_.tell(TopologyChanged{watched_shard()}); }

  void open(std::uint64_t watch, const std::string& prefix, Position from = {}) {
    ShardPositions positions;
    if (from != Position{}) positions.emplace_back(kShard, from);
    world_.tell(OpenWatch{watch, {prefix}, positions});
  }
  /// Lets time pass, and drops the heartbeats.
  void wait(Duration time) {
    world_.pass(time);
    while (world_.has_said<WatchNews>()) EXPECT_EQ(world_.said<WatchNews>().kind, WatchNews::Kind::progress);
  }
  peer::ChangesRequest asked() { return world_.said<peer::ChangesRequest>(); }
  void answer(const peer::ChangesRequest& request, Position upto, std::string frames = {},
              peer::PullOutcome outcome = peer::PullOutcome::ok) {
    world_.tell(
        peer::ChangesReply{kShard, request.process, request.request, outcome, upto, std::move(frames)});
  }
  /// Opens a watch that begins at `position`, whose stream is level with the primary then.
  peer::ChangesRequest begin(std::uint64_t watch, const std::string& prefix, Position position) {
    open(watch, prefix);
    const auto where = asked();
    EXPECT_EQ(where.from, Position{});
    answer(where, position);
    EXPECT_EQ(world_.said<WatchNews>().kind, WatchNews::Kind::opened);
    return asked();
  }
  /// Keys told next, of that watch.
  std::vector<std::string> keys(std::uint64_t watch) {
    const auto news = world_.said<WatchNews>();
    EXPECT_EQ(news.watch, watch);
    EXPECT_EQ(news.kind, WatchNews::Kind::events);
    std::vector<std::string> keys;
    for (const WatchedEvent& event : news.events) keys.emplace_back(event.key);
    return keys;
  }
  using Keys = std::vector<std::string>;

  WatchActor actor_;
  Conversation world_;
};

}  // namespace dkv::test
