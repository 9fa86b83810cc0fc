// A migration makes records redundant: the source deletes them, and a removed shard's copies go altogether.
// That is safe only for a copy whose own history has the migration. After a rollback of folders, it may have
// been made from another history. So the topology records the log position of each shard's last one (N7, N8).
#pragma once

#include <cstddef>
#include <string>

#include "messages/reserved/epoch_list.hpp"
#include "topology/check.hpp"
#include "topology/topology.hpp"

namespace dkv {

/// One for every shard, and as many for removed ones.
inline constexpr std::size_t kMaxLastMoves = 2 * kMaxShards;
/// Only the newest keep their list of epochs, so that the topology stays small.
inline constexpr std::size_t kMaxLastMovesWithEpochs = 16;

/// All zero if there is none.
const LastMove& last_move_of(const Topology& topology, ShardId shard);

/// The position of the last migration for which `node` was in sync. Zero if there is none.
Position held_by(const LastMove& move, NodeId node);

/// Records that `shard` has just gained or lost slots. `at` is a committed event of
/// its log. Does nothing before format 9.
void record_move(Topology& topology, ShardId shard, Position at, std::string epochs = {});

/// Whether a copy's history has the shard's last migration, and no later one that the topology lacks. `head`
/// is the copy's last event, and `epochs` its list.
bool has_same_moves(const Topology& topology, ShardId shard, Position head, const EpochList& epochs);

/// For a copy of a removed shard: whether all its writes are proven to have reached other shards.
/// `committed` is the last event that it knows to be committed.
bool were_writes_moved(const Topology& topology, ShardId shard, Position head, Position committed,
                       const EpochList& epochs);

}  // namespace dkv
