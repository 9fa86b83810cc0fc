// What a data folder knows about its cluster. Reading needs no lock and changes nothing.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "gateway/node/protected_file.hpp"
#include "messages/result.hpp"
#include "topology/topology.hpp"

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
};

/// Empty for a missing folder. Errors: corrupt, io_error.
Result<SavedState> read_saved_state(const std::string& data);

/// Requires the folder's lock.
Result<void> save_topology(const std::string& data, const Topology& topology);

/// True if the folder provably belongs to a second cluster that was bootstrapped from the same topology file
/// as `cluster`, on a node of `cluster`. False for a folder that is only out of date.
bool has_split_from(const SavedState& saved, const Topology& cluster);

/// True if `other` is the topology of another cluster than `known`.
bool is_foreign(const Topology& other, const Topology& known);

}  // namespace dkv
