// Combines the nodes' verdicts about each other, which may disagree, and names the sick ones. Does no I/O.
#pragma once

#include <map>
#include <string>

#include "gateway/common/diagnosis/cluster_view.hpp"
#include "gateway/common/diagnosis/finding.hpp"

namespace dkv {

/// What is wrong with one node, each with what to check.
using Ailments = std::map<Ailment, Finding>;

/// `symptom` follows the node's name: "has a slow disk". Adds what to check.
Finding ailment_finding(const std::string& node, Ailment ailment, const std::string& symptom);

/// Has only the nodes that answer and are sick. A bad link counts against the end that has more of them.
std::map<NodeId, Ailments> find_sick_nodes(const ClusterView& view);

}  // namespace dkv
