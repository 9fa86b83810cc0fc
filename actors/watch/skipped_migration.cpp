#include "actors/watch/skipped_migration.hpp"

#include <algorithm>
#include <map>

#include "actors/watch/token_positions.hpp"
#include "topology/last_moves.hpp"

namespace dkv {

bool may_have_skipped_migration(const ShardPositions& at, const std::set<ShardId>& omitted,
                                const Topology& topology) {
  const std::map<ShardId, Position> positions(at.begin(), at.end());
  const auto is_before = [&](ShardId shard, Position event) {
    if (topology.find_shard(shard) == nullptr) return false;
    const Position position = positions.at(shard);
    return !is_pending_gap(position) && position < event;
  };
  Epoch passed;        // the newest migration that the token has passed in its destination
  Epoch maybe_passed;  // it has passed no later one
  std::set<Epoch> with_known_source;
  for (const ShardInfo& shard : topology.shards) {
    with_known_source.insert(shard.gained);
    const Position position = positions.at(shard.id);
    if (is_boundary(position)) continue;
    maybe_passed = std::max(maybe_passed, std::min(shard.gained, position.epoch));
    if (position.epoch < shard.gained) continue;
    if (is_before(shard.gained_from, shard.gained_upto)) return true;
    passed = std::max(passed, shard.gained);
  }
  return std::ranges::any_of(topology.shards, [&](const ShardInfo& source) {
    if (omitted.contains(source.id) && source.since < maybe_passed.value) return true;
    const LastMove& move = last_move_of(topology, source.id);
    return move.gained < passed && !with_known_source.contains(move.gained) && is_before(source.id, move.at);
  });
}

}  // namespace dkv
