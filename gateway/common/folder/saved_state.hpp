// What a data folder knows about its cluster. Reading needs no lock and changes nothing.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "gateway/common/folder/protected_file.hpp"
#include "messages/result.hpp"
#include "topology/identity.hpp"

namespace dkv {

extern const FileFormat kTopologyFormat;

struct SavedState {
  /// The newest topology known to be chosen. Null until a command has changed the cluster.
  TopologyPtr chosen{};
  /// From the keeper's files, which are written before the node votes. It can be newer than `chosen`, but a
  /// majority may never have accepted it. Null if the node has never taken part in a cluster.
  TopologyPtr accepted{};
  std::optional<NodeId> node{};
  std::uint64_t keeper_incarnation = 0;
  Founders founders{};
  std::uint64_t site = 0;

  /// The newer of `chosen` and `accepted`, or null.
  const TopologyPtr& newest() const;
  /// Blank for a folder that has never been part of a cluster. `cluster` is used if no topology is saved.
  ClusterIdentity identity(std::uint64_t cluster) const;
  /// Whether the folder belongs to another cluster or site than the sender of `reported`.
  bool rejects(const ReportedTopology& reported) const;
};

/// Empty for a missing folder. Errors: corrupt, io_error.
Result<SavedState> read_saved_state(const std::string& data);

/// Requires the folder's lock.
Result<void> save_topology(const std::string& data, const Topology& topology);

/// Until a command changes the cluster, the register keeps its first addresses. So the folder must remember
/// those that its node starts with: for a start without a topology file, and to tell whether a later
/// --new-hosts moves it. Requires the folder's lock.
Result<void> save_addresses(const std::string& data, const Topology& first);

/// True if the folder provably belongs to a second cluster that was bootstrapped from the same topology file
/// as the reported one, on a node of that one. False for a folder that is only out of date.
bool has_split_from(const SavedState& saved, const ReportedTopology& reported);

}  // namespace dkv
