// Clients who watch a simulated cluster, each through one node, until that ends, or now and then until they
// like another one better: there they go on from where they are. Each must be told exactly what happened to
// its keys, in the order of each shard, whatever its nodes and the primaries go through; of what it is not
// told, it must be told that. Each keeps a copy: it reads its keys when it opens and at each gap, and applies
// every later event without comparing versions.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "messages/reserved/values.hpp"
#include "tests/sim/checks/prefix_check.hpp"
#include "tests/sim/world/sim_world.hpp"

namespace dkv::sim {

class Watchers {
 public:
  /// `may_lose`: histories of these shards may be undone. `newest`: the topology.
  Watchers(SimWorld& world, PrefixCheck& history, std::size_t count, std::uint64_t seed,
           std::function<bool(ShardId)> may_lose, std::function<const Topology&()> newest,
           std::function<void(std::string)> violated);

  /// Whether those who watch all keys have come to this event.
  bool have_reached(ShardId shard, Position event) const;

  /// Everybody must have been told of all that happened up to `last`.
  void finish(ShardId shard, Position last);

  /// The same for a shard that was removed after this move of its slots, or they must have got a gap.
  void finish_removed(const SlotsCame& move);
  /// Every copy must have this version of the key. Zero: the key is missing.
  void finish_key(const std::string& key, Position version);

  /// One of them disconnects, and resumes at that time.
  void pause(std::size_t index, TimePoint until) { watchers_.at(index).paused_until = until; }

  std::uint64_t events() const { return events_; }
  std::uint64_t resumed() const { return resumed_; }
  std::uint64_t gaps() const { return gaps_; }

 private:
  struct Watcher {
    std::string name;
    std::string prefix;
    NodeId node;  // zero: none
    std::uint64_t generation = 0;
    std::uint64_t watch = 0;
    bool opened = false;
    std::map<ShardId, Position> at;  // told up to here
    std::map<ShardId, Position> before_gap{};    // `at`, before it became a pending gap
    std::map<std::string, Position> versions{};  // of each key's last change that it was told or has read
    std::map<std::string, Position> applied{};   // to its copy since the last read; zero: a delete
    std::uint64_t first_opened_in = 0;           // topology version; 0: never
    std::uint64_t last_gap_in = 0;               // likewise
    TimePoint paused_until{};
  };

  void look_after(std::size_t index);
  void open(Watcher& watcher);
  void take(NodeId node, const WatchNews& news);
  void take_positions(Watcher& watcher, const WatchNews& news);
  void take_gap(Watcher& watcher, const WatchNews& news);
  void reread(Watcher& watcher);
  void take_events(Watcher& watcher, const WatchNews& news);
  void take_later(const Watcher& watcher, std::uint64_t bytes);

  SimWorld& world_;
  PrefixCheck& history_;
  Random random_;  // of their own: they change nothing for all others
  std::function<bool(ShardId)> may_lose_;
  std::function<const Topology&()> newest_;
  std::function<void(std::string)> violated_;
  std::vector<Watcher> watchers_;
  std::uint64_t last_watch_ = 0;
  std::uint64_t events_ = 0;
  std::uint64_t resumed_ = 0;
  std::uint64_t gaps_ = 0;
};

}  // namespace dkv::sim
