// How the peer port tells an actor that a large message is crossing a link that keeps delivering, so the
// other node is slow, not unreachable. A primary gets the notice for its answers to pulls, and the watcher
// for any message that is arriving. The notice is a reply to no request, and never leaves the node.
#pragma once

#include "actors/runtime/actor.hpp"

namespace dkv {

inline Envelope transfer_notice(NodeId other, const Address& to) {
  return {{other, Role::member, to.shard}, to, peer::PullReply{}};
}

inline bool is_transfer_notice(const Envelope& envelope) {
  const auto* reply = std::get_if<peer::PullReply>(&envelope.message);
  return reply != nullptr && reply->shard == ShardId{};
}

}  // namespace dkv
