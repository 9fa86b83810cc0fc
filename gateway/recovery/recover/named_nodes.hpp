// Checks the nodes that an operator has named as lost against those that answer. Does no I/O.
#pragma once

#include <string>
#include <vector>

#include "gateway/common/diagnosis/cluster_view.hpp"

namespace dkv {

struct NamedNodes {
  std::vector<NodeId> lost{};
  std::vector<NodeId> replaced{};  // they answer again, and stay in the cluster
  std::size_t removed = 0;         // by an earlier run, as far as the topology tells
};

/// `agreed` are the replaced nodes of the plan that is being carried out, or null before that.
/// Errors: bad_request if a name is unknown, or a node answers and nothing shows that it was replaced.
/// unavailable for what may pass: another node is silent, the survivors still hear a lost one, or a replaced
/// one has not rejoined.
Result<NamedNodes> check_named_nodes(const ClusterView& view, const std::vector<std::string>& names,
                                     const std::vector<NodeId>* agreed);

}  // namespace dkv
