// Nodes of unsupported or different releases, and a setting that turns a protection off.
#pragma once

#include "gateway/common/diagnosis/diagnosis.hpp"

namespace dkv {

/// Requires is_unsupported_release(answer.status).
Finding outdated_node_problem(const Answer& answer);

/// Call it last: it advises `distrikv min-in-sync default` only in a cluster without problems.
void add_release_findings(const ClusterView& view, Diagnosis& diagnosis);

}  // namespace dkv
