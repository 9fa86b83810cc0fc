#include "topology/last_moves.hpp"

#include <algorithm>

namespace dkv {

namespace {
LastMove last_move_of(const Topology& topology, ShardId shard) {
  const auto found = std::ranges::find(topology.last_moves, shard, &LastMove::shard);
  return found == topology.last_moves.end() ? LastMove{} : *found;
}
}  // namespace

void record_move(Topology& topology, ShardId shard, Position at) {
  const ShardInfo* info = topology.find_shard(shard);
  if (!topology.format_9 || info == nullptr) return;
  std::vector<LastMove>& moves = topology.last_moves;
  std::erase_if(moves, [&](const LastMove& move) { return move.shard == shard; });
  if (moves.size() == kMaxLastMoves) {
    const auto is_live = [&](const LastMove& move) { return topology.find_shard(move.shard) != nullptr; };
    moves.erase(std::ranges::min_element(moves, {}, is_live));  // the oldest of a removed shard
  }
  moves.push_back({shard, at, info->gained});
}

bool has_same_moves(const Topology& topology, ShardId shard, Position head, const EpochList& epochs) {
  const LastMove last = last_move_of(topology, shard);
  if (head < last.at || epochs.has_gain_after(last.gained)) return false;
  // Every epoch since a recorded migration has logged a list.
  if (epochs.empty()) return last == LastMove{} || head.epoch == last.at.epoch;
  return !epochs.excludes(last.at, 0);
}

bool were_writes_moved(const Topology& topology, ShardId shard, Position head, const EpochList& epochs) {
  return head.epoch == last_move_of(topology, shard).at.epoch ||
         has_same_moves(topology, shard, head, epochs);
}

}  // namespace dkv
