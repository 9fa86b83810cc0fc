// The one problem of a dead or sick node: its cause, what follows for its copies and its seat, and how that
// heals. Does no I/O.
#pragma once

#include <string>

#include "gateway/common/diagnosis/diagnosis.hpp"

namespace dkv {

/// Adds that problem for each such node, and a notice for each other node that healing is busy with.
void add_node_findings(const ClusterView& view, Diagnosis& diagnosis);

/// Puts a cause at the start of the node's problem, in place of an earlier one for the same ailment.
void add_ailment(Diagnosis& diagnosis, const std::string& node, Ailment ailment, Finding finding);

}  // namespace dkv
