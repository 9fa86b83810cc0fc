// Limits the memory that subscriptions to the `watch` port take. libzmq stores a subscription before the node
// sees it, so the only way to refuse one is to close its connection.
#pragma once

#include <cstddef>
#include <string_view>

#include "actors/runtime/zmq/shared.hpp"

namespace dkv::runtime {

class SubscriptionBudget {
 public:
  explicit SubscriptionBudget(const Shared& shared)
      : shared_(shared), shards_(shared.options.topology->shards.size()) {}

  /// False if the subscription does not fit. The caller must then disconnect its sender, at `address`.
  bool add(std::string_view topic, std::string_view address) {
    if (cost_of(topic) <= held_.budget()->available()) {
      held_.add(cost_of(topic));
      return true;
    }
    held_.budget()->note_refusal();
    refused_.say(shared_, "disconnected a subscriber at " + std::string(address) +
                              ": the watch port has too many subscriptions. Use fewer or shorter prefixes, "
                              "or raise --memory");
    return false;
  }
  /// Requires that add() has accepted it.
  void remove(std::string_view topic) { held_.remove(cost_of(topic)); }

 private:
  /// libzmq's tries, two on a secured port, have a node of 32 bytes for each byte of a topic.
  static constexpr std::size_t kTopicByteCost = 64;
  /// The port indexes a prefix once, and the watcher once for each shard.
  static constexpr std::size_t kIndexCost = 256;

  std::size_t cost_of(std::string_view topic) const {
    return kTopicByteCost * topic.size() + kIndexCost * (1 + shards_);
  }

  const Shared& shared_;
  const std::size_t shards_;  // at the node's start
  Reservation held_{shared_.options.budgets[MemoryUse::watch_subscriptions]};
  Complaint refused_;
};

}  // namespace dkv::runtime
