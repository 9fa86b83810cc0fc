// Chooses who runs the barrier of the next cut. A node is closer to the primaries than the command, but a
// broken link may keep it from one that the command still reaches.
#pragma once

#include <cstddef>
#include <iterator>
#include <map>
#include <optional>

#include "topology/topology.hpp"

namespace dkv::backup {

class CutRunner {
 public:
  /// A shard whose primary's node is to run the cut. None: the command runs it.
  std::optional<ShardId> choose(const Topology& topology) const {
    if (own_cuts_left_ > 0) return std::nullopt;
    std::map<NodeId, ShardId> nodes;
    for (const ShardInfo& shard : topology.shards) nodes.try_emplace(shard.primary, shard.id);
    return std::next(nodes.begin(), static_cast<std::ptrdiff_t>(node_ % nodes.size()))->second;
  }

  void on_success() {
    failures_ = 0;
    if (own_cuts_left_ > 0) --own_cuts_left_;
  }
  void on_failure() {
    if (own_cuts_left_ > 0) return prefer_nodes();
    ++node_;
    if (++failures_ == kMaxFailures) own_cuts_left_ = kOwnCuts;
  }
  /// Forgets the failures, as when a new topology explains them.
  void prefer_nodes() { failures_ = own_cuts_left_ = 0; }

 private:
  static constexpr int kMaxFailures = 3;  // of nodes in a row, before the command tries
  static constexpr int kOwnCuts = 60;     // before it tries the nodes again

  std::size_t node_ = 0;
  int failures_ = 0;
  int own_cuts_left_ = 0;
};

}  // namespace dkv::backup
