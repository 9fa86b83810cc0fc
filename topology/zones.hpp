// Zones: groups of nodes that may fail together. Whatever chooses nodes uses these functions to keep a
// shard's copies, and the keepers, apart. A node without a zone shares one with nobody.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <vector>

#include "messages/result.hpp"
#include "topology/topology.hpp"

namespace dkv {

/// Errors: bad_request, with the rule for names.
Result<void> check_zone_name(std::string_view zone);

bool has_zones(const Topology& topology);

/// The nodes with a copy of the shard, the primary first.
std::vector<NodeId> members_of(const ShardInfo& shard);
/// The same, without stand-ins and the nodes that are being removed.
std::vector<NodeId> staying_copies(const Topology& topology, const ShardInfo& shard);
/// The keepers that are not being removed.
std::vector<NodeId> staying_keepers(const Topology& topology);

/// Copies per node. A missing node has none.
using CopyCounts = std::map<NodeId, std::size_t>;
CopyCounts copies_by_node(const Topology& topology);

/// How many of `nodes` are in the zone of `node`. 0 if it has no zone.
std::size_t count_in_zone_of(const Topology& topology, NodeId node, const std::vector<NodeId>& nodes);

/// The candidate to add to `group`: one whose zone has the fewest of the group, preferably with a zone, then
/// with the least `load`, then the first. Skips members of the group. Nothing if no candidate is left.
/// The `unfit` ones come last.
std::optional<NodeId> pick_apart(const Topology& topology, const std::vector<NodeId>& group,
                                 const std::vector<NodeId>& candidates, const CopyCounts& load = {},
                                 const std::set<NodeId>& unfit = {});

/// The keepers of a new cluster that names none: 5, 3 or 1 of its nodes, in the order of their ids.
std::vector<NodeId> default_keepers(const Topology& topology);

}  // namespace dkv
