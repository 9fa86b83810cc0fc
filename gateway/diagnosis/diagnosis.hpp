// Finds out what is wrong with a cluster and what to do about it. Does no I/O, and does not depend on the
// command line.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "gateway/diagnosis/cluster_view.hpp"
#include "gateway/diagnosis/sick_findings.hpp"

namespace dkv {

/// The parts of a node's one problem (node_findings.hpp).
struct NodeProblem {
  std::size_t index = 0;  // in Diagnosis::problems, so only append to those
  Ailments ailments{};
  std::string findings{};
};

/// Each text is one line for an operator. Commands in it can be run as written.
struct Diagnosis {
  std::vector<std::string> problems;           // empty if the cluster is healthy
  std::vector<std::string> notices;            // changes in progress and risky settings
  bool is_writable = false;                    // every shard that owns slots accepts writes
  std::vector<std::string> warnings{};         // about zones and scrubs; the cluster is healthy nevertheless
  std::map<std::string, NodeProblem> nodes{};  // by name
};

/// `now_ms` is a Unix time.
Diagnosis diagnose(const ClusterView& view, std::uint64_t now_ms);

}  // namespace dkv
