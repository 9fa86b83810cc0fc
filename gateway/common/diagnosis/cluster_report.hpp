// The result of a node's query of its cluster.
#pragma once

#include <string>
#include <vector>

namespace dkv {

struct NodeContact {
  std::string name;
  bool answers = false;
  bool is_isolated = false;
};

struct ClusterReport {
  std::string json;                  ///< the body of GET /v1/cluster
  std::vector<NodeContact> nodes{};  ///< for the node's own decisions
};

}  // namespace dkv
