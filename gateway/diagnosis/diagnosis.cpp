#include "gateway/diagnosis/diagnosis.hpp"

#include <algorithm>

#include "gateway/diagnosis/damage_findings.hpp"
#include "gateway/diagnosis/histories.hpp"
#include "gateway/diagnosis/keeper_findings.hpp"
#include "gateway/diagnosis/moves.hpp"
#include "gateway/diagnosis/node_findings.hpp"
#include "gateway/diagnosis/primary_spread.hpp"
#include "gateway/diagnosis/quota_findings.hpp"
#include "gateway/diagnosis/release_findings.hpp"
#include "gateway/diagnosis/tolerance.hpp"
#include "gateway/diagnosis/transaction_findings.hpp"
#include "gateway/diagnosis/zone_findings.hpp"
#include "messages/compat.hpp"
#include "messages/repair.hpp"
#include "messages/size_text.hpp"
#include "topology/lineage.hpp"
#include "topology/members.hpp"
#include "topology/min_in_sync.hpp"

namespace dkv {

namespace {

std::string text_of(std::uint64_t number) { return std::to_string(number); }

using Findings = std::vector<std::string>;

// ---- shards

/// Of a primary with too few copies in sync. A lower minimum is advised only if the running ones cannot meet
/// it.
std::string shortage_problem(const ClusterView& view, const ShardInfo& shard, const NodeInfo& server) {
  const MemberStatus& primary = *view.member(server.id, shard.id);
  const std::string text =
      describe_copy(server.name, primary) + ": " + primary.problem + ". Reads continue. ";
  std::vector<std::string> running;
  for (const NodeId node : shard.replicas) {
    if (view.answers_at(node) && !contains(shard.in_sync, node)) running.push_back(view.name_of(node));
  }
  if (copies_in_sync(shard) + running.size() < copies_for_write(*view.topology, shard)) {
    return text +
           "Start its replicas, or add one on another node with shard add-copy. To accept writes on fewer "
           "copies, run: distrikv min-in-sync " +
           text_of(copies_in_sync(shard));
  }
  return text + "Writes resume when enough replicas have caught up." +
         (running.empty() ? ""
                          : " If this persists, check the disk of " + list(running) +
                                ", and the network and MTU of " + server.name + ".");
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

/// An outage has a remedy of its own, so it is not part of a node's problem.
void add_shard_problems(const ClusterView& view, const ShardInfo& shard, Findings& problems) {
  const NodeInfo* server = view.server_of(shard.id);
  if (server == nullptr) {
    const std::string what =
        view.slots_of(shard.id) > 0 ? " is unavailable " : " has no slots and cannot receive any ";
    const bool can_go = view.slots_of(shard.id) == 0 && !view.answers_at(shard.primary);
    problems.push_back("shard " + shard.name + what + way_back(view, shard) +
                       (can_go ? " To remove it: distrikv shard remove " + shard.name : ""));
    return;
  }
  const MemberStatus& primary = *view.member(server->id, shard.id);
  if (compat::lacks_copies(primary) && !is_damaged(primary))
    problems.push_back(shortage_problem(view, shard, *server));
}

// ---- keepers

void add_lost_majority(const ClusterView& view, Findings& problems) {
  const std::vector<Keeper>& keepers = view.topology->keepers;
  const std::vector<std::string> missing = view.missing_keepers();
  if (missing.empty() || view.has_register_majority()) return;
  const std::size_t alive = keepers.size() - missing.size();
  const std::string who = (missing.size() == 1 ? "keeper " : "keepers ") + list(missing) +
                          (missing.size() == 1 ? " is unreachable" : " are unreachable");
  const std::string count = text_of(alive) + " of " + text_of(keepers.size());
  const auto& shards = view.topology->shards;
  // A missing node may have the last sound copy of a shard.
  const bool needs_their_data =
      std::ranges::any_of(shards, [&](const ShardInfo& shard) { return lacks_repair_source(view, shard); });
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

void add_problems(const ClusterView& view, Diagnosis& diagnosis) {
  Findings& problems = diagnosis.problems;
  // The other findings follow from this one, and their advice would mislead.
  if (const auto lost = find_lost_keepers(view); lost && view.silent_nodes().empty())
    return problems.push_back(lost->problem);
  problems = damage_problems(view);
  add_node_findings(view, diagnosis);
  for (const Answer& answer : view.answers) {
    if (!answer.status) continue;
    for (const std::string& problem : answer.status->problems) {
      if (!problem.starts_with(kKeptFolder)) problems.push_back("node " + answer.node->name + ": " + problem);
    }
  }
  add_lost_majority(view, problems);
  for (const ShardInfo& shard : view.topology->shards) add_shard_problems(view, shard, problems);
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
  for (const NodeId id : topology.drained) {
    notices.push_back("Node " + view.name_of(id) +
                      " is drained: it gets no primaries and no new copies. To end that, "
                      "run: distrikv node undrain " +
                      view.name_of(id));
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
  if (std::string warning = single_copy_warning(view); !warning.empty())
    warnings.push_back(std::move(warning));
  Diagnosis diagnosis{{}, notices_of(view), is_writable, std::move(warnings)};
  add_problems(view, diagnosis);
  add_spread_notice(view, diagnosis);
  add_transaction_findings(view, diagnosis);
  add_quota_findings(view, diagnosis);
  add_release_findings(view, diagnosis);
  return diagnosis;
}

}  // namespace dkv
