// Asks the planners in topology/plan which node an advised command should name, so that the advice follows
// the same rules as healing. Does no I/O.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "gateway/common/diagnosis/cluster_view.hpp"
#include "topology/plan/choose_place.hpp"

namespace dkv {

/// What the planners need to know of the nodes that answer. Sizes need a view with StatusDetail::usage.
NodeSurvey survey_of(const ClusterView& view);

/// A further copy of the shard, apart from its present ones, as `rebalance --copies` would place it.
NewCopy further_copy(const Capacity& capacity, const ShardInfo& shard);

/// "No suitable node can take a copy: d has too little free space."
std::string explain_no_place(const Capacity& capacity, const NewCopy& copy);

}  // namespace dkv
