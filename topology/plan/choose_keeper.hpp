// Chooses the node for a keeper's seat, for commands and for the advice of `status`.
#pragma once

#include <optional>
#include <vector>

#include "topology/plan/capacity.hpp"

namespace dkv {

/// The nodes that answer, and are neither keepers, drained nor being removed.
std::vector<NodeId> seat_takers(const Topology& topology, const NodeSurvey& nodes);

/// The best of the seat_takers() to join `group`: in another zone, and neither sick nor full if possible.
std::optional<NodeId> choose_keeper(const Topology& topology, const NodeSurvey& nodes,
                                    const std::vector<NodeId>& group);

}  // namespace dkv
