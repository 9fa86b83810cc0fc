// Pairs the nodes of a cluster with their answers to a request.
#pragma once

#include <string>
#include <vector>

#include "gateway/common/diagnosis/cluster_view.hpp"

namespace dkv {

/// One `Entry{node, report}` for each node of `view`. `replies` come from Observer::answering_endpoints(), in
/// that order.
template <class Entry, class Decode>
std::vector<Entry> reports_by_node(const ClusterView& view, const std::vector<Result<std::string>>& replies,
                                   Decode decode) {
  const auto report_in = [&](const Result<std::string>& reply) -> decltype(Entry::report) {
    if (reply) return decode(*reply);
    return reply.error();
  };
  auto next = replies.begin();
  std::vector<Entry> nodes;
  nodes.reserve(view.answers.size());
  for (const Answer& answer : view.answers)
    nodes.push_back({answer.node->name, answer.status ? report_in(*next++) : answer.status.error()});
  return nodes;
}

}  // namespace dkv
