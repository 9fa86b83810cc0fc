// What a node's healer does or waits for (actors/steward/README.md). Each node reports on the shards that it
// leads, and one keeper on the seats, so the cluster's report is the union of all.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace dkv {

enum class HealSubject : std::uint8_t {
  copy = 0,     ///< `node` has a missing copy of `shard`, and `target` is its stand-in
  keeper = 1,   ///< `node` is a silent keeper, and `target` takes its seat
  primary = 2,  ///< `node` leads `shard`, and `target` is to lead it
  move = 3,     ///< `rebalance --copies` moves the copy of `shard` from `node` to `target`
};

enum class HealState : std::uint8_t {
  waiting = 0,   ///< for a delay to pass, or for something that ends by itself
  working = 1,   ///< a copy is filling, or a change is being made
  covered = 2,   ///< the stand-in is in sync, and the original is not
  retiring = 3,  ///< the original is back, and the stand-in goes after `due_ms`
  stopped = 4,   ///< an operator has paused healing or turned it off
  blocked = 5,   ///< it cannot heal until a node returns or an operator acts
};

constexpr const char* name_of(HealSubject subject) {
  constexpr const char* kNames[] = {"copy", "keeper", "primary", "move"};
  return kNames[static_cast<std::size_t>(subject)];
}

constexpr const char* name_of(HealState state) {
  constexpr const char* kNames[] = {"waiting", "working", "covered", "retiring", "stopped", "blocked"};
  return kNames[static_cast<std::size_t>(state)];
}

struct HealTask {
  HealSubject subject = HealSubject::copy;
  HealState state = HealState::waiting;
  std::string shard{};  // empty for a keeper
  std::string node{};
  std::string target{};      // empty if there is none yet
  std::uint64_t due_ms = 0;  // until the next step; 0 if that does not depend on time
  std::string reason{};      // a clause that says why it waits, is stopped or is blocked; may be empty
  bool operator==(const HealTask&) const = default;
};

struct HealStatus {
  std::vector<HealTask> tasks{};
  std::uint64_t pause_left_ms = 0;  // by this node's count; the lowest count of all nodes ends the pause
  // By this node, since it started.
  std::uint64_t stand_ins_added = 0;
  std::uint64_t stand_ins_removed = 0;
  std::uint64_t seats_moved = 0;
  std::uint64_t primaries_moved = 0;
  bool operator==(const HealStatus&) const = default;
};

}  // namespace dkv
