#include "gateway/node/copy_placement.hpp"

#include <algorithm>
#include <cstdint>
#include <tuple>
#include <utility>
#include <vector>

namespace dkv {

/// This node's primaries come first. After a planned stop it has none, but the shards that it has lent, and
/// gets back, have the latest epochs.
CopyPlacement::CopyPlacement(std::size_t threads, const Topology& topology, NodeId node) : threads_(threads) {
  std::vector<const ShardInfo*> shards;
  for (const ShardInfo& shard : topology.shards) {
    if (is_member(shard, node)) shards.push_back(&shard);
  }
  const auto rank = [node](const ShardInfo* one) {
    return std::tuple(one->primary != node, UINT64_MAX - one->epoch.value, one->primary);
  };
  std::ranges::stable_sort(shards, {}, rank);
  for (const ShardInfo* shard : shards) place(*shard);
}

std::size_t CopyPlacement::place(const ShardInfo& shard) {
  if (const auto placed = copies_.find(shard.id); placed != copies_.end()) return placed->second.thread;
  std::vector<std::pair<std::size_t, std::size_t>> loads(threads_);  // copies with this primary, and all
  for (const auto& [id, copy] : copies_) {
    if (copy.primary == shard.primary) ++loads[copy.thread].first;
    ++loads[copy.thread].second;
  }
  const auto least = std::min_element(loads.begin() + 1, loads.end());
  const bool is_main = least == loads.end() || loads.front() < *least;
  const std::size_t thread = is_main ? 0 : static_cast<std::size_t>(least - loads.begin());
  copies_.emplace(shard.id, Copy{shard.primary, thread});
  return thread;
}

}  // namespace dkv
