#include "gateway/common/diagnosis/findings/node_findings.hpp"

#include <algorithm>
#include <optional>
#include <utility>

#include "gateway/common/diagnosis/advice/down_nodes.hpp"
#include "gateway/common/diagnosis/advice/node_choice.hpp"
#include "gateway/common/diagnosis/findings/copy_findings.hpp"
#include "gateway/common/diagnosis/findings/damage_findings.hpp"
#include "gateway/common/diagnosis/findings/heal_findings.hpp"
#include "gateway/common/diagnosis/findings/release_findings.hpp"
#include "messages/release_number.hpp"
#include "topology/endpoint.hpp"
#include "topology/members.hpp"
#include "topology/plan/choose_keeper.hpp"
#include "topology/plan/plan.hpp"
#include "topology/stand_ins.hpp"
#include "topology/zones.hpp"

namespace dkv {

namespace {

using Symptom = std::optional<Finding>;

// ---- its removal

Result<Step> removal_step(const ClusterView& view, const NodeInfo& node) {
  const NodeSurvey nodes = survey_of(view);
  KeeperFolders folders;
  for (const auto& [id, facts] : nodes) folders[id] = facts.keeper_folder;
  return next_step(*view.topology, {rpc::ControlAction::remove_node, "", node.name}, folders, nodes);
}

/// The command that cancels a node's removal.
AdvisedCommand add_node_command(const NodeInfo& node) {
  const std::string host = parse_endpoint(node.peer)->host;
  const std::string clients = parse_endpoint(node.rpc)->host;
  AdvisedCommand::Words words{"node", "add", node.name, "--host", host};
  if (clients != host) words.insert(words.end(), {"--clients", clients});
  for (const auto& [option, address] : {std::pair{"--http", &node.http},
                                        {"--rpc", &node.rpc},
                                        {"--events", &node.events},
                                        {"--peer", &node.peer},
                                        {"--watch", &node.watch}})
    words.insert(words.end(), {option, std::to_string(parse_endpoint(*address)->port)});
  return AdvisedCommand::for_cluster(std::move(words));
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

/// Whether the running nodes can take all copies and seats of the lost ones.
bool has_successors(const ClusterView& view, const std::vector<const NodeInfo*>& lost) {
  const auto seats =
      std::ranges::count_if(lost, [&](const NodeInfo* node) { return is_keeper(*view.topology, node->id); });
  return seats <= std::ssize(seat_takers(*view.topology, survey_of(view))) &&
         std::ranges::all_of(lost,
                             [&](const NodeInfo* node) { return removal_step(view, *node).has_value(); });
}

/// Whether the node is a keeper alone in its zone, and every successor would share a zone with another
/// keeper.
bool would_crowd_keepers(const ClusterView& view, const NodeInfo& node) {
  const Topology& topology = *view.topology;
  std::vector<NodeId> others = staying_keepers(topology);
  if (std::erase(others, node.id) == 0 || node.zone.empty()) return false;
  const auto is_crowded = [&](NodeId one) { return count_in_zone_of(topology, one, others) != 0; };
  return !is_crowded(node.id) && std::ranges::all_of(seat_takers(topology, survey_of(view)), is_crowded);
}

/// Nothing unless the cluster could remove the node as it is now. Several dead nodes go together.
std::optional<Remedy> way_to_replace(const ClusterView& view, const NodeInfo& node) {
  const std::vector<std::string> down = down_nodes(view);
  const AdvisedCommand recover = down.size() > 1 ? recover_command(view) : AdvisedCommand();
  const std::vector<std::string> names = recover.empty() ? std::vector{node.name} : down;
  std::vector<const NodeInfo*> lost;
  lost.reserve(names.size());
  for (const std::string& name : names) lost.push_back(view.topology->find_node(name));
  const bool is_needed = std::ranges::any_of(view.topology->shards, [&](const ShardInfo& shard) {
    return std::ranges::any_of(lost, [&](const NodeInfo* one) { return is_member(shard, one->id); }) &&
           (view.server_of(shard.id) == nullptr || lacks_repair_source(view, shard));
  });
  const bool is_leaving = recover.empty() && contains(view.topology->leaving, node.id);
  if (is_needed || is_leaving || !view.has_register_majority()) return {};
  std::string join;
  if (recover.empty() && would_crowd_keepers(view, node)) {
    join = "join a new node in zone " + node.zone + ", then ";
  } else if (!has_successors(view, lost)) {
    join = recover.empty() ? "join a new node, then " : "join new nodes, then ";
  }
  return Remedy{
      .text =
          "If " + list(names) + (recover.empty() ? " is" : " are") + " permanently lost, " + join + "run:",
      .command = recover.empty() ? AdvisedCommand::for_cluster({"node", "remove", node.name}) : recover,
      .risk = Risk::lasting};
}

// ---- the node itself

Finding silence_symptom(const ClusterView& view, const Answer& answer) {
  const NodeInfo& node = *answer.node;
  const std::string duties = duties_of(*view.topology, node.id);
  const auto endpoint = parse_endpoint(node.rpc);
  const bool has_host_name = endpoint && !parse_address(endpoint->host);  // which may not resolve
  Finding finding{.code = FindingCode::node_unreachable,
                  .what = node.name + " is unreachable at " + node.rpc +
                          (duties.empty() ? "" : " (" + duties + ")") +
                          (has_host_name ? ": " + answer.status.error().message : "") + ".",
                  .cause = Cause::outage()};
  if (is_heard_by_others(view, node.name)) finding.details = {"Other nodes have just heard from it."};
  auto& actions = finding.actions;
  if (auto warning = given_up_warning(view, {node.name})) actions.push_back(std::move(*warning));
  actions.push_back({"Start " + node.name + " if it is down, with its usual options:",
                     AdvisedCommand::local({"distrikvd", "--node", node.name, "..."})});
  if (auto frozen = frozen_remedy(view, {node.name})) {
    actions.push_back(std::move(*frozen));
  } else {
    for (Remedy& check : silence_checks(view, {node.name})) actions.push_back(std::move(check));
  }
  if (auto replacement = way_to_replace(view, node)) actions.push_back(std::move(*replacement));
  return finding;
}

Finding split_symptom(const ClusterView& view, const NodeInfo& node) {
  const auto member =
      std::ranges::find_if(view.answers, [](const Answer& one) { return one.status.has_value(); });
  const std::string seed = member == view.answers.end() ? "HOST:PORT" : member->node->rpc;
  return {
      .code = FindingCode::cluster_split,
      .what = "the cluster has split: " + node.name + " answers for another cluster, at " + node.rpc + ".",
      .impact = {"Each cluster lacks the keys of the other."},
      .actions = {{"If that cluster has formed on empty data folders by accident, export the keys that you "
                   "need from it, and stop all its nodes."},
                  {"Start them with their earlier folders, or with empty ones and --join " + seed + "."},
                  {"If that is the cluster to keep, stop the nodes of this one."}}};
}

/// Of a node that has given no status.
Finding absence_symptom(const ClusterView& view, const Answer& answer) {
  const std::string& name = answer.node->name;
  const Error& error = answer.status.error();
  if (answer.is_split) return split_symptom(view, *answer.node);
  if (error.code == Errc::in_use) {
    return {.code = FindingCode::address_in_use,
            .what = name + " is down: " + error.message + ".",
            .actions = {{"Stop that process and start " + name + "."}}};
  }
  if (is_down(answer)) return silence_symptom(view, answer);
  return {.code = FindingCode::credentials_refused,
          .what = name + " cannot be checked with these credentials: " + error.message + ".",
          .actions = {{"If the fault is the node's, restart it with the current --credentials folder and the "
                       "other nodes' --security."}}};
}

Finding isolation_symptom(const ClusterView& view, const std::string& name, const NodeStatus& status) {
  Finding finding{.code = FindingCode::node_isolated,
                  .what = name + " is isolated: it cannot reach a majority of the keepers.",
                  .impact = {"Node " + name + " receives no topology changes and cannot become primary."}};
  if (!view.has_register_majority()) finding.cause = Cause::outage();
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
  if (is_unsupported_release(answer.status)) return outdated_node_problem(answer);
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
                 .actions = {{"If it does not catch up within a few seconds, check its log."}},
                 .cause = view.has_register_majority() ? std::nullopt : std::optional(Cause::outage())};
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
                  .impact = {"Node " + keeper.node->name +
                             " is a keeper: " + std::to_string(seats - view.missing_keepers().size()) +
                             " of " + std::to_string(seats) + " remain, and a majority is " +
                             std::to_string(seats / 2 + 1) + "."}};
  if (!keeper.status) finding.cause = Cause::outage();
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
  if (!problem.ailments.empty()) std::erase(parts, slow_replica_symptom(node));
  parts = by_severity(std::move(parts));
  Finding whole{parts.front().code, {node}, std::exchange(parts.front().what, {})};
  whole.impact = problem.impact;
  if (std::ranges::all_of(parts, [](const Finding& part) { return part.cause.has_value(); }))
    whole.cause = Cause::outage();
  for (const Finding& part : parts) absorb(whole, part);
  whole.automatic.insert(whole.automatic.end(), problem.healing.begin(), problem.healing.end());
  if (problem.index) {
    diagnosis.findings[*problem.index] = std::move(whole);
  } else {
    problem.index = diagnosis.findings.size();
    diagnosis.add(std::move(whole));
  }
}

/// A primary reports the full disks of its current copies, so their healing belongs to its finding.
std::vector<HealTask> tasks_by_reporting_node(const ClusterView& view) {
  std::vector<HealTask> tasks = heal_tasks(view);
  for (HealTask& task : tasks) {
    const ShardInfo* shard = view.topology->find_shard(task.shard);
    const NodeInfo* node = view.topology->find_node(task.node);
    if (task.subject != HealSubject::copy || shard == nullptr || node == nullptr) continue;
    const MemberStatus* primary = view.member(shard->primary, shard->id);
    if (primary != nullptr && is_read_only(*primary) && has_current_copy(*shard, node->id))
      task.node = view.name_of(shard->primary);
  }
  return tasks;
}

}  // namespace

void add_node_findings(const ClusterView& view, Diagnosis& diagnosis) {
  for (const auto& [node, ailments] : find_sick_nodes(view))
    diagnosis.nodes[view.name_of(node)].ailments = ailments;
  const std::vector<HealTask> tasks = tasks_by_reporting_node(view);
  for (const Answer& answer : view.answers) {
    const std::string& name = answer.node->name;
    Findings symptoms = symptoms_of(view, answer, diagnosis);
    std::vector<std::string> healing = describe_heal_tasks(view, tasks, {name});
    if (!symptoms.empty() || diagnosis.nodes.contains(name)) {
      NodeProblem& problem = diagnosis.nodes[name];
      problem.symptoms = std::move(symptoms);
      problem.impact = impact_of_node(view, answer.node->id);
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
