// Tells a cluster from other clusters, including those that were started from the same topology file.
//
// Such clusters have the same id. They differ in their keepers' folders, each of which has a random number.
// Limit: a later topology cannot be told from a foreign one if every keeper was replaced in between.
#pragma once

#include <cstdint>
#include <vector>

#include "topology/topology.hpp"

namespace dkv {

/// A register that restarts from what the nodes remember skips this many versions. Nobody may remember the
/// last ones, and an epoch must never be used twice.
inline constexpr std::uint64_t kRestartStep = 1'000'000;

/// The part of a topology that identifies its cluster.
struct Lineage {
  std::uint64_t id = 0;
  std::uint64_t version = 0;
  std::vector<Keeper> keepers{};  // only those whose folder is known
  std::uint64_t site = 0;         // see identity.hpp
};

Lineage lineage_of(const Topology& topology);

/// Whether the register may have restarted after it lost its keepers. For advice only: before format 8 it is
/// judged by the version, which an import raises too.
bool has_register_restarted(const Topology& topology);

/// Proves that both are the same cluster. membership_of() also accepts one that only may be.
bool share_a_keeper(const Lineage& one, const Lineage& other);

/// Ordered by how far a node can be trusted.
enum class Membership : std::uint8_t {
  foreign,      ///< it belongs to another cluster, or to another site of this one
  unconfirmed,  ///< it is starting or far behind, in this cluster or in another
  confirmed,    ///< it belongs to this cluster, as far as that can be told
};

/// Whether a node that reports `other` belongs to the cluster of `known`.
Membership membership_of(const Lineage& other, const Lineage& known);

/// Whether `other` would be confirmed, if it did not have another site.
bool is_other_site(Lineage other, const Lineage& known);

}  // namespace dkv
