#include "gateway/diagnosis/node_findings.hpp"

#include <algorithm>
#include <map>
#include <set>

#include "gateway/diagnosis/damage_findings.hpp"
#include "gateway/diagnosis/heal_findings.hpp"
#include "messages/compat.hpp"
#include "topology/endpoint.hpp"
#include "topology/lineage.hpp"
#include "topology/min_in_sync.hpp"
#include "topology/plan/plan.hpp"
#include "topology/stand_ins.hpp"

namespace dkv {

namespace {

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

/// Empty unless the node is being removed, and the next step would be refused.
std::string removal_finding(const ClusterView& view, const NodeInfo& node) {
  if (!contains(view.topology->leaving, node.id)) return {};
  const auto step = removal_step(view, node);
  if (step) return {};
  return "the removal of " + node.name + " cannot finish: " + step.error().message +
         ". To keep the node instead: " + add_node_command(node);
}

/// Empty unless the cluster could remove the node as it is now.
std::string way_to_replace(const ClusterView& view, const NodeInfo& node) {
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
  return std::string("If it is permanently lost, ") +
         (has_seat_taker && removal_step(view, node) ? "" : "join a new node, then ") +
         "run: distrikv node remove " + node.name;
}

// ---- the node itself

/// The topology does not list the nodes that were given up, but it knows none of their folders.
std::string given_up_warning(const Topology& topology, NodeId node) {
  const bool is_registered =
      std::any_of(topology.keepers.begin(), topology.keepers.end(),
                  [&](const Keeper& keeper) { return keeper.node == node; }) ||
      std::any_of(topology.shards.begin(), topology.shards.end(),
                  [&](const ShardInfo& shard) { return folder_of(shard, node) != nullptr; });
  if (is_registered || !has_register_restarted(topology)) return {};
  return " If it was given up (--give-up-missing), never start it with its old data folder: use an empty "
         "one. Keep the old one, which may hold lost writes: distrikv export --data reads it.";
}

/// Also true for about a second after the node has died.
bool is_heard_by_others(const ClusterView& view, const NodeInfo& node) {
  return view.reached_by(node.name) > 0 ||
         std::ranges::any_of(view.topology->shards, [&](const ShardInfo& shard) {
           return view.server_of(shard.id) != nullptr &&
                  view.sync_state(shard, node.id) == SyncState::in_sync;
         });
}

/// Empty unless something answers at the node's address, but gives no status of it.
std::string refusal_finding(const Answer& answer) {
  if (answer.status) return {};
  const std::string& name = answer.node->name;
  const Error& error = answer.status.error();
  if (error.code == Errc::in_use)
    return name + " is down: " + error.message + ". Stop that process and start " + name + ".";
  if (error.code != Errc::unauthenticated && error.code != Errc::forbidden) return {};
  return name + " cannot be checked with these credentials: " + error.message +
         ". If the fault is the node's, restart it with the current --credentials folder and the other "
         "nodes' --security.";
}

std::string silence_finding(const ClusterView& view, const Answer& answer) {
  const NodeInfo& node = *answer.node;
  const std::string duties = duties_of(*view.topology, node.id);
  const auto endpoint = parse_endpoint(node.rpc);
  const bool has_host_name = endpoint && !parse_address(endpoint->host);  // which may not resolve
  return node.name + " is unreachable at " + node.rpc + (duties.empty() ? "" : " (" + duties + ")") +
         (has_host_name ? ": " + answer.status.error().message : "") +
         ". Start it if it is down (distrikvd --node " + node.name +
         " ...), or check its log and the network." +
         (is_heard_by_others(view, node) ? " Other nodes have just heard from it. If it still runs, check "
                                           "its firewall, its disk and its load. "
                                           "If it runs behind NAT, name its published rpc port with --node, "
                                           "or run this command on a node."
                                         : "") +
         given_up_warning(*view.topology, node.id);
}

/// Empty if the node answers, and has the latest topology.
std::string state_finding(const ClusterView& view, const Answer& answer) {
  if (std::string refused = refusal_finding(answer); !refused.empty()) return refused;
  if (!answer.status) return silence_finding(view, answer);
  const std::string& name = answer.node->name;
  const NodeStatus& status = *answer.status;
  if (status.isolated) {
    return name +
           " is isolated: it cannot reach a majority of the keepers, so it receives no topology "
           "changes and cannot become primary. Check the network to their peer ports" +
           (status.security && status.security->certificate_expires != 0
                ? ", and that all nodes have the same node.key and a matching --security."
                : ".");
  }
  if (!status.ready && status.members.empty())
    return name + " is starting: it has not received the topology yet.";
  if (status.topology_version == view.topology->version) return {};
  return name + " has topology version " + std::to_string(status.topology_version) + ", but the latest is " +
         std::to_string(view.topology->version) +
         ". If it does not catch up within a few seconds, check its log.";
}

// ---- its copies

/// The words before and after the names of the shards. Shards with the same words share a sentence.
using CopyFinding = std::optional<std::pair<std::string, std::string>>;

/// A primary's problem has a clause "node NAME has ..." for each sick replica (SickPolicy::explain()).
/// Returns the clauses about this replica, or for an empty name all others.
std::string clauses_about(const MemberStatus& copy, const std::string& replica) {
  std::string text;
  for (std::size_t at = 0; at < copy.problem.size();) {
    const std::string clause = copy.problem.substr(at, copy.problem.find("; ", at) - at);
    at += clause.size() + 2;
    const auto subject = std::ranges::find_if(copy.replicas, [&](const ReplicaStatus& one) {
      return clause.starts_with("node " + one.node + " has ");
    });
    if (subject == copy.replicas.end() ? replica.empty() : subject->node == replica)
      text += (text.empty() ? "" : "; ") + clause;
  }
  return text;
}

/// What a copy says of itself. Damage and a lack of copies are problems of their own.
CopyFinding own_finding(const std::string& node, const MemberStatus& copy) {
  const std::string problem = clauses_about(copy, "");
  if (is_damaged(copy) || (copy.ready && (problem.empty() || compat::lacks_copies(copy)))) return {};
  const auto says = [&](const std::string& text) {
    return std::pair(node + (copy.primary ? ", primary of " : ", replica of "), ": " + text);
  };
  // A failover does not help: the full copy stays in sync, or the primary leaves its disk by itself (G4).
  if (is_read_only(copy)) {
    return says(problem + (copy.is_volatile ? "." : ". Free disk space or delete keys.") +
                " To see which prefixes use the space, run: distrikv usage");
  }
  if (!problem.empty()) return says(problem);
  if (compat::state_of(copy) == compat::State::copying) {
    return says("receiving a snapshot from the primary: " + std::to_string(copy.copied_records) +
                " records so far, " + std::to_string(copy.copied_bytes >> 20) +
                " MiB. It serves no reads until the snapshot is complete.");
  }
  if (compat::state_of(copy) == compat::State::failed)
    return says("failed. Check the node's log, then restart the node.");
  return says("not ready yet (" + copy.state + "). If this persists, check the node's log.");
}

const MemberStatus* serving_copy(const ClusterView& view, const ShardInfo& shard) {
  const NodeInfo* server = view.server_of(shard.id);
  return server != nullptr ? view.member(server->id, shard.id) : nullptr;
}

/// What the primary says of a running replica.
CopyFinding primary_finding(const ClusterView& view, const ShardInfo& shard, const std::string& node,
                            const MemberStatus& copy) {
  const MemberStatus* primary = serving_copy(view, shard);
  if (primary == nullptr) return {};
  const auto seen = std::ranges::find(primary->replicas, node, &ReplicaStatus::node);
  if (seen == primary->replicas.end()) return {};
  if (!seen->heard) {
    return std::pair("the primary of ",
                     " has not heard from its replica " + node +
                         " since it became primary. Check that they can reach each other's peer ports.");
  }
  if (seen->in_sync || is_damaged(copy) || own_finding(node, copy)) return {};
  return std::pair(
      "", ": the replica on " + node +
              " is not in sync yet, so it cannot take over. It joins the in-sync set once it has caught up.");
}

/// A shard without a replica in sync is reported with its first unreachable replica, or else with its first.
CopyFinding lone_primary_finding(const ClusterView& view, const ShardInfo& shard, NodeId node) {
  const MemberStatus* primary = serving_copy(view, shard);
  if (primary == nullptr || primary->replicas.empty() || shard.replicas.empty() ||
      copies_for_write(*view.topology, shard) > 1 ||
      std::ranges::any_of(primary->replicas, &ReplicaStatus::in_sync))
    return {};
  if (node != std::ranges::min(shard.replicas, {}, [&](NodeId one) { return view.answers_at(one); }))
    return {};
  return std::pair(
      "",
      ": no replica is in sync, so new writes are stored only on the primary and failover is not possible.");
}

bool has_bad_link(const Diagnosis& diagnosis, const std::string& node) {
  const auto found = diagnosis.nodes.find(node);
  return found != diagnosis.nodes.end() && found->second.ailments.contains(Ailment::bad_link);
}

/// Why primaries leave a running node out, unless their own network is the cause.
std::string exclusion_finding(const ClusterView& view, const std::string& node, const Diagnosis& diagnosis) {
  std::set<std::string> reasons;
  for (const ShardInfo& shard : view.topology->shards) {
    const MemberStatus* primary = view.member(shard.primary, shard.id);
    if (primary != nullptr && !has_bad_link(diagnosis, view.name_of(shard.primary)))
      reasons.insert(clauses_about(*primary, node));
  }
  std::string text;
  for (const std::string& reason : reasons) append_sentence(text, reason);
  return text;
}

/// Whether the replica only lags because of another node: its primary, or the one that it stands in for.
bool lags_for_another(const ClusterView& view, const ShardInfo& shard, NodeId node, const MemberStatus& copy,
                      const Diagnosis& diagnosis) {
  const bool is_cut_off = has_bad_link(diagnosis, view.name_of(shard.primary));
  if (copy.primary || compat::state_of(copy) == compat::State::failed) return false;
  if (copy.state == "primary_silent") return is_cut_off || !view.answers_at(shard.primary);
  return copy.problem.empty() && (is_cut_off || is_stand_in(shard, node));
}

std::string copies_finding(const ClusterView& view, const Answer& answer, const Diagnosis& diagnosis) {
  const NodeInfo& node = *answer.node;
  std::vector<CopyFinding> order;
  std::map<CopyFinding, std::vector<std::string>> shards;
  const auto add = [&](const CopyFinding& finding, const std::string& shard) {
    if (!finding) return;
    if (!shards.contains(finding)) order.push_back(finding);
    shards[finding].push_back(shard);
  };
  for (const MemberStatus& copy :
       answer.status ? std::span(answer.status->members) : std::span<const MemberStatus>()) {
    const ShardInfo* shard = view.topology->find_shard(copy.shard);
    if (shard != nullptr && lags_for_another(view, *shard, node.id, copy, diagnosis)) continue;
    add(own_finding(node.name, copy), copy.shard_name);
    if (shard != nullptr) add(primary_finding(view, *shard, node.name, copy), shard->name);
  }
  const bool is_current = answer.status && answer.status->topology_version == view.topology->version;
  for (const ShardInfo& shard : view.topology->shards) {
    if (!is_member(shard, node.id)) continue;
    if (is_current && view.member(node.id, shard.id) == nullptr)
      add(std::pair(node.name + " has not started its replica of ", ". If this persists, check its log."),
          shard.name);
    add(lone_primary_finding(view, shard, node.id), shard.name);
  }
  std::string text;
  for (const CopyFinding& finding : order)
    append_sentence(text, finding->first + list_shards(shards[finding]) + finding->second);
  return text;
}

// ---- its seat

bool reaches(const NodeStatus& status, const std::string& keeper) {
  return std::any_of(status.keepers.begin(), status.keepers.end(),
                     [&](const KeeperStatus& seen) { return seen.node == keeper && seen.reached; });
}

/// The loss of the majority is a problem of its own.
std::string missing_keeper_finding(const ClusterView& view, const Answer& keeper) {
  if (!view.has_register_majority()) return {};
  const std::size_t seats = view.topology->keepers.size();
  const std::string count = std::to_string(seats - view.missing_keepers().size()) + " of " +
                            std::to_string(seats) + " remain, and a majority is " +
                            std::to_string(seats / 2 + 1) + ".";
  if (keeper.status) {
    return "keeper " + keeper.node->name + " is unreachable: " + count +
           " A keeper with an empty data folder is admitted within seconds.";
  }
  // It may have the last sound copy of a shard.
  const bool needs_its_data = std::ranges::any_of(
      view.topology->shards, [&](const ShardInfo& shard) { return lacks_repair_source(view, shard); });
  return "It is a keeper: " + count + (needs_its_data ? " Start it with its data folder." : "");
}

std::string seat_finding(const ClusterView& view, const Answer& keeper) {
  const std::string& name = keeper.node->name;
  if (!is_keeper(*view.topology, keeper.node->id)) return {};
  if (view.reached_by(name) == 0) return missing_keeper_finding(view, keeper);
  if (!keeper.status) return {};
  // A node that does not count its own keeper yet has no network problem.
  if (!keeper.status->isolated && !reaches(*keeper.status, name))
    return "keeper " + name + " is being admitted. If that takes more than a few seconds, check its log.";
  std::vector<std::string> cut_off;
  for (const Answer& answer : view.answers) {
    if (answer.status && !answer.status->isolated && !reaches(*answer.status, name))
      cut_off.push_back(answer.node->name);
  }
  if (cut_off.empty()) return {};
  return list(cut_off) + " cannot reach the keeper on " + name +
         ". If this persists, check the network between their peer ports.";
}

// ---- the whole

NodeProblem& problem_of(Diagnosis& diagnosis, const std::string& node) {
  const auto [entry, is_new] = diagnosis.nodes.try_emplace(node, NodeProblem{diagnosis.problems.size()});
  if (is_new) diagnosis.problems.emplace_back();
  return entry->second;
}

void write_line(const NodeProblem& problem, Diagnosis& diagnosis) {
  std::string line;
  for (const auto& [ailment, text] : problem.ailments) {
    // Any other ailment explains why it is slow.
    if (ailment != Ailment::slow || problem.ailments.size() == 1) append_sentence(line, text);
  }
  append_sentence(line, problem.findings);
  diagnosis.problems[problem.index] = std::move(line);
}

}  // namespace

void add_node_findings(const ClusterView& view, Diagnosis& diagnosis) {
  for (const auto& [node, ailments] : find_sick_nodes(view))
    problem_of(diagnosis, view.name_of(node)).ailments = ailments;
  const std::vector<HealTask> tasks = heal_tasks(view);
  for (const Answer& answer : view.answers) {
    const NodeInfo& node = *answer.node;
    std::string text = state_finding(view, answer);
    if (answer.status) append_sentence(text, exclusion_finding(view, node.name, diagnosis));
    append_sentence(text, seat_finding(view, answer));
    append_sentence(text, copies_finding(view, answer, diagnosis));
    append_sentence(text, removal_finding(view, node));
    const std::string healing = describe_heal_tasks(view, tasks, node.name);
    if (text.empty() && !diagnosis.nodes.contains(node.name)) {
      if (!healing.empty()) diagnosis.notices.push_back("Node " + node.name + " is running. " + healing);
      continue;
    }
    append_sentence(text, healing);
    if (!answer.status && refusal_finding(answer).empty()) append_sentence(text, way_to_replace(view, node));
    NodeProblem& problem = problem_of(diagnosis, node.name);
    problem.findings = std::move(text);
    write_line(problem, diagnosis);
  }
}

void add_ailment(Diagnosis& diagnosis, const std::string& node, Ailment ailment, std::string text) {
  NodeProblem& problem = problem_of(diagnosis, node);
  problem.ailments[ailment] = std::move(text);
  write_line(problem, diagnosis);
}

}  // namespace dkv
