#include "gateway/common/diagnosis/findings/sick_findings.hpp"

#include <algorithm>
#include <set>

namespace dkv {

namespace {

struct Evidence {
  std::set<NodeId> witnesses;  // of a bad link: its other ends
  std::uint64_t percent = 0;
};
using EvidenceByNode = std::map<NodeId, std::map<Ailment, Evidence>>;

/// Records a bad link at both of its ends. A verdict about a node that has died since means nothing.
EvidenceByNode gather_evidence(const ClusterView& view) {
  EvidenceByNode all;
  for (const Answer& answer : view.answers) {
    if (!answer.status || !answer.status->health) continue;
    for (const NodeVerdict& verdict : answer.status->health->verdicts) {
      if (!view.answers_at(verdict.node)) continue;
      Evidence& evidence = all[verdict.node][verdict.ailment];
      evidence.witnesses.insert(answer.node->id);
      evidence.percent = std::max(evidence.percent, verdict.percent);
      if (verdict.ailment == Ailment::bad_link)
        all[answer.node->id][verdict.ailment].witnesses.insert(verdict.node);
    }
  }
  return all;
}

/// Whether the witness's own network explains what it holds against `node`.
bool is_witness_at_fault(const EvidenceByNode& all, NodeId witness, NodeId node, Ailment ailment) {
  const auto bad_links = [&](NodeId end) -> std::size_t {
    const auto found = all.find(end);
    if (found == all.end() || !found->second.contains(Ailment::bad_link)) return 0;
    return found->second.at(Ailment::bad_link).witnesses.size();
  };
  if (ailment == Ailment::bad_link)
    return std::pair(bad_links(witness), witness) > std::pair(bad_links(node), node);
  return ailment == Ailment::slow && bad_links(witness) > bad_links(node);
}

std::string describe_ailment(const ClusterView& view, NodeId node, Ailment ailment,
                             const Evidence& evidence) {
  std::vector<std::string> others;
  for (const NodeId witness : evidence.witnesses) {
    if (witness != node) others.push_back(view.name_of(witness));
  }
  const std::string share =
      "it has lagged behind the others for " + std::to_string(evidence.percent) + "% of the recent time";
  switch (ailment) {
    case Ailment::slow_disk:
      return "has a slow disk: " + share;
    case Ailment::hung_disk:
      return "has a disk that does not answer";
    case Ailment::bad_link:
      return "has a bad link to " + (others.empty() ? "most nodes" : list(others)) +
             ", which is slow or loses packets";
    case Ailment::closed_rpc:
      return "is running, but " + list(others) + " cannot connect to its rpc port";
    case Ailment::slow:
      break;
  }
  return "is slow: " + share;
}

}  // namespace

Finding ailment_finding(const std::string& node, Ailment ailment, const std::string& symptom) {
  const auto with = [&](FindingCode code, const char* check) {
    return Finding{.code = code, .what = "node " + node + " " + symptom + ".", .actions = {{check}}};
  };
  switch (ailment) {
    case Ailment::slow_disk:
      return with(FindingCode::disk_slow, "Check the disk, and what else uses it.");
    case Ailment::hung_disk:
      return with(FindingCode::disk_hung, "Check the disk and the kernel's log.");
    case Ailment::bad_link:
      return with(FindingCode::bad_link, "Check the network and its MTU.");
    case Ailment::closed_rpc: {
      Finding finding = with(FindingCode::rpc_port_closed, "Check the firewall.");
      finding.impact = {"Requests that are forwarded to it fail."};
      return finding;
    }
    case Ailment::slow:
      break;
  }
  return with(FindingCode::node_slow, "Check its network, its load and its disk.");
}

std::map<NodeId, Ailments> find_sick_nodes(const ClusterView& view) {
  const EvidenceByNode all = gather_evidence(view);
  std::map<NodeId, Ailments> sick;
  for (const auto& [node, ailments] : all) {
    for (const auto& [ailment, evidence] : ailments) {
      Evidence valid{{}, evidence.percent};
      for (const NodeId witness : evidence.witnesses) {
        if (!is_witness_at_fault(all, witness, node, ailment)) valid.witnesses.insert(witness);
      }
      if (valid.witnesses.empty()) continue;
      sick[node].emplace(ailment, ailment_finding(view.name_of(node), ailment,
                                                  describe_ailment(view, node, ailment, valid)));
    }
  }
  return sick;
}

}  // namespace dkv
