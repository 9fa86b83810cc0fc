// Limits the memory that subscriptions to the `watch` port take. libzmq stores a subscription before the node
// sees it, so the only way to refuse or revoke one is to close its connection.
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>

#include "actors/flow/revocable_budget.hpp"
#include "actors/runtime/zmq/shared.hpp"

namespace dkv::runtime {

class SubscriptionBudget {
 public:
  explicit SubscriptionBudget(const Shared& shared)
      : shared_(shared), shards_(shared.options.topology->shards.size()) {}

  /// `name` is a user's, or an address on an open port.
  SenderId sender_named(std::string_view name) const {
    const SenderId sender = std::hash<std::string_view>()(name);
    shared_.options.budgets.senders().remember(sender, name);
    return sender;
  }

  /// If the subscription does not fit, this calls `disconnect` and returns null. It also calls it later, if
  /// the subscription must give way to another sender's.
  RevocableBudget::ClaimPtr add(std::string_view topic, SenderId sender, std::string_view address,
                                std::function<void()> disconnect) {
    const auto refuse = [this, at = std::string(address), close = std::move(disconnect)] {
      refused_.say(shared_, "disconnected a subscriber at " + at +
                                ": the watch port has too many subscriptions. Use fewer or shorter prefixes, "
                                "or raise --memory");
      close();
    };
    auto claim = claims_.claim(sender, cost_of(topic), refuse);
    if (!claim) refuse();
    return claim;
  }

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
  RevocableBudget claims_{shared_.options.budgets[MemoryUse::watch_subscriptions]};
  Complaint refused_;
};

}  // namespace dkv::runtime
