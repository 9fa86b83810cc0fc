#include "topology/last_moves.hpp"

#include <algorithm>
#include <utility>

#include "topology/members.hpp"

namespace dkv {

const LastMove& last_move_of(const Topology& topology, ShardId shard) {
  static const LastMove kNoMove{};
  const auto found = std::ranges::find(topology.last_moves, shard, &LastMove::shard);
  return found == topology.last_moves.end() ? kNoMove : *found;
}

Position held_by(const LastMove& move, NodeId node) {
  if (contains(move.holders, node)) return move.at;
  const auto found = std::ranges::find(move.earlier_holders, node, &LastMove::EarlierHolder::node);
  return found == move.earlier_holders.end() ? Position{} : found->at;
}

void record_move(Topology& topology, ShardId shard, Position at, std::string epochs) {
  const LastMove before = last_move_of(topology, shard);
  std::vector<LastMove>& moves = topology.last_moves;
  std::erase_if(moves, [&](const LastMove& move) { return move.shard == shard; });
  if (moves.size() == kMaxLastMoves) {
    const auto is_live = [&](const LastMove& move) { return topology.find_shard(move.shard) != nullptr; };
    moves.erase(std::ranges::min_element(moves, {}, is_live));  // the oldest of a removed shard
  }
  moves.push_back({shard, at, Epoch{topology.version}, std::move(epochs)});
  if (const ShardInfo* info = topology.find_shard(shard)) {
    moves.back().holders = info->in_sync;
    moves.back().holders.push_back(info->primary);
    for (const NodeId node : info->replicas) {
      const Position held = held_by(before, node);
      if (held != Position{} && !contains(info->in_sync, node))
        moves.back().earlier_holders.push_back({node, held});
    }
  }
  const auto has_epochs = [](const LastMove& move) { return !move.epochs.empty(); };
  if (std::cmp_greater(std::ranges::count_if(moves, has_epochs), kMaxLastMovesWithEpochs))
    std::ranges::find_if(moves, has_epochs)->epochs.clear();
}

bool has_same_moves(const Topology& topology, ShardId shard, Position head, const EpochList& epochs) {
  const LastMove& last = last_move_of(topology, shard);
  // The event alone proves nothing for later epochs: the histories may have parted just after it.
  return head.epoch == last.at.epoch ? head >= last.at : epochs.last_move() == last.gained;
}

bool were_writes_moved(const Topology& topology, ShardId shard, Position head, Position committed,
                       const EpochList& epochs) {
  if (has_same_moves(topology, shard, head, epochs)) return true;
  const LastMove& last = last_move_of(topology, shard);
  const EpochList source = EpochList::decode(last.epochs);
  if (source.empty()) return head.epoch == last.at.epoch;
  return source.lacks(committed, epochs.name_of(committed.epoch)) == Truth::no;
}

}  // namespace dkv
