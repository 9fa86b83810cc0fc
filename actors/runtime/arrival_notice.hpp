// How the peer port tells its node's watcher that large messages are arriving from another node, whose shards
// are then slow, not unreachable. The notice is a reply without a shard, and never leaves the node.
#pragma once

#include "actors/runtime/actor.hpp"

namespace dkv {

inline Envelope arrival_notice(NodeId from, NodeId self) {
  return {{from, Role::member, {}}, {self, Role::watcher, {}}, peer::ChangesReply{}};
}

inline bool is_arrival_notice(const Envelope& envelope) {
  const auto* reply = std::get_if<peer::ChangesReply>(&envelope.message);
  return reply != nullptr && reply->shard == ShardId{};
}

}  // namespace dkv
