// How the peer port tells a primary that its answer to a pull is still on the way to a replica, over a link
// that keeps delivering. The notice is a reply to no request, and never leaves the node.
#pragma once

#include "actors/runtime/actor.hpp"

namespace dkv {

inline Envelope transfer_notice(NodeId replica, NodeId self, ShardId shard) {
  return {{replica, Role::member, shard}, {self, Role::member, shard}, peer::PullReply{}};
}

inline bool is_transfer_notice(const peer::PullReply& reply) { return reply.shard == ShardId{}; }

}  // namespace dkv
