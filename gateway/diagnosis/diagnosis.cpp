#include "gateway/diagnosis/diagnosis.hpp"

#include <algorithm>

#include "gateway/diagnosis/damage_findings.hpp"
#include "gateway/diagnosis/histories.hpp"
#include "gateway/diagnosis/keeper_findings.hpp"
#include "gateway/diagnosis/moves.hpp"
#include "gateway/diagnosis/primary_spread.hpp"
#include "gateway/diagnosis/quota_findings.hpp"
#include "gateway/diagnosis/release_findings.hpp"
#include "gateway/diagnosis/transaction_findings.hpp"
#include "gateway/diagnosis/zone_findings.hpp"
#include "messages/compat.hpp"
#include "messages/repair.hpp"
#include "messages/size_text.hpp"
#include "topology/endpoint.hpp"
#include "topology/lineage.hpp"
#include "topology/members.hpp"
#include "topology/min_in_sync.hpp"
#include "topology/plan.hpp"

namespace dkv {

namespace {

std::string text_of(std::uint64_t number) { return std::to_string(number); }

using Findings = std::vector<std::string>;

/// Also true for about a second after the node has died.
bool is_heard_by_others(const ClusterView& view, const NodeInfo& node) {
  return view.reached_by(node.name) > 0 ||
         std::ranges::any_of(view.topology->shards, [&](const ShardInfo& shard) {
           return view.server_of(shard.id) != nullptr &&
                  view.sync_state(shard, node.id) == SyncState::in_sync;
         });
}

// ---- nodes and their copies

/// Empty unless the cluster could remove the node as it is now.
std::string way_to_replace(const ClusterView& view, const NodeInfo& node) {
  const auto& shards = view.topology->shards;
  const bool is_needed = std::any_of(shards.begin(), shards.end(), [&](const ShardInfo& shard) {
    return is_member(shard, node.id) &&
           (view.server_of(shard.id) == nullptr || lacks_repair_source(view, shard));
  });
  if (is_needed || !view.has_register_majority()) return {};
  return " If it is permanently lost, join a new node, then run: distrikv node remove " + node.name;
}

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

void add_node_problems(const ClusterView& view, const Answer& answer, Findings& problems) {
  const std::string& name = answer.node->name;
  if (!answer.status && answer.status.error().code == Errc::in_use) {
    problems.push_back(name + " is down: " + answer.status.error().message +
                       ". Stop that process and start " + name + ".");
    return;
  }
  if (!answer.status && (answer.status.error().code == Errc::unauthenticated ||
                         answer.status.error().code == Errc::forbidden)) {
    problems.push_back(
        name + " cannot be checked with these credentials: " + answer.status.error().message +
        ". If the fault is the node's, restart it with the current --credentials folder and the "
        "other nodes' --security.");
    return;
  }
  if (!answer.status) {
    const std::string duties = duties_of(*view.topology, answer.node->id);
    const auto endpoint = parse_endpoint(answer.node->rpc);
    const bool has_host_name = endpoint && !parse_address(endpoint->host);  // which may not resolve
    problems.push_back(
        name + " is unreachable at " + answer.node->rpc + (duties.empty() ? "" : " (" + duties + ")") +
        (has_host_name ? ": " + answer.status.error().message : "") +
        ". Start it if it is down (distrikvd --node " + name + " ...), or check its log and the network." +
        (is_heard_by_others(view, *answer.node)
             ? " Other nodes have just heard from it. If it still runs, it may be too slow to answer: check "
               "its disk and its load. If it runs behind NAT, name its published rpc port with --node, or "
               "run this command on a node."
             : "") +
        given_up_warning(*view.topology, answer.node->id) + way_to_replace(view, *answer.node));
    return;
  }
  for (const std::string& problem : answer.status->problems) {
    if (!problem.starts_with(kKeptFolder)) problems.push_back("node " + name + ": " + problem);
  }
  if (answer.status->isolated) {
    problems.push_back(name +
                       " is isolated: it cannot reach a majority of the keepers, so it receives no topology "
                       "changes and cannot become primary. Check the network to their peer ports" +
                       (answer.status->security && answer.status->security->certificate_expires != 0
                            ? ", and that all nodes have the same node.key and a matching --security."
                            : "."));
  } else if (!answer.status->ready && answer.status->members.empty()) {
    problems.push_back(name + " is starting: it has not received the topology yet.");
  } else if (answer.status->topology_version != view.topology->version) {
    problems.push_back(name + " has topology version " + text_of(answer.status->topology_version) +
                       ", but the latest is " + text_of(view.topology->version) +
                       ". If it does not catch up within a few seconds, check its log.");
  }
}

/// Requires a copy without damage, which damage_problems() reports.
std::string problem_of(const std::string& node, const MemberStatus& member) {
  if (member.ready && member.problem.empty()) return {};
  const std::string where = describe_copy(node, member) + ": ";
  // A failover does not help: the full copy stays in sync, or the primary leaves its disk by itself (G4).
  if (is_read_only(member))
    return where + member.problem + (member.is_volatile ? "." : ". Free disk space or delete keys.") +
           " To see which prefixes use the space, run: distrikv usage";
  if (compat::lacks_copies(member)) {
    const auto in_sync = std::count_if(member.replicas.begin(), member.replicas.end(),
                                       [](const ReplicaStatus& one) { return one.in_sync; });
    return where + member.problem +
           ". Reads continue. Start its replicas, or add one on another node with shard add-copy. To accept "
           "writes on fewer copies, run: distrikv min-in-sync " +
           std::to_string(in_sync + 1);
  }
  if (!member.problem.empty()) return where + member.problem;
  if (compat::state_of(member) == compat::State::copying) {
    return where + "receiving a snapshot from the primary: " + text_of(member.copied_records) +
           " records so far, " + text_of(member.copied_bytes >> 20) +
           " MiB. It serves no reads until the snapshot is complete.";
  }
  if (compat::state_of(member) == compat::State::failed)
    return where + "failed. Check the node's log, then restart the node.";
  return where + "not ready yet (" + member.state + "). If this persists, check the node's log.";
}

// ---- shards

/// Of a shard that is served: what is wrong with its replicas, beyond what each says of itself.
void add_replica_problems(const ClusterView& view, const ShardInfo& shard, const MemberStatus& primary,
                          Findings& problems) {
  std::vector<std::string> in_sync;
  for (const ReplicaStatus& replica : primary.replicas) {
    if (replica.in_sync) in_sync.push_back(replica.node);
    const NodeInfo* node = view.topology->find_node(replica.node);
    // Of a node that is down all is said already.
    if (replica.heard || node == nullptr || !view.answers_at(node->id)) continue;
    problems.push_back("the primary of shard " + shard.name + " has not heard from its replica " +
                       replica.node +
                       " since it became primary. Check that they can reach each other's peer ports.");
  }
  if (primary.replicas.empty()) return;
  for (const ReplicaStatus& replica : primary.replicas) {
    const NodeInfo* node = view.topology->find_node(replica.node);
    const MemberStatus* copy = node == nullptr ? nullptr : view.member(node->id, shard.id);
    // Of others all is said already.
    if (replica.in_sync || in_sync.empty() || !replica.heard || copy == nullptr || is_damaged(*copy) ||
        !problem_of(replica.node, *copy).empty())
      continue;
    problems.push_back(
        "shard " + shard.name + ": the replica on " + replica.node +
        " is not in sync yet, so it cannot take over. It joins the in-sync set once it has caught up.");
  }
  if (!in_sync.empty() || copies_for_write(*view.topology, shard) > 1) return;
  problems.push_back("shard " + shard.name +
                     ": no replica is in sync, so new writes are stored only on the primary and failover is "
                     "not possible." +
                     (is_damaged(primary) ? "" : " Running replicas catch up automatically."));
}

/// The copies of a shard that nobody serves, by what becomes of them.
struct Copies {
  std::vector<std::string> heirs;      // in sync: they take over
  std::vector<std::string> needed;     // do not answer, and may have everything
  std::vector<std::string> silent;     // do not answer
  bool compare = false;                // they are finding out who has most
  const NodeInfo* best = nullptr;      // for an operator to go on with
  const MemberStatus* most = nullptr;  // what that one has
};

Copies copies_of(const ClusterView& view, const ShardInfo& shard) {
  Copies copies;
  for (const Answer& answer : view.answers) {
    const NodeId node = answer.node->id;
    if (!is_member(shard, node)) continue;
    const bool is_in_sync = node == shard.primary || contains(shard.in_sync, node);
    const MemberStatus* copy = view.member(node, shard.id);
    if (copy == nullptr) {
      copies.silent.push_back(answer.node->name);
      if (is_in_sync) copies.needed.push_back(answer.node->name);
      continue;
    }
    if (is_damaged(*copy)) continue;
    copies.compare = copies.compare || compat::state_of(*copy) == compat::State::comparing;
    // One that compares may be waiting for a node that never returns.
    const bool can_lead = !waits_for_operator(*copy) && compat::state_of(*copy) != compat::State::comparing &&
                          compat::state_of(*copy) != compat::State::failed;
    if (contains(shard.in_sync, node) && can_lead) copies.heirs.push_back(answer.node->name);
    const bool is_whole =
        compat::state_of(*copy) != compat::State::copying && compat::state_of(*copy) != compat::State::failed;
    if (is_whole && (copies.best == nullptr || is_ahead(shard, *copy, *copies.most))) {
      copies.best = answer.node;
      copies.most = copy;
    }
  }
  return copies;
}

/// The command that promotes the best replica. Empty if no suitable one is reachable. A damaged one is not.
std::string promote_command(const ClusterView& view, const ShardInfo& shard) {
  const NodeInfo* server = view.server_of(shard.id);
  if (server != nullptr && is_damaged(*view.member(server->id, shard.id))) return {};
  const NodeInfo* best = server != nullptr ? server : copies_of(view, shard).best;
  if (best == nullptr) return {};
  return "distrikv promote " + shard.name + " --to " + best->name +
         (view.has_register_majority() ? "" : " --give-up-missing") + " --force";
}

/// For a shard none of whose nodes answers: how to serve its slots again. Empty if that is not possible now.
std::string way_to_restart_empty(const ClusterView& view, const ShardInfo& shard) {
  const auto answers = [&](NodeId node) { return view.answers_at(node); };
  const std::vector<std::string> nodes = view.available_nodes();
  if (answers(shard.primary) || std::any_of(shard.replicas.begin(), shard.replicas.end(), answers) ||
      nodes.empty() || view.slots_of(shard.id) == 0 || !view.has_register_majority())
    return {};
  return " If all its nodes are permanently lost, so are its keys. To continue with an empty shard, run "
         "distrikv shard add-copy " +
         shard.name + " " + nodes.front() + ", then distrikv promote " + shard.name + " --to " +
         nodes.front() + " --force";
}

/// What brings a shard back that nobody serves.
std::string way_back(const ClusterView& view, const ShardInfo& shard) {
  if (lacks_repair_source(view, shard)) return "until it has a sound copy.";
  const Copies copies = copies_of(view, shard);
  const std::string promote = promote_command(view, shard);
  const std::string then =
      promote.empty() ? "." : ", run: " + promote + " (shows what would be lost and asks for confirmation).";
  const MemberStatus* primary = view.member(shard.primary, shard.id);
  if (primary != nullptr && is_damaged(*primary)) primary = nullptr;
  if (primary != nullptr && !waits_for_operator(*primary) &&
      compat::state_of(*primary) != compat::State::comparing)
    return view.has_register_majority() ? "until its primary " + view.name_of(shard.primary) + " is ready."
                                        : "until a majority of the keepers is reachable.";
  if (!copies.heirs.empty() && (primary == nullptr || waits_for_operator(*primary))) {
    if (!view.has_register_majority()) return "until a majority of the keepers is reachable.";
    return "until an in-sync replica (" + list(copies.heirs) +
           ") takes over, normally within two seconds. If this persists, check that it can reach a majority "
           "of the keepers.";
  }
  if (!copies.silent.empty()) {
    const auto& down = copies.needed.empty() ? copies.silent : copies.needed;
    const std::string way =
        (copies.needed.empty() ? "until all its replicas can be compared: start "
                               : "until its primary or an in-sync replica is back: start ") +
        list(down) + ".";
    return promote.empty() ? way + way_to_restart_empty(view, shard)
                           : way + " Only if " + (down.size() == 1 ? "it is" : "all of them are") +
                                 " permanently lost" + then;
  }
  if (copies.compare) return "until its replicas have compared their logs, which takes a few seconds.";
  if (copies.most != nullptr && copies.most->durable == Seq{})
    return "until you promote a replica: all its replicas are empty. If no node with its data can be "
           "restored" +
           then;
  if (const std::string histories = describe_histories(view, shard); !histories.empty() && !promote.empty()) {
    return "until you promote a replica: its replicas have diverged (" + histories +
           "). Choose the same history for every shard; the other's writes are set aside. To keep the one "
           "with the highest epoch" +
           then;
  }
  return "until you promote a replica: its replicas have diverged or were replaced" +
         (copies.best == nullptr ? "" : ". To use the longest log, which may not be the latest, on " + copies.best->name) + then;
}

void add_shard_problems(const ClusterView& view, const ShardInfo& shard, Findings& problems) {
  for (const Answer& answer : view.answers) {
    const bool is_current = answer.status && answer.status->topology_version == view.topology->version;
    if (is_current && is_member(shard, answer.node->id) && view.member(answer.node->id, shard.id) == nullptr)
      problems.push_back(answer.node->name + " has not started its replica of shard " + shard.name +
                         ". If this persists, check its log.");
  }
  const NodeInfo* server = view.server_of(shard.id);
  if (server == nullptr) {
    const std::string what =
        view.slots_of(shard.id) > 0 ? " is unavailable " : " has no slots and cannot receive any ";
    const bool can_go = view.slots_of(shard.id) == 0 && !view.answers_at(shard.primary);
    problems.push_back("shard " + shard.name + what + way_back(view, shard) +
                       (can_go ? " To remove it: distrikv shard remove " + shard.name : ""));
    return;
  }
  add_replica_problems(view, shard, *view.member(server->id, shard.id), problems);
}

// ---- keepers

bool reaches(const NodeStatus& status, const std::string& keeper) {
  return std::any_of(status.keepers.begin(), status.keepers.end(),
                     [&](const KeeperStatus& seen) { return seen.node == keeper && seen.reached; });
}

/// A node that does not count its own keeper yet has no network problem.
bool is_being_admitted(const ClusterView& view, const Keeper& keeper) {
  return std::any_of(view.answers.begin(), view.answers.end(), [&](const Answer& answer) {
    return answer.node->id == keeper.node && answer.status && !answer.status->isolated &&
           !reaches(*answer.status, answer.node->name);
  });
}

void add_missing_keepers(const ClusterView& view, const std::vector<std::string>& missing,
                         Findings& problems) {
  const std::vector<Keeper>& keepers = view.topology->keepers;
  const std::size_t alive = keepers.size() - missing.size();
  const std::string who = (missing.size() == 1 ? "keeper " : "keepers ") + list(missing) +
                          (missing.size() == 1 ? " is unreachable" : " are unreachable");
  const std::string count = text_of(alive) + " of " + text_of(keepers.size());
  const auto& shards = view.topology->shards;
  // A missing node may have the last sound copy of a shard.
  const bool needs_their_data =
      std::ranges::any_of(shards, [&](const ShardInfo& shard) { return lacks_repair_source(view, shard); });
  if (view.has_register_majority()) {
    problems.push_back(who + ": " + count + " remain, and a majority is " + text_of(keepers.size() / 2 + 1) +
                       (needs_their_data
                            ? ". Start it with its data folder."
                            : ". Start it; one with an empty data folder is admitted within seconds."));
    return;
  }
  const std::vector<std::string> silent = view.silent_nodes();
  std::string way =
      who + ": " +
      (alive > keepers.size() / 2 ? "no node reaches a majority" : count + " is not a majority") +
      ", so the topology cannot change. Shards keep their primaries, and no replica can take over. ";
  if (silent.empty()) {
    way += "All nodes are running. If this persists, check the network between the peer ports.";
  } else {
    way += "Start " + list(silent) + " with " +
           (silent.size() == 1 ? "its data folder" : "their data folders") + ".";
    const auto with_copy = std::find_if(shards.begin(), shards.end(), [&](const ShardInfo& shard) {
      return !promote_command(view, shard).empty();
    });
    if (with_copy != shards.end()) {
      way += " Only if " + std::string(silent.size() == 1 ? "it is" : "they are") +
             " permanently lost, run: " + promote_command(view, *with_copy) +
             " (shows what would be lost and asks for confirmation).";
      if (needs_their_data) way += " That may abandon the last sound copy of a damaged shard.";
    }
  }
  problems.push_back(std::move(way));
}

void add_keeper_problems(const ClusterView& view, Findings& problems) {
  const std::vector<Keeper>& keepers = view.topology->keepers;
  std::vector<std::string> missing;
  for (const Keeper& keeper : keepers) {
    const std::string& name = view.name_of(keeper.node);
    if (view.reached_by(name) == 0) {
      missing.push_back(name);
      continue;
    }
    if (is_being_admitted(view, keeper)) {
      problems.push_back("keeper " + name +
                         " is being admitted. If that takes more than a few seconds, check its log.");
      continue;
    }
    for (const Answer& answer : view.answers) {
      if (!answer.status || answer.status->isolated || reaches(*answer.status, name)) continue;
      problems.push_back(answer.node->name + " cannot reach the keeper on " + name +
                         ". If this persists, check the network between their peer ports.");
    }
  }
  if (!missing.empty()) add_missing_keepers(view, missing, problems);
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

/// Reports each removal whose next step would be refused.
void add_removal_problems(const ClusterView& view, Findings& problems) {
  KeeperFolders answering;
  for (const Answer& answer : view.answers) {
    if (answer.status) answering[answer.node->id] = 1;  // any folder will do, as the step is not proposed
  }
  for (const NodeId node : view.topology->leaving) {
    const std::string& name = view.name_of(node);
    const auto step = next_step(*view.topology, {rpc::ControlAction::remove_node, "", name}, answering);
    if (step) continue;
    problems.push_back("the removal of " + name + " cannot finish: " + step.error().message +
                       ". To keep the node instead: " + add_node_command(*view.topology->find_node(node)));
  }
}

Findings problems_of(const ClusterView& view) {
  // The other findings follow from this one, and their advice would mislead.
  if (const auto lost = find_lost_keepers(view); lost && view.silent_nodes().empty()) return {lost->problem};
  Findings problems = damage_problems(view);
  for (const Answer& answer : view.answers) {
    add_node_problems(view, answer, problems);
    if (!answer.status) continue;
    for (const MemberStatus& member : answer.status->members) {
      if (is_damaged(member)) continue;
      if (auto problem = problem_of(answer.node->name, member); !problem.empty())
        problems.push_back(std::move(problem));
    }
  }
  add_keeper_problems(view, problems);
  add_removal_problems(view, problems);
  for (const ShardInfo& shard : view.topology->shards) add_shard_problems(view, shard, problems);
  return problems;
}

// ---- notices

/// A shard that has no share of the slots yet, or is to have none any more.
std::string zero_weight_notice(const ClusterView& view, const ShardInfo& shard) {
  const std::string& name = shard.name;
  const std::size_t slots = view.slots_of(shard.id);
  const SlotMap& goal = view.topology->goal;
  const bool keeps_some = std::find(goal.begin(), goal.end(), shard.id) != goal.end();
  // The topology does not record the weight that the shard had, or was to get.
  constexpr const char* kWeightAdvice = " (with weight 1, unless you add --weight N).";
  std::string text = "Shard " + name;
  if (slots == 0) {
    text +=
        " has no slots: it is being added or removed. If that command was interrupted, run it again: "
        "distrikv shard remove " +
        name + ", or distrikv shard add " + name + " " + view.name_of(shard.primary);
    for (const NodeId replica : shard.replicas) text += " " + view.name_of(replica);
    if (shard.store == StoreKind::memory) text += " --volatile";
    text += kWeightAdvice;
  } else if (!keeps_some) {
    text += " is being removed and still has " + text_of(slots) +
            " slots. To finish, run: distrikv shard remove " + name;
  } else {
    text += " was being removed and still has " + text_of(slots) +
            " slots: migration was stopped. To continue, run: distrikv rebalance. To keep the shard, run: "
            "distrikv shard add " +
            name + " " + view.name_of(shard.primary) + kWeightAdvice;
  }
  return text;
}

/// Giving up nodes can leave a single keeper, and no others are appointed automatically.
void add_keeper_notice(const ClusterView& view, Findings& notices) {
  const Topology& topology = *view.topology;
  if (topology.keepers.size() > 1 || !has_register_restarted(topology)) return;
  const std::string& keeper = view.name_of(topology.keepers.front().node);
  std::vector<std::string> others = view.available_nodes();
  if (std::erase(others, keeper) == 0 || others.size() < 2) return;
  notices.push_back(keeper +
                    " is the only keeper: no failover is possible while it is down. To have three, run: "
                    "distrikv node keepers " +
                    keeper + " " + others[0] + " " + others[1]);
}

/// These often pass by themselves.
void add_capacity_notices(const Answer& node, Findings& notices) {
  constexpr std::uint64_t kNotableUnusedBytes = std::uint64_t{128} << 20;
  if (!node.status || !node.status->usage) return;
  const std::string& name = node.node->name;
  if (const NodeUsage& usage = *node.status->usage; usage.memory_used > usage.memory_budget) {
    notices.push_back("Node " + name + " uses " + format_size(usage.memory_used) +
                      " of memory, above its budget of " + format_size(usage.memory_budget) +
                      ". If this lasts, raise --memory or move shards to other nodes.");
  }
  if (const auto& threads = node.status->threads; threads && !threads->advice.empty())
    notices.push_back("On node " + name + ", " + threads->advice);
  for (const MemberStatus& member : node.status->members) {
    const ShardUsage& usage = member.usage;
    if (usage.is_compacting || is_damaged(member) ||
        usage.allocated_bytes < 3 * usage.live_bytes + kNotableUnusedBytes)
      continue;
    notices.push_back("Shard " + member.shard_name + " on " + name + " has " +
                      format_size(usage.allocated_bytes - usage.live_bytes) +
                      " of unused disk space. To free it now, run: distrikv compact --shard " +
                      member.shard_name + " --on " + name);
  }
}

/// Behind NAT, this machine may not reach the addresses that the topology gives to clients.
Findings address_warnings(const ClusterView& view) {
  Findings warnings;
  for (const Answer& answer : view.answers) {
    const NodeInfo& node = *answer.node;
    if (answer.status && !answer.detour.empty()) {
      warnings.push_back(node.name + " answers at " + answer.detour + ", but not at its client address " +
                         node.rpc + ". Other commands and the client libraries cannot use it from here.");
    }
  }
  return warnings;
}

Findings notices_of(const ClusterView& view) {
  const Topology& topology = *view.topology;
  Findings notices;
  add_keeper_notice(view, notices);
  for (const Answer& node : view.answers) add_capacity_notices(node, notices);
  for (const Move& move : moves_of(view)) notices.push_back("Migrating " + describe(move) + ".");
  if (const std::string rate = describe_rate(topology); !rate.empty())
    notices.push_back("Migration is " + rate + ". For normal speed, run: distrikv rebalance --resume");
  for (const ShardInfo& shard : topology.shards) {
    if (shard.weight == 0) notices.push_back(zero_weight_notice(view, shard));
    if (shard.store == StoreKind::memory)
      notices.push_back("Shard " + shard.name +
                        " is volatile: its data is in memory only, and is lost if all its nodes stop.");
  }
  for (const NodeId id : topology.leaving) {
    const std::string& name = view.name_of(id);
    const std::string duties = duties_of(topology, id);
    notices.push_back("Node " + name + " is being removed" + (duties.empty() ? "" : " and is still ") +
                      duties + ". To finish, run: distrikv node remove " + name);
  }
  return notices;
}

}  // namespace

Diagnosis diagnose(const ClusterView& view, std::uint64_t now_ms) {
  const auto& shards = view.topology->shards;
  const bool is_writable = std::all_of(shards.begin(), shards.end(), [&](const ShardInfo& shard) {
    return view.takes_writes(shard.id) || view.slots_of(shard.id) == 0;
  });
  Findings warnings = zone_warnings(view);
  for (std::string& warning : address_warnings(view)) warnings.push_back(std::move(warning));
  for (std::string& warning : kept_folder_warnings(view)) warnings.push_back(std::move(warning));
  for (std::string& warning : scrub_warnings(view, now_ms)) warnings.push_back(std::move(warning));
  Diagnosis diagnosis{problems_of(view), notices_of(view), is_writable, std::move(warnings)};
  add_spread_notice(view, diagnosis);
  add_transaction_findings(view, diagnosis);
  add_quota_findings(view, diagnosis);
  add_release_findings(view, diagnosis);
  return diagnosis;
}

}  // namespace dkv
