#include "gateway/common/diagnosis/findings/security_findings.hpp"

#include <algorithm>
#include <array>
#include <ctime>
#include <map>
#include <optional>
#include <set>

#include "gateway/common/diagnosis/measures/ca_rotation.hpp"
#include "messages/text/list_text.hpp"
#include "topology/access/keys.hpp"
#include "topology/access/pem.hpp"
#include "topology/access/tls.hpp"
#include "topology/access/token_expiry.hpp"
#include "topology/endpoint.hpp"

namespace dkv {

namespace {

std::string date_of(std::int64_t unix_time) {
  const std::time_t time = unix_time;
  std::tm parts{};
  std::array<char, 32> text{};
  if (::gmtime_r(&time, &parts) != nullptr) std::strftime(text.data(), text.size(), "%Y-%m-%d", &parts);
  return text.data();
}

/// Nodes that share one certificate have no folder of their own under DIR/nodes.
std::vector<Remedy> renewal_advice(const std::string& node, const std::string& certificate_pem) {
  const std::string issued_to = pem::issued_name(certificate_pem);
  if (issued_to.empty()) {
    return {{"Get a new certificate from your CA, and replace cert.pem and key.pem on every node that uses "
             "them."},
            {"If the date stays, its CA expires: replace ca.pem too."}};
  }
  const std::string& folder = issued_to == pem::kSharedName ? issued_to : node;
  return {
      {"Renew it with:", AdvisedCommand::local({"distrikv", "credentials", "issue", "DIR", "--node", folder}),
       "then copy cert.pem and key.pem from DIR/nodes/" + folder +
           (folder == node ? " to the node" : " to every node that uses them")},
      {.text = "If the date stays, its CA expires. See:", .command = "distrikv credentials rotate --help"}};
}

Finding expiry_problem(const std::string& node, const SecurityStatus& status, std::int64_t now) {
  const bool has_expired = status.certificate_expires <= now;
  return {.code = FindingCode::certificate_expiring,
          .subject = {node},
          .what = "the certificate of " + node + (has_expired ? " expired on " : " expires on ") +
                  date_of(status.certificate_expires) + ".",
          .impact = {has_expired ? "HTTPS to it fails, for HTTP clients, the dashboard and Prometheus."
                                 : "HTTPS to it will fail from then on.",
                     "Replication, the CLI and the Python and C++ clients do not need it."},
          .actions = renewal_advice(node, status.certificate_pem),
          .cause = status.certificate_pem.empty()
                       ? std::nullopt
                       : std::optional(Cause{.node = {}, .shared = status.certificate_pem})};
}

/// Why a caller that trusts `ca_pem` rejects the node's certificate, apart from its own dates. Empty if not.
std::string issuer_problem(const SecurityStatus& status, const std::string& ca_pem, std::int64_t now) {
  if (ca_pem.empty() || status.certificate_pem.empty()) return {};
  if (!tls::is_issued_by(status.certificate_pem, ca_pem)) return "is not from a CA";
  const bool has_expired = tls::validity_of(status.certificate_pem, ca_pem, now).expires <= now;
  return has_expired && status.certificate_expires > now ? "is from a CA that has expired" : "";
}

Finding untrusted_problem(const std::string& node, const std::string& reason) {
  return {.code = FindingCode::certificate_untrusted,
          .subject = {node},
          .what = "the certificate of " + node + ' ' + reason + " in your credentials.",
          .impact = {"HTTPS to it fails."},
          .actions = {
              {"Copy the node's current folder to it, or run distrikv credentials refresh for your file."}}};
}

Finding unswitched_problem(const std::string& node, const CaRotation& rotation) {
  return {.code = FindingCode::ca_switch_missed,
          .subject = {node},
          .what = "the certificate of " + node + " is from another CA than that of " +
                  rotation.switched.front() + ", so " + node + " seems to have missed the step ca switch.",
          .impact = {"HTTPS to it fails for every client that trusts only the new CA."},
          .actions = {{"Copy its current folder to it."}}};
}

Finding unused_ca_warning(const CaRotation& rotation) {
  return {.code = FindingCode::ca_rotation_unfinished,
          .what = "A CA rotation is in progress, and the step ca switch has not reached " +
                  list(rotation.unswitched) + ".",
          .actions = {{"To continue, run:", "distrikv credentials rotate DIR ca switch",
                       "then copy cert.pem and key.pem to each node"}}};
}

/// Nothing if all nodes that report their keys trust the same ones. The order changes during a rotation.
std::optional<Finding> node_keys_problem(const ClusterView& view) {
  std::map<std::set<std::string>, std::vector<std::string>> nodes_by_keys;
  for (const Answer& answer : view.answers) {
    if (!answer.status || !answer.status->security || !answer.status->security->trust) continue;
    std::set<std::string> keys;
    for (const std::string& key : answer.status->security->trust->node_keys)
      keys.insert(to_hex(hash_token(key).substr(0, 4)));
    if (!keys.empty()) nodes_by_keys[keys].push_back(answer.node->name);
  }
  if (nodes_by_keys.size() < 2) return {};
  std::string groups;
  for (const auto& [keys, nodes] : nodes_by_keys) {
    join_to(groups, "; ",
            list(nodes) + (nodes.size() == 1 ? " trusts " : " trust ") +
                (keys.size() == 1 ? "key " : "keys ") + list({keys.begin(), keys.end()}));
  }
  return Finding{.code = FindingCode::node_keys_differ,
                 .what = "the nodes trust different node keys: " + groups + ".",
                 .impact = {"A key that any node trusts gives an admin's rights."},
                 .actions = {{"Copy the current node.key to every node."}}};
}

bool has_outside_address(const NodeInfo& node) {
  const auto endpoint = parse_endpoint(node.peer);
  return endpoint && !is_loopback_host(endpoint->host);
}

/// How other machines can reach the cluster; empty if they cannot.
std::string exposure_of(const ClusterView& view) {
  if (std::any_of(view.topology->nodes.begin(), view.topology->nodes.end(), has_outside_address))
    return "has addresses beyond loopback";
  std::vector<std::string> nodes;
  for (const Answer& answer : view.answers) {
    if (answer.status && answer.status->usage && answer.status->usage->is_exposed)
      nodes.push_back(answer.node->name);
  }
  return nodes.empty() ? "" : "listens beyond loopback on " + list(nodes) + " (--listen)";
}

Finding open_cluster_warning(const std::string& exposure) {
  return {.code = FindingCode::cluster_open,
          .what = "The cluster is open and " + exposure + ".",
          .impact = {"Anybody who reaches a port can read and delete all data."},
          .actions = {{.text = "To secure it, start with:", .command = "distrikv credentials new DIR"}}};
}

Finding open_nodes_warning(const SecurityStatus& status, const std::vector<std::string>& nodes) {
  const std::string open = status.open_ports.empty() ? "connections to open nodes are still allowed"
                                                     : "open ports are " + list(status.open_ports);
  const char* next = status.mode == "off"     ? "--credentials FOLDER --security allow"
                     : status.mode == "allow" ? "--security prefer, once no node is off"
                                              : "--security require, once no node has open ports";
  return {.code = FindingCode::ports_open,
          .what = "Security is " + status.mode + " on " + list(nodes) + ": " + open + ".",
          .actions = {{std::string("Next, restart with ") + next + '.'}}};
}

/// The topology has users only for an admin or a node.
Findings token_warnings(const Topology& topology, std::uint64_t now) {
  constexpr std::size_t kMaxNamedUsers = 5;
  std::vector<const User*> due;
  for (const User& user : topology.users) {
    if (is_due_for_rotation(user, now)) due.push_back(&user);
  }
  // Those that still work come first, so that forgotten users do not hide them.
  std::ranges::stable_sort(
      due, {}, [now](const User* user) { return std::pair(has_expired(*user, now), user->expires_at_s); });
  Findings warnings;
  for (const User* user : due) {
    if (warnings.size() == kMaxNamedUsers) {
      warnings.push_back({.code = FindingCode::token_expiring,
                          .what = std::to_string(due.size()) + " tokens in all expire soon or have expired.",
                          .actions = {{.text = "To list them, run:",
                                       .command = AdvisedCommand::for_cluster({"user", "list"})}}});
      break;
    }
    warnings.push_back(
        {.code = FindingCode::token_expiring,
         .subject = {.user = user->name},
         .what = describe_expiry(*user, now) + ".",
         .actions = {{"Remove the user, or run:",
                      AdvisedCommand::for_cluster({"user", "rotate", user->name, "--expires", "90d"})}}});
  }
  return warnings;
}

}  // namespace

SecurityFindings inspect_security(const ClusterView& view, const std::string& ca_pem, CaOwner owner,
                                  std::int64_t now) {
  SecurityFindings result{token_warnings(*view.topology, static_cast<std::uint64_t>(now)), {}};
  Findings& findings = result.findings;
  const CaRotation rotation = find_ca_rotation(view, ca_pem, now);
  const bool has_switch_begun = !rotation.switched.empty();
  if (!has_switch_begun && !rotation.unswitched.empty()) findings.push_back(unused_ca_warning(rotation));
  std::map<std::string, std::pair<SecurityStatus, std::vector<std::string>>> by_mode;
  std::int64_t first_expiry = INT64_MAX;
  for (const Answer& answer : view.answers) {
    if (!answer.status) continue;
    // Only a client with credentials asks for this, and others reach only open ports.
    const SecurityStatus status = answer.status->security.value_or(open_node_status());
    by_mode[status.mode].first = status;
    by_mode[status.mode].second.push_back(answer.node->name);
    for (const std::string& problem : status.problems)
      findings.push_back(
          {FindingCode::credentials_problem, {answer.node->name}, answer.node->name + ": " + problem + '.'});
    if (has_switch_begun && std::ranges::count(rotation.unswitched, answer.node->name) > 0) {
      findings.push_back(unswitched_problem(answer.node->name, rotation));
    } else if (const std::string problem = owner == CaOwner::user ? issuer_problem(status, ca_pem, now) : "";
               !problem.empty()) {
      findings.push_back(untrusted_problem(answer.node->name, problem));
    }
    const std::int64_t expires = status.certificate_expires;
    if (expires == 0) continue;
    if (now >= (status.trust ? status.trust->renewal_due : expires - kExpiryWarningSeconds))
      findings.push_back(expiry_problem(answer.node->name, status, now));
    if (expires >= first_expiry) continue;
    first_expiry = expires;
    result.summary = "Certificates are valid until " + date_of(expires) + "; that of " + answer.node->name +
                     " expires first.";
  }
  if (auto keys = node_keys_problem(view)) findings.push_back(std::move(*keys));
  if (first_expiry <= now) result.summary.clear();
  if (by_mode.size() == 1 && by_mode.contains("off")) {
    if (const std::string exposure = exposure_of(view); !exposure.empty())
      findings.push_back(open_cluster_warning(exposure));
    return result;
  }
  for (const auto& [mode, group] : by_mode) {
    if (mode != "require") findings.push_back(open_nodes_warning(group.first, group.second));
  }
  return result;
}

}  // namespace dkv
