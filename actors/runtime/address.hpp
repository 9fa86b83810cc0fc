// Where a message goes: an actor's place in the cluster. Stable over restarts.
#pragma once

#include <compare>
#include <cstdint>
#include <string>

#include "messages/ids.hpp"

namespace dkv {

enum class Role : std::uint8_t {
  router,      ///< one per request thread: finds the member that a request is for
  member,      ///< one per node and shard placed on it: its primary or its replica
  log,         ///< beside each member: makes frames durable, reads them back
  checkpoint,  ///< beside each member: writes frozen memtables to the store
  keeper,      ///< on a keeper's node: an acceptor of the register
  registrar,   ///< one per node: proposes changes to the register, learns what it holds
  watcher,     ///< one per node: follows what is committed, for those who watch through this node
  clock,       ///< beside each member: keeps its clock at the shard's time
  steward,     ///< one per node: carries out what operators want of the layout
  client,      ///< not an actor: whoever asked through a door of this node
  world,       ///< not an actor: the node's world, which goes by the newest TopologyChanged that it gets
  reader,      ///< several per node: loads pages of the stores, so that members do not wait for a disk
  quota,       ///< one per node: exchanges the sums under each quota with the other nodes
  cutter,      ///< one per node: runs the barrier of a backup's cut
};

struct Address {
  NodeId node;
  Role role = Role::router;
  ShardId shard;  // of a member, log, checkpoint or clock; the number of a reader, or of a request thread
  auto operator<=>(const Address&) const = default;
};

std::string to_string(const Address& address);

}  // namespace dkv
