// The states of a shard in the register that one replica has seen. Positions repeat when data folders are put
// back to an older copy, but the ids of states are random. So they tell a backup which history it is reading.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "messages/ids.hpp"

namespace dkv {

class ShardHistory {
 public:
  struct State {
    Epoch epoch;
    std::uint64_t id = 0;  // ShardInfo::change
  };
  /// A rolling restart takes about ten.
  static constexpr std::size_t kMaxStates = 256;

  /// In the register's order. An earlier epoch means that the register has lost the later ones.
  void add(State state) {
    if (!states_.empty() && states_.back().id == state.id) return;
    std::erase_if(states_, [&](const State& one) { return one.epoch > state.epoch; });
    if (states_.size() == kMaxStates) states_.erase(states_.begin());
    states_.push_back(state);
  }

  /// False proves nothing: the replica may have been down at that time.
  bool contains(std::uint64_t id) const {
    return std::any_of(states_.begin(), states_.end(), [&](const State& one) { return one.id == id; });
  }
  /// Oldest first.
  const std::vector<State>& states() const { return states_; }

 private:
  std::vector<State> states_;
};

}  // namespace dkv
