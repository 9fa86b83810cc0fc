#include "gateway/server/node/copy_placement.hpp"

#include <algorithm>
#include <tuple>
#include <utility>
#include <vector>

namespace dkv {

/// A node that has stopped has handed its shards over, and gets them back. They have the newest epochs, but
/// their number is unknown. So after the node's own shards, all others go round the threads, newest first.
CopyPlacement::CopyPlacement(std::size_t threads, const Topology& topology, NodeId node) : threads_(threads) {
  std::vector<const ShardInfo*> shards;
  for (const ShardInfo& shard : topology.shards) {
    if (is_member(shard, node)) shards.push_back(&shard);
  }
  std::ranges::stable_sort(shards, {}, [node](const ShardInfo* one) {
    return std::tuple(one->primary != node, ~one->epoch.value, one->primary);
  });
  for (const ShardInfo* shard : shards) add(*shard, true);
}

void CopyPlacement::learn(const Topology& topology) {
  for (auto& [id, copy] : copies_) {
    if (const ShardInfo* shard = topology.find_shard(id)) copy.primary = shard->primary;
  }
}

std::size_t CopyPlacement::place(const ShardInfo& shard) {
  if (!copies_.contains(shard.id)) add(shard, false);
  return copies_.at(shard.id).thread;
}

/// Chooses the thread with the fewest copies of the same primary, and then of all. `goes_round` reverses
/// that.
void CopyPlacement::add(const ShardInfo& shard, bool goes_round) {
  std::vector<std::pair<std::size_t, std::size_t>> loads(threads_);
  for (const auto& [id, copy] : copies_) {
    auto& [first, second] = loads[copy.thread];
    if (copy.primary == shard.primary) ++(goes_round ? second : first);
    ++(goes_round ? first : second);
  }
  const auto least = std::min_element(loads.begin() + 1, loads.end());
  const bool is_main = least == loads.end() || loads.front() < *least;
  copies_.emplace(shard.id,
                  Copy{shard.primary, is_main ? 0 : static_cast<std::size_t>(least - loads.begin())});
}

}  // namespace dkv
