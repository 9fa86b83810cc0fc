// Whether the cluster has the rules for sick machines, and how to get them.
#pragma once

#include "gateway/diagnosis/diagnosis.hpp"

namespace dkv {

/// Call it last: it advises the command only in a cluster without problems.
void add_resilience_findings(const ClusterView& view, Diagnosis& diagnosis);

}  // namespace dkv
