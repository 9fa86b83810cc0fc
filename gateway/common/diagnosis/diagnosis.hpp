// Finds out what is wrong with a cluster and what to do about it. Does no I/O, and does not depend on the
// command line.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "gateway/common/diagnosis/cluster_view.hpp"
#include "gateway/common/diagnosis/finding.hpp"
#include "gateway/common/diagnosis/findings/sick_findings.hpp"

namespace dkv {

/// The parts of a node's one problem (node_findings.hpp).
struct NodeProblem {
  std::optional<std::size_t> index{};  // in Diagnosis::findings, so only append to those
  Ailments ailments{};
  Findings symptoms{};
  std::vector<std::string> impact{};  // on its shards
  std::vector<std::string> healing{};
};

struct Diagnosis {
  Findings findings{};
  bool is_writable = false;                    // every shard that owns slots accepts writes
  std::map<std::string, NodeProblem> nodes{};  // by name

  void add(Finding finding) { findings.push_back(std::move(finding)); }
  void add_all(const Findings& more) { findings.insert(findings.end(), more.begin(), more.end()); }
  bool has_problems() const { return std::ranges::any_of(findings, &Finding::is_problem); }
  /// The one_line() of each finding with this severity. Those of Severity::problem include the critical ones.
  std::vector<std::string> lines(Severity severity) const;
};

/// Whether every shard that owns slots accepts writes.
bool accepts_all_writes(const ClusterView& view);

/// `now_ms` is a Unix time.
Diagnosis diagnose(const ClusterView& view, std::uint64_t now_ms);

}  // namespace dkv
