// One finding for all that follows from nodes that are down, or from keepers without a majority. Its length
// does not grow with the number of shards. Does no I/O.
#pragma once

#include "gateway/common/diagnosis/cluster_view.hpp"
#include "gateway/common/diagnosis/finding.hpp"

namespace dkv {

/// `parts` are the findings with Cause::outage(). Its actions are only those without a risk.
Finding summarize_outage(const ClusterView& view, const Findings& parts);

}  // namespace dkv
