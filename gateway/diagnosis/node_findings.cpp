#include "gateway/diagnosis/node_findings.hpp"

#include <algorithm>
#include <optional>
#include <utility>

#include "gateway/diagnosis/copy_findings.hpp"
#include "gateway/diagnosis/damage_findings.hpp"
#include "gateway/diagnosis/heal_findings.hpp"
#include "topology/endpoint.hpp"
#include "topology/lineage.hpp"
#include "topology/members.hpp"
#include "topology/plan/plan.hpp"

namespace dkv {

namespace {

using Symptom = std::optional<Finding>;

// ---- its removal

Result<Step> removal_step(const ClusterView& view, const NodeInfo& node) {
  KeeperFolders answering;
  for (const Answer& answer : view.answers) {
    if (answer.status) answering[answer.node->id] = 1;  // any folder will do, as the step is not proposed
  }
  return next_step(*view.topology, {rpc::ControlAction::remove_node, "", node.name}, answering);
}

/// The command that cancels a node's removal.
std::string add_node_command(const NodeInfo& node) {
  const std::string host = parse_endpoint(node.peer)->host;
  const std::string clients = parse_endpoint(node.rpc)->host;
  std::string command = "distrikv node add " + node.name + " --host " + host;
  if (clients != host) command += " --clients " + clients;
  for (const auto& [option, address] : {std::pair{" --http ", &node.http},
                                        {" --rpc ", &node.rpc},
                                        {" --events ", &node.events},
                                        {" --peer ", &node.peer},
                                        {" --watch ", &node.watch}})
    command += option + std::to_string(parse_endpoint(*address)->port);
  return command;
}

/// Nothing unless the node is being removed, and the next step would be refused.
Symptom removal_symptom(const ClusterView& view, const NodeInfo& node) {
  if (!contains(view.topology->leaving, node.id)) return {};
  const auto step = removal_step(view, node);
  if (step) return {};
  return Finding{.code = FindingCode::removal_blocked,
                 .what = "the removal of " + node.name + " cannot finish: " + step.error().message + ".",
                 .actions = {{"To keep the node instead, run:", add_node_command(node)}}};
}

/// Nothing unless the cluster could remove the node as it is now.
std::optional<Remedy> way_to_replace(const ClusterView& view, const NodeInfo& node) {
  const auto& shards = view.topology->shards;
  const bool is_needed = std::any_of(shards.begin(), shards.end(), [&](const ShardInfo& shard) {
    return is_member(shard, node.id) &&
           (view.server_of(shard.id) == nullptr || lacks_repair_source(view, shard));
  });
  if (is_needed || !view.has_register_majority() || contains(view.topology->leaving, node.id)) return {};
  const bool has_seat_taker =
      !is_keeper(*view.topology, node.id) || std::ranges::any_of(view.willing_nodes(), [&](NodeId other) {
        return !is_keeper(*view.topology, other);
      });
  return Remedy{.text = std::string("If it is permanently lost, ") +
                        (has_seat_taker && removal_step(view, node) ? "run:" : "join a new node, then run:"),
                .command = "distrikv node remove " + node.name,
                .risk = Risk::lasting};
}

// ---- the node itself

/// The topology does not list the nodes that were given up, but it knows none of their folders.
bool may_be_given_up(const Topology& topology, NodeId node) {
  const bool is_registered =
      std::any_of(topology.keepers.begin(), topology.keepers.end(),
                  [&](const Keeper& keeper) { return keeper.node == node; }) ||
      std::any_of(topology.shards.begin(), topology.shards.end(),
                  [&](const ShardInfo& shard) { return folder_of(shard, node) != nullptr; });
  return !is_registered && has_register_restarted(topology);
}

/// Also true for about a second after the node has died.
bool is_heard_by_others(const ClusterView& view, const NodeInfo& node) {
  return view.reached_by(node.name) > 0 ||
         std::ranges::any_of(view.topology->shards, [&](const ShardInfo& shard) {
           return view.server_of(shard.id) != nullptr &&
                  view.sync_state(shard, node.id) == SyncState::in_sync;
         });
}

Finding silence_symptom(const ClusterView& view, const Answer& answer) {
  const NodeInfo& node = *answer.node;
  const std::string duties = duties_of(*view.topology, node.id);
  const auto endpoint = parse_endpoint(node.rpc);
  const bool has_host_name = endpoint && !parse_address(endpoint->host);  // which may not resolve
  Finding finding{.code = FindingCode::node_unreachable,
                  .what = node.name + " is unreachable at " + node.rpc +
                          (duties.empty() ? "" : " (" + duties + ")") +
                          (has_host_name ? ": " + answer.status.error().message : "") + "."};
  auto& actions = finding.actions;
  if (may_be_given_up(*view.topology, node.id)) {
    actions.push_back(
        {"If it was given up (--give-up-missing), never start it with its old data folder: use an "
         "empty one. Keep the old one, which may hold lost writes: distrikv export --data reads it."});
  }
  actions.push_back(
      {"Start it if it is down, with its usual options:", "distrikvd --node " + node.name + " ..."});
  if (is_heard_by_others(view, node)) {
    finding.details = {"Other nodes have just heard from it."};
    actions.push_back({"If it still runs, check its firewall, its disk and its load."});
    actions.push_back(
        {"If it runs behind NAT, name its published rpc port with --node, or run this command on a node."});
  } else {
    actions.push_back({"If it still runs, check its log and the network."});
  }
  if (auto replacement = way_to_replace(view, node)) actions.push_back(std::move(*replacement));
  return finding;
}

/// Of a node that has given no status.
Finding absence_symptom(const ClusterView& view, const Answer& answer) {
  const std::string& name = answer.node->name;
  const Error& error = answer.status.error();
  if (error.code == Errc::in_use) {
    return {.code = FindingCode::address_in_use,
            .what = name + " is down: " + error.message + ".",
            .actions = {{"Stop that process and start " + name + "."}}};
  }
  if (error.code != Errc::unauthenticated && error.code != Errc::forbidden)
    return silence_symptom(view, answer);
  return {.code = FindingCode::credentials_refused,
          .what = name + " cannot be checked with these credentials: " + error.message + ".",
          .actions = {{"If the fault is the node's, restart it with the current --credentials folder and the "
                       "other nodes' --security."}}};
}

Finding isolation_symptom(const ClusterView& view, const std::string& name, const NodeStatus& status) {
  Finding finding{.code = FindingCode::node_isolated,
                  .what = name + " is isolated: it cannot reach a majority of the keepers.",
                  .impact = {"It receives no topology changes and cannot become primary."}};
  const auto& keepers = view.topology->keepers;
  const auto running =
      std::ranges::count_if(keepers, [&](const Keeper& keeper) { return view.answers_at(keeper.node); });
  if (static_cast<std::size_t>(running) <= keepers.size() / 2) {
    finding.automatic = {"It recovers when a majority of the keepers is back."};
    return finding;
  }
  const bool is_secure = status.security && status.security->certificate_expires != 0;
  finding.actions.push_back(
      {std::string("Check the network to the keepers' peer ports") +
       (is_secure ? ", and that all nodes have the same node.key and a matching --security." : ".")});
  return finding;
}

/// Nothing if the node answers, and has the latest topology.
Symptom state_symptom(const ClusterView& view, const Answer& answer) {
  if (!answer.status) return absence_symptom(view, answer);
  const std::string& name = answer.node->name;
  const NodeStatus& status = *answer.status;
  if (status.isolated) return isolation_symptom(view, name, status);
  if (!status.ready && status.members.empty()) {
    return Finding{.code = FindingCode::node_starting,
                   .what = name + " is starting: it has not received the topology yet."};
  }
  if (status.topology_version == view.topology->version) return {};
  return Finding{.code = FindingCode::topology_outdated,
                 .what = name + " has topology version " + std::to_string(status.topology_version) +
                         ", but the latest is " + std::to_string(view.topology->version) + ".",
                 .actions = {{"If it does not catch up within a few seconds, check its log."}}};
}

// ---- its seat

bool reaches(const NodeStatus& status, const std::string& keeper) {
  return std::any_of(status.keepers.begin(), status.keepers.end(),
                     [&](const KeeperStatus& seen) { return seen.node == keeper && seen.reached; });
}

/// The loss of the majority is a problem of its own.
Symptom missing_keeper_symptom(const ClusterView& view, const Answer& keeper) {
  if (!view.has_register_majority()) return {};
  const std::size_t seats = view.topology->keepers.size();
  Finding finding{.code = FindingCode::keeper_unreachable,
                  .impact = {"It is a keeper: " + std::to_string(seats - view.missing_keepers().size()) +
                             " of " + std::to_string(seats) + " remain, and a majority is " +
                             std::to_string(seats / 2 + 1) + "."}};
  if (keeper.status) {
    finding.what = "keeper " + keeper.node->name + " is unreachable.";
    finding.automatic = {"A keeper with an empty data folder is admitted within seconds."};
  } else if (std::ranges::any_of(view.topology->shards,
                                 [&](const ShardInfo& shard) { return lacks_repair_source(view, shard); })) {
    finding.actions.push_back({"Keep its data folder, which may have the last sound copy of a shard."});
  }
  return finding;
}

/// For a node that does not answer, it has no `what`.
Symptom seat_symptom(const ClusterView& view, const Answer& keeper) {
  const std::string& name = keeper.node->name;
  if (!is_keeper(*view.topology, keeper.node->id)) return {};
  if (view.reached_by(name) == 0) return missing_keeper_symptom(view, keeper);
  if (!keeper.status) return {};
  // A node that does not count its own keeper yet has no network problem.
  if (!keeper.status->isolated && !reaches(*keeper.status, name)) {
    return Finding{.code = FindingCode::keeper_joining,
                   .what = "keeper " + name + " is being admitted.",
                   .actions = {{"If that takes more than a few seconds, check its log."}}};
  }
  std::vector<std::string> cut_off;
  for (const Answer& answer : view.answers) {
    if (answer.status && !answer.status->isolated && !reaches(*answer.status, name))
      cut_off.push_back(answer.node->name);
  }
  if (cut_off.empty()) return {};
  return Finding{.code = FindingCode::keeper_cut_off,
                 .what = list(cut_off) + " cannot reach the keeper on " + name + ".",
                 .actions = {{"If this persists, check the network between their peer ports."}}};
}

// ---- the whole

Findings symptoms_of(const ClusterView& view, const Answer& answer, const Diagnosis& diagnosis) {
  Findings symptoms;
  const auto add = [&](const Symptom& symptom) {
    if (symptom) symptoms.push_back(*symptom);
  };
  add(state_symptom(view, answer));
  if (answer.status) std::ranges::for_each(exclusion_symptoms(view, answer.node->name, diagnosis), add);
  add(seat_symptom(view, answer));
  if (answer.status) std::ranges::for_each(copy_symptoms(view, answer, diagnosis), add);
  add(removal_symptom(view, *answer.node));
  return symptoms;
}

/// The worst symptom, or else the first, gives the finding its code. Requires one.
void write_finding(const std::string& node, NodeProblem& problem, Diagnosis& diagnosis) {
  Findings parts;
  for (const auto& [ailment, finding] : problem.ailments) {
    // Any other ailment explains why it is slow.
    if (ailment != Ailment::slow || problem.ailments.size() == 1) parts.push_back(finding);
  }
  parts.insert(parts.end(), problem.symptoms.begin(), problem.symptoms.end());
  parts = by_severity(std::move(parts));
  Finding whole{parts.front().code, {node}, std::exchange(parts.front().what, {})};
  whole.impact = problem.impact;
  for (const Finding& part : parts) absorb(whole, part);
  whole.automatic.insert(whole.automatic.end(), problem.healing.begin(), problem.healing.end());
  if (problem.index) {
    diagnosis.findings[*problem.index] = std::move(whole);
  } else {
    problem.index = diagnosis.findings.size();
    diagnosis.add(std::move(whole));
  }
}

}  // namespace

void add_node_findings(const ClusterView& view, Diagnosis& diagnosis) {
  for (const auto& [node, ailments] : find_sick_nodes(view))
    diagnosis.nodes[view.name_of(node)].ailments = ailments;
  const std::vector<HealTask> tasks = heal_tasks(view);
  for (const Answer& answer : view.answers) {
    const std::string& name = answer.node->name;
    Findings symptoms = symptoms_of(view, answer, diagnosis);
    std::vector<std::string> healing = describe_heal_tasks(view, tasks, name);
    if (!symptoms.empty() || diagnosis.nodes.contains(name)) {
      NodeProblem& problem = diagnosis.nodes[name];
      problem.symptoms = std::move(symptoms);
      problem.impact = impact_on_shards(view, answer.node->id);
      problem.healing = std::move(healing);
      write_finding(name, problem, diagnosis);
    } else if (!healing.empty()) {
      diagnosis.add({.code = FindingCode::healing_pending,
                     .subject = {name},
                     .what = "Node " + name + " is running. Healing has not finished.",
                     .automatic = std::move(healing)});
    }
  }
}

void add_ailment(Diagnosis& diagnosis, const std::string& node, Ailment ailment, Finding finding) {
  NodeProblem& problem = diagnosis.nodes[node];
  problem.ailments.insert_or_assign(ailment, std::move(finding));
  write_finding(node, problem, diagnosis);
}

}  // namespace dkv
