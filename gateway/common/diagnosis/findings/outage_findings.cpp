#include "gateway/common/diagnosis/findings/outage_findings.hpp"

#include <algorithm>
#include <set>

#include "gateway/common/diagnosis/advice/down_nodes.hpp"
#include "gateway/common/diagnosis/advice/node_choice.hpp"
#include "gateway/common/diagnosis/findings/damage_findings.hpp"
#include "gateway/common/diagnosis/measures/histories.hpp"
#include "gateway/common/diagnosis/measures/write_risk.hpp"
#include "messages/compat.hpp"
#include "topology/members.hpp"
#include "topology/min_in_sync.hpp"
#include "topology/stand_ins.hpp"
#include "topology/zones.hpp"

namespace dkv {

namespace {

// ---- shards

/// Of a primary with too few copies in sync. A lower minimum is advised only if the running ones cannot meet
/// it.
Finding shortage_problem(const ClusterView& view, const ShardInfo& shard, const NodeInfo& server) {
  const MemberStatus& primary = *view.member(server.id, shard.id);
  Finding finding{.code = FindingCode::too_few_copies,
                  .subject = {.shard = shard.name},
                  .what = describe_copy(server.name, primary) + ": " + primary.problem + ".",
                  .impact = {"Reads continue."}};
  // With a minimum of two, every added shard begins like this.
  if (view.slots_of(shard.id) == 0) {
    finding.code = FindingCode::new_shard_unavailable;
    finding.impact = {"No key is affected."};
  }
  std::vector<std::string> running;
  for (const NodeId node : shard.replicas) {
    if (view.answers_at(node) && !contains(shard.in_sync, node)) running.push_back(view.name_of(node));
  }
  if (copies_in_sync(shard) + running.size() < copies_for_write(*view.topology, shard)) {
    if (!view.has_register_majority()) {  // both commands below change the topology
      finding.actions = {{"Start its replicas."}};
      return finding;
    }
    finding.actions = {
        {.text = "Start its replicas, or add one on another node with shard add-copy."},
        {.text = "To accept writes on fewer copies, run:",
         .command = AdvisedCommand::for_cluster({"min-in-sync", std::to_string(copies_in_sync(shard))}),
         .risk = Risk::lasting}};
    return finding;
  }
  finding.automatic = {"Writes resume when enough replicas have caught up."};
  if (!running.empty()) {
    finding.actions.push_back({"If this persists, check the disk of " + list(running) +
                               ", and the network and MTU of " + server.name + "."});
  }
  return finding;
}

/// The outage, or else a running node whose problem keeps the replicas out of sync.
std::optional<Cause> cause_of_shortage(const ClusterView& view, const ShardInfo& shard,
                                       const Diagnosis& diagnosis) {
  if (auto outage = outage_of(view, shard)) return outage;
  const std::string& primary = view.name_of(shard.primary);
  const auto problem = diagnosis.nodes.find(primary);
  if (problem != diagnosis.nodes.end() && problem->second.ailments.contains(Ailment::bad_link))
    return Cause{primary};
  for (const NodeId node : shard.replicas) {
    if (!contains(shard.in_sync, node) && diagnosis.nodes.contains(view.name_of(node)))
      return Cause{view.name_of(node)};
  }
  return {};
}

/// The copies of a shard that nobody serves, by what becomes of them.
struct Copies {
  std::vector<std::string> heirs;      // in sync: they take over
  std::vector<std::string> needed;     // do not answer, and may have everything
  std::vector<std::string> silent;     // do not answer
  bool compare = false;                // they are finding out who has most
  bool are_whole = true;               // none that answers is damaged, failed or partial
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
    const bool is_whole = !is_damaged(*copy) && compat::state_of(*copy) != compat::State::copying &&
                          compat::state_of(*copy) != compat::State::failed;
    copies.are_whole = copies.are_whole && is_whole;
    if (is_damaged(*copy)) continue;
    copies.compare = copies.compare || compat::state_of(*copy) == compat::State::comparing;
    // One that compares may be waiting for a node that never returns.
    const bool can_lead = !waits_for_operator(*copy) && compat::state_of(*copy) != compat::State::comparing &&
                          compat::state_of(*copy) != compat::State::failed;
    if (contains(shard.in_sync, node) && can_lead) copies.heirs.push_back(answer.node->name);
    if (is_whole && (copies.best == nullptr || is_ahead(view, shard, node, copies.best->id))) {
      copies.best = answer.node;
      copies.most = copy;
    }
  }
  return copies;
}

/// The node to continue with. Null if no suitable copy is reachable. A damaged one is not.
const NodeInfo* best_survivor(const ClusterView& view, const ShardInfo& shard) {
  const NodeInfo* server = view.server_of(shard.id);
  if (server == nullptr) return copies_of(view, shard).best;
  return is_damaged(*view.member(server->id, shard.id)) ? nullptr : server;
}

/// Empty if there is no best_survivor().
AdvisedCommand promote_command(const ClusterView& view, const ShardInfo& shard) {
  const NodeInfo* best = best_survivor(view, shard);
  if (best == nullptr) return {};
  AdvisedCommand::Words words{"promote", shard.name, "--to", best->name};
  if (!view.has_register_majority()) words.emplace_back("--give-up-missing");
  words.emplace_back("--force");
  return AdvisedCommand::for_cluster(std::move(words));
}

/// Does nothing without a command.
void advise_promotion(Finding& finding, const std::string& condition, const AdvisedCommand& command) {
  if (command.empty()) return;
  finding.actions.push_back(
      {condition + ", run:", command, "shows what would be lost and asks for confirmation", Risk::data_loss});
}

std::string only_if_lost(const std::vector<std::string>& nodes) {
  return "Only if " + list(nodes) + (nodes.size() == 1 ? " is" : " are") + " permanently lost";
}

/// Advises `recover`, unless recover_command() is empty. `shard` is the one that the finding is about, if
/// any.
bool advise_recovery(const ClusterView& view, const ShardInfo* shard, Finding& finding) {
  const AdvisedCommand command = recover_command(view);
  std::set<std::string> best;
  for (const ShardInfo& one : view.topology->shards) {
    if (const NodeInfo* node = shard == nullptr || shard == &one ? best_survivor(view, one) : nullptr)
      best.insert(node->name);
  }
  if (command.empty() || best.empty()) return false;
  const std::string copies = shard != nullptr ? "copy of shard " + shard->name + " is" : "copies are";
  finding.actions.push_back({only_if_lost(down_nodes(view)) + ", run:", command,
                             "shows what would be lost and asks for confirmation; the best remaining " +
                                 copies + " on " + list_briefly({best.begin(), best.end()}),
                             Risk::data_loss});
  return true;
}

/// For a shard none of whose nodes answers: how to serve its slots again, if that is possible now.
void advise_empty_restart(const ClusterView& view, const ShardInfo& shard, Finding& finding) {
  const auto answers = [&](NodeId node) { return view.answers_at(node); };
  if (answers(shard.primary) || std::ranges::any_of(shard.replicas, answers) ||
      view.slots_of(shard.id) == 0 || !view.has_register_majority())
    return;
  const NodeSurvey nodes = survey_of(view);
  const auto place =
      choose_place(Capacity(*view.topology, nodes), {.shard = &shard, .tolerated = NodeObstacle::sick});
  if (!place) return;
  const std::string& node = view.name_of(place->node);
  auto command = AdvisedCommand::for_cluster({"shard", "add-copy", shard.name, node})
                     .then({"promote", shard.name, "--to", node, "--force"});
  if (const auto lost = copy_to_give_up(*view.topology, shard))
    command = command.then({"shard", "remove-copy", shard.name, view.name_of(*lost)});
  finding.actions.push_back(
      {.text = "If all nodes of shard " + shard.name +
               " are permanently lost, so are its keys. To continue with an empty shard, run:",
       .command = std::move(command),
       .risk = Risk::data_loss});
}

// Each of the next three adds the way back to `finding`, and returns what the shard waits for.

std::string await_silent_copies(const ClusterView& view, const ShardInfo& shard, const Copies& copies,
                                Finding& finding) {
  const auto& down = copies.needed.empty() ? copies.silent : copies.needed;
  finding.impact.push_back("Its latest writes may be only on " + list(down) + ".");
  finding.automatic = {"The cluster waits, because a failover could lose writes."};
  finding.actions = start_remedies(view, down);
  finding.cause = outage_of(view, shard);
  // Without a majority, `recover` comes first. But it never chooses an empty or partial copy, or between
  // histories.
  const bool is_choice_clear = copies.are_whole && copies.most != nullptr && copies.most->durable != Seq{} &&
                               describe_histories(view, shard).empty();
  if (!((is_choice_clear || !view.has_register_majority()) && advise_recovery(view, &shard, finding)))
    advise_promotion(finding, only_if_lost(down), promote_command(view, shard));
  advise_empty_restart(view, shard, finding);
  return copies.needed.empty() ? "all its replicas can be compared"
                               : "its primary or an in-sync replica is back";
}

std::string await_promotion(const ClusterView& view, const ShardInfo& shard, const Copies& copies,
                            Finding& finding) {
  const AdvisedCommand promote = promote_command(view, shard);
  finding.automatic = {"The cluster waits, because any choice could lose writes."};
  if (copies.most != nullptr && copies.most->durable == Seq{}) {
    advise_promotion(finding, "If no node with its data can be restored", promote);
    return "you promote a replica: all its replicas are empty";
  }
  if (const std::string histories = describe_histories(view, shard); !histories.empty() && !promote.empty()) {
    finding.details.push_back(histories + ".");
    finding.details.emplace_back(
        "Two histories have met: machines were rolled back, or old data folders have returned.");
    finding.actions.push_back({"Choose the same history for every shard; the other's writes are set aside."});
    advise_promotion(finding,
                     is_rollback(view, shard) ? "To keep that of " + copies.best->name
                                              : "To keep the one with the highest epoch",
                     promote);
    return "you promote a replica: its replicas have diverged";
  }
  if (copies.best != nullptr) {
    advise_promotion(finding, "To use the longest log, which may not be the latest, on " + copies.best->name,
                     promote);
  }
  return "you promote a replica: its replicas have diverged or were replaced";
}

std::string await_service(const ClusterView& view, const ShardInfo& shard, Finding& finding) {
  if (lacks_repair_source(view, shard)) return "it has a sound copy";
  const Copies copies = copies_of(view, shard);
  const MemberStatus* primary = view.member(shard.primary, shard.id);
  // A primary that was rolled back to a partial snapshot has no source to finish it from.
  const bool has_primary = primary != nullptr && !is_damaged(*primary) && !waits_for_operator(*primary) &&
                           compat::state_of(*primary) != compat::State::copying;
  const bool is_starting = has_primary && compat::state_of(*primary) != compat::State::comparing;
  if (is_starting || (!has_primary && !copies.heirs.empty())) {
    const WriteRisk risk = write_risk(view, shard);
    if (risk == WriteRisk::no) finding.impact.emplace_back("A running node has every committed write.");
    if (risk == WriteRisk::unknown)
      finding.impact.push_back(describe_unknown_risk(view, "shard " + shard.name));
    finding.cause = outage_of(view, shard);
    if (!view.has_register_majority()) return "a majority of the keepers is reachable";
    if (is_starting) return "its primary " + view.name_of(shard.primary) + " is ready";
    finding.automatic = {"The failover normally takes less than two seconds."};
    finding.actions.push_back(
        {"If this persists, check that the replica can reach a majority of the keepers."});
    return "an in-sync replica (" + list(copies.heirs) + ") takes over";
  }
  if (!copies.silent.empty()) return await_silent_copies(view, shard, copies, finding);
  if (copies.compare) return "its replicas have compared their logs, which takes a few seconds";
  return await_promotion(view, shard, copies, finding);
}

Finding unserved_shard_problem(const ClusterView& view, const ShardInfo& shard) {
  const std::size_t slots = view.slots_of(shard.id);
  Finding finding{slots > 0 ? FindingCode::shard_unavailable : FindingCode::new_shard_unavailable,
                  {.shard = shard.name}};
  if (slots > 0) finding.impact.push_back(describe_failing_keys(slots));
  const std::string awaited = await_service(view, shard, finding);
  finding.what = "shard " + shard.name +
                 (slots > 0 ? " is unavailable" : " has no slots and cannot receive any") + " until " +
                 awaited + ".";
  if (slots > 0) return finding;
  finding.impact = {"No key is affected."};
  if (!view.answers_at(shard.primary)) {
    finding.actions.push_back({.text = "To remove shard " + shard.name + ", which has no slots, run:",
                               .command = AdvisedCommand::for_cluster({"shard", "remove", shard.name}),
                               .risk = Risk::lasting});
    std::ranges::stable_sort(finding.actions, {}, &Remedy::risk);
  }
  return finding;
}

// ---- keepers

Finding lost_majority_problem(const ClusterView& view, const std::vector<std::string>& missing) {
  const std::size_t seats = view.topology->keepers.size();
  const std::size_t alive = seats - missing.size();
  Finding finding{
      .code = FindingCode::no_keeper_majority,
      .what =
          (missing.size() == 1 ? "keeper " + list(missing) + " is" : "keepers " + list(missing) + " are") +
          " unreachable: " +
          (alive > seats / 2
               ? "no node reaches a majority."
               : std::to_string(alive) + " of " + std::to_string(seats) + " is not a majority."),
      .impact = {"The topology cannot change. Shards keep their primaries, and no replica can take over."},
      .cause = Cause::outage()};
  const std::vector<std::string> silent = view.silent_nodes();
  if (silent.empty()) {
    finding.details = {"All nodes are running."};
    finding.actions.push_back({"If this persists, check the network between the peer ports."});
    return finding;
  }
  finding.actions = start_remedies(view, silent);
  if (advise_recovery(view, nullptr, finding)) return finding;
  const auto& shards = view.topology->shards;
  const auto with_copy = std::ranges::find_if(
      shards, [&](const ShardInfo& shard) { return !promote_command(view, shard).empty(); });
  if (with_copy == shards.end()) return finding;
  advise_promotion(finding, only_if_lost(silent), promote_command(view, *with_copy));
  if (std::ranges::any_of(shards, [&](const ShardInfo& shard) { return lacks_repair_source(view, shard); }))
    finding.actions.back().note += "; it may abandon the last sound copy of a damaged shard";
  return finding;
}

}  // namespace

void add_outage_findings(const ClusterView& view, Diagnosis& diagnosis) {
  if (const auto missing = view.missing_keepers(); !missing.empty() && !view.has_register_majority())
    diagnosis.add(lost_majority_problem(view, missing));
  for (const ShardInfo& shard : view.topology->shards) {
    const NodeInfo* server = view.server_of(shard.id);
    if (server == nullptr) {
      diagnosis.add(unserved_shard_problem(view, shard));
    } else if (const MemberStatus& primary = *view.member(server->id, shard.id);
               compat::lacks_copies(primary) && !is_damaged(primary)) {
      Finding finding = shortage_problem(view, shard, *server);
      finding.cause = cause_of_shortage(view, shard, diagnosis);
      diagnosis.add(std::move(finding));
    }
  }
}

std::optional<NodeId> copy_to_give_up(const Topology& topology, const ShardInfo& shard) {
  for (const NodeId node : staying_copies(topology, shard)) {
    if (pair_of(shard, node) == nullptr) return node;
  }
  return std::nullopt;
}

std::string describe_unknown_risk(const ClusterView& view, const std::string& shards) {
  const bool may_have_gone_on = !view.has_register_majority() && !down_nodes(view).empty();
  return "It is unknown whether running nodes have the latest writes to " + shards +
         (may_have_gone_on ? ": the others may have gone on without them." : ".");
}

std::string describe_failing_keys(std::size_t slots) {
  if (slots == kSlotCount) return "Requests fail for all keys.";
  const std::size_t percent = std::max<std::size_t>(1, (slots * 100 + kSlotCount / 2) / kSlotCount);
  return "Requests fail for about " + std::to_string(percent) + "% of the keys.";
}

}  // namespace dkv
