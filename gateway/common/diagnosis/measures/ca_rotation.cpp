#include "gateway/common/diagnosis/measures/ca_rotation.hpp"

#include <algorithm>
#include <tuple>

#include "topology/access/pem.hpp"
#include "topology/access/tls.hpp"

namespace dkv {

namespace {

struct CertifiedNode {
  std::string name;
  const SecurityStatus* security = nullptr;
  std::size_t ca = 0;  // the last trusted CA that has issued its certificate, from 1; 0: none
};

std::vector<CertifiedNode> certified_nodes(const ClusterView& view) {
  std::vector<CertifiedNode> nodes;
  for (const Answer& answer : view.answers) {
    if (!answer.status || !answer.status->security) continue;
    if (!pem::certificates(answer.status->security->certificate_pem).empty())
      nodes.push_back({answer.node->name, &*answer.status->security});
  }
  return nodes;
}

/// Sets each node's `ca`. Returns whether one CA has issued all certificates.
bool find_issuing_cas(const std::vector<pem::Certificate>& cas, std::vector<CertifiedNode>& nodes) {
  for (std::size_t number = cas.size(); number > 0; --number) {
    const std::string ca = pem::text_of(cas[number - 1].get());
    std::size_t issued = 0;
    for (CertifiedNode& node : nodes) {
      if (!tls::is_issued_by(node.security->certificate_pem, ca)) continue;
      node.ca = std::max(node.ca, number);
      ++issued;
    }
    if (issued == nodes.size()) return true;
  }
  return false;
}

/// `ca add` appends the new CA. A caller that lacks one of the two may be before or after the rotation, so
/// then the newest certificate decides, unless its own node reports a problem.
std::size_t newest_ca_in_use(const std::vector<CertifiedNode>& nodes, const std::string& ca_pem,
                             std::int64_t now) {
  const bool trusts_all = std::ranges::count(nodes, std::size_t{0}, &CertifiedNode::ca) == 0;
  const auto recency = [&](const CertifiedNode& node) {
    return std::tuple(node.ca != 0 || node.security->problems.empty(),
                      trusts_all ? 0 : tls::validity_of(node.security->certificate_pem, ca_pem, now).begins,
                      node.ca);
  };
  return std::ranges::max_element(nodes, {}, recency)->ca;
}

}  // namespace

CaRotation find_ca_rotation(const ClusterView& view, const std::string& ca_pem, std::int64_t now) {
  std::vector<CertifiedNode> nodes = certified_nodes(view);
  const auto cas = pem::certificates(ca_pem);
  if (nodes.empty() || cas.empty()) return {};
  const bool share_a_ca = find_issuing_cas(cas, nodes);
  if (share_a_ca && !pem::is_generated_ca(cas.back().get())) return {};
  const std::size_t new_ca = share_a_ca ? cas.size() : newest_ca_in_use(nodes, ca_pem, now);
  CaRotation rotation;
  for (const CertifiedNode& node : nodes)
    (node.ca == new_ca ? rotation.switched : rotation.unswitched).push_back(node.name);
  return rotation.unswitched.empty() ? CaRotation{} : rotation;
}

}  // namespace dkv
