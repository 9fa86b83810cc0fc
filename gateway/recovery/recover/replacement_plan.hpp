// Decides where the seats and copies of lost nodes go, by rehearsing the commands with the nodes' own
// planners. Does no I/O.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "gateway/recovery/recover/primary_choice.hpp"

namespace dkv {

/// `shard add-copy` on `to`, then `shard remove-copy` on `from`.
struct CopySwap {
  ShardId shard;
  NodeId from;
  std::optional<NodeId> to{};  // nothing if the copy needs no replacement
  bool operator==(const CopySwap&) const = default;
};

/// Enough to survive the next loss.
inline constexpr std::size_t kSafeKeeperCount = 3;

struct ReplacementPlan {
  std::vector<NodeId> keepers{};  // includes a lost or leaving one whose seat nobody can take
  std::size_t wanted_keepers = 0;
  /// Only if some lost node cannot be removed yet. Otherwise the removals move all copies.
  std::vector<CopySwap> swaps{};
  std::vector<NodeId> removals{};                   // of lost nodes, and of those whose removal was under way
  std::map<ShardId, std::vector<NodeId>> copies{};  // afterwards, with the lost ones that stay
  std::map<ShardId, std::size_t> dropped{};         // copies that get no replacement, by --fewer-copies
  std::map<ShardId, NodeId> empty_places{};         // where a shard without a copy could restart
  std::size_t missing_nodes = 0;                    // to replace the rest
  std::string shortage{};                           // what they are needed for
};

struct ReplacementRequest {
  std::vector<NodeId> lost;
  std::size_t former_nodes = 0;  // the cluster's size before any node was removed
  bool rebuilds_keepers = false;
  bool allows_fewer_copies = false;
  std::vector<NodeId> promised_keepers{};  // by an earlier plan. A rebuild chooses others
};

/// `primaries` has one choice for each shard. A blocked shard keeps its lost copies. No copy is dropped
/// while nodes are missing, because the nodes that the operator must add can take it.
ReplacementPlan plan_replacements(const ClusterView& view, const std::vector<PrimaryChoice>& primaries,
                                  const ReplacementRequest& request);

}  // namespace dkv
