// Nodes that are too old for the cluster's features, and features that all nodes would support.
#pragma once

#include "gateway/diagnosis/diagnosis.hpp"

namespace dkv {

/// Call it last: it advises `distrikv enable` only in a cluster without problems.
void add_release_findings(const ClusterView& view, Diagnosis& diagnosis);

}  // namespace dkv
