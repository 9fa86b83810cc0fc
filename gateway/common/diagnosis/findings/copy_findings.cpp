#include "gateway/common/diagnosis/findings/copy_findings.hpp"

#include <algorithm>
#include <map>
#include <optional>
#include <tuple>

#include "gateway/common/diagnosis/advice/down_nodes.hpp"
#include "gateway/common/diagnosis/findings/damage_findings.hpp"
#include "gateway/common/diagnosis/findings/reported_conditions.hpp"
#include "gateway/common/diagnosis/measures/fill_progress.hpp"
#include "gateway/common/diagnosis/measures/tolerance.hpp"
#include "messages/compat.hpp"
#include "topology/members.hpp"
#include "topology/min_in_sync.hpp"
#include "topology/stand_ins.hpp"

namespace dkv {

namespace {

/// Its sentence is `before`, the names of the shards, and `finding.what`. Shards with equal ones share it.
struct CopySymptom {
  std::string before;
  Finding finding;
  bool operator==(const CopySymptom&) const = default;
};

/// What a copy says of itself.
std::optional<CopySymptom> own_symptom(const std::string& node, const MemberStatus& copy,
                                       const std::optional<FillProgress>& fill = {}) {
  const CopyProblem reported = problem_of(copy);
  const std::string& problem = reported.own;
  if (is_damaged(copy) || (copy.ready && (problem.empty() || compat::lacks_copies(copy)))) return {};
  Finding finding = finding_from(FindingCode::copy_problem, reported);
  finding.what.insert(0, ": ");
  if (is_read_only(copy)) {
    // A failover does not help: the full copy stays in sync, or the primary leaves its disk by itself (G4).
    finding.code = FindingCode::disk_full;
    finding.automatic = {"Writes resume when there is free space."};
    finding.actions.push_back(
        {"To see which prefixes use the space, run:", AdvisedCommand::for_cluster({"usage"})});
    if (!copy.is_volatile)
      finding.actions.push_back({.text = "Free disk space or delete keys.", .risk = Risk::lasting});
  } else if (problem.empty() && fill && fill->is_snapshot) {
    finding.code = FindingCode::copy_filling;
    finding.what += "receiving a snapshot from the primary: " + describe(*fill) + ".";
    finding.automatic = {"It serves reads again when the snapshot is complete."};
  } else if (compat::state_of(copy) == compat::State::failed) {
    finding.code = FindingCode::copy_failed;
    if (problem.empty()) {
      finding.what += "failed.";
      finding.actions.push_back({"Check the node's log, then restart the node."});
    }
  } else if (problem.empty()) {
    finding.code = FindingCode::copy_not_ready;
    finding.what += "not ready yet (" + copy.state + (fill ? "): " + describe(*fill) + "." : ").");
    finding.actions.push_back({"If this persists, check the node's log."});
  }
  return CopySymptom{node + (copy.primary ? ", primary of " : ", replica of "), std::move(finding)};
}

/// It covers all shards of the node, because they share one finding.
std::string impact_of_full_disk(const Topology& topology, NodeId node) {
  std::vector<std::string> lacking;
  for (const ShardInfo& shard : topology.shards) {
    if (is_member(shard, node) && has_too_few_in_sync(topology, shard)) lacking.push_back(shard.name);
  }
  if (lacking.empty()) return "Reads and deletes continue.";
  return "Reads continue. Deletes in " + name_shards(lacking) + " are refused until more copies are in sync.";
}

const MemberStatus* serving_copy(const ClusterView& view, const ShardInfo& shard) {
  const NodeInfo* server = view.server_of(shard.id);
  return server != nullptr ? view.member(server->id, shard.id) : nullptr;
}

/// What the primary says of a running replica.
std::optional<CopySymptom> replica_symptom(const ClusterView& view, const ShardInfo& shard,
                                           const std::string& node, const MemberStatus& copy) {
  const MemberStatus* primary = serving_copy(view, shard);
  if (primary == nullptr) return {};
  const auto seen = std::ranges::find(primary->replicas, node, &ReplicaStatus::node);
  if (seen == primary->replicas.end()) return {};
  if (problem_of(copy).cannot_set_aside) return {};  // which is why it is silent
  if (!seen->heard) {
    return CopySymptom{"the primary of ",
                       {.code = FindingCode::replica_not_heard,
                        .what = " has not heard from its replica " + node + " since it became primary.",
                        .actions = {{"Check that they can reach each other's peer ports."}}}};
  }
  if (seen->in_sync || is_damaged(copy) || own_symptom(node, copy)) return {};
  return CopySymptom{"",
                     {.code = FindingCode::replica_behind,
                      .what = ": the replica on " + node + " is not in sync yet, so it cannot take over.",
                      .automatic = {"It joins the in-sync set once it has caught up."},
                      .cause = view.has_register_majority() ? std::nullopt : std::optional(Cause::outage())}};
}

/// The outage, if the copy only waits for the keepers or for a node that is down.
std::optional<Cause> cause_of_waiting(const ClusterView& view, const ShardInfo* shard,
                                      const MemberStatus& copy) {
  const compat::State state = compat::state_of(copy);
  const bool waits = copy.problem.empty()
                         ? state != compat::State::failed && state != compat::State::read_only
                         : state == compat::State::starting || state == compat::State::comparing ||
                               copy.state == "no_lease" || copy.state == "primary_silent";
  if (!waits) return {};
  if (!view.has_register_majority()) return Cause::outage();
  return shard != nullptr && view.server_of(shard->id) == nullptr ? outage_of(view, *shard) : std::nullopt;
}

bool has_bad_link(const Diagnosis& diagnosis, const std::string& node) {
  const auto found = diagnosis.nodes.find(node);
  return found != diagnosis.nodes.end() && found->second.ailments.contains(Ailment::bad_link);
}

/// Whether the replica only lags because of another node: its primary, or the one that it stands in for.
bool lags_for_another(const ClusterView& view, const ShardInfo& shard, NodeId node, const MemberStatus& copy,
                      const Diagnosis& diagnosis) {
  const bool is_cut_off = has_bad_link(diagnosis, view.name_of(shard.primary));
  if (copy.primary || compat::state_of(copy) == compat::State::failed) return false;
  if (copy.state == "primary_silent") return is_cut_off || !view.answers_at(shard.primary);
  return copy.problem.empty() && (is_cut_off || is_stand_in(shard, node));
}

/// Whether other nodes have a sound, current copy of each of its shards, and can admit its keeper again.
bool can_start_empty(const ClusterView& view, NodeId node) {
  const auto& keepers = view.topology->keepers;
  const auto other_keepers = std::ranges::count_if(keepers, [&](const Keeper& keeper) {
    return keeper.node != node && view.reached_by(view.name_of(keeper.node)) > 0;
  });
  if (static_cast<std::size_t>(other_keepers) <= keepers.size() / 2) return false;
  return std::ranges::all_of(view.topology->shards, [&](const ShardInfo& shard) {
    const auto has_sound_copy = [&](const NodeInfo& other) {
      const MemberStatus* copy = view.member(other.id, shard.id);
      return other.id != node && copy != nullptr && has_current_copy(shard, other.id) && !is_damaged(*copy);
    };
    return !is_member(shard, node) ||
           (view.server_of(shard.id) != nullptr && std::ranges::any_of(view.topology->nodes, has_sound_copy));
  });
}

/// Only the operator knows whether other machines were rolled back too (rule N9).
Remedy empty_start_remedy(const std::string& node) {
  return {.text =
              "Or, if no other machine was rolled back and no recovery was forced, the other nodes have "
              "every write: stop " +
              node +
              ". Then start it with an empty data folder, and with --join or its usual --initial-hosts.",
          .risk = Risk::data_loss};
}

enum class ShardService : std::uint8_t { none, reads, writes };

std::string describe_service(ShardService service, std::size_t in_sync, std::size_t wanted,
                             const std::vector<std::string>& names) {
  const std::string shards = as_sentence(name_shards(names));
  const bool is_one = names.size() == 1;
  if (service == ShardService::none) return shards + (is_one ? " is" : " are") + " not served.";
  if (service == ShardService::reads) return shards + (is_one ? " refuses" : " refuse") + " writes.";
  if (in_sync == 1 && wanted > 1) {
    return shards +
           ": no replica is in sync, so new writes are stored only on the primary and failover is not "
           "possible.";
  }
  return shards + (is_one ? " serves" : " serve") + " reads and writes, with " + std::to_string(in_sync) +
         " of " + std::to_string(wanted) + " copies in sync.";
}

}  // namespace

Findings exclusion_symptoms(const ClusterView& view, const std::string& node, const Diagnosis& diagnosis) {
  std::map<std::string, SickReplica> reasons;  // by their text, so that each is shown once
  for (const ShardInfo& shard : view.topology->shards) {
    const MemberStatus* primary = view.member(shard.primary, shard.id);
    if (primary == nullptr || has_bad_link(diagnosis, view.name_of(shard.primary))) continue;
    const SickReplica reason = problem_of(*primary).about(node);
    reasons.emplace(reason.text, reason);
  }
  Findings symptoms;
  for (const auto& [text, reason] : reasons) {
    if (!text.empty()) symptoms.push_back(reason.is_slow ? slow_replica_symptom(node) : finding_from(reason));
  }
  return symptoms;
}

Finding slow_replica_symptom(const std::string& node) {
  return {.code = FindingCode::replica_sick,
          .what = "node " + node + " has been slow or silent.",
          .actions = {{"If this lasts, check its disk and its network."}}};
}

Findings copy_symptoms(const ClusterView& view, const Answer& answer, const Diagnosis& diagnosis) {
  const NodeInfo& node = *answer.node;
  using Group = std::pair<CopySymptom, std::vector<std::string>>;
  std::vector<Group> groups;
  const auto add = [&](const std::optional<CopySymptom>& symptom, const std::string& shard) {
    if (!symptom) return;
    auto group = std::ranges::find(groups, *symptom, &Group::first);
    if (group == groups.end()) group = groups.insert(group, Group{*symptom, {}});
    group->second.push_back(shard);
  };
  for (const MemberStatus& copy : answer.status->members) {
    const ShardInfo* shard = view.topology->find_shard(copy.shard);
    if (shard != nullptr && lags_for_another(view, *shard, node.id, copy, diagnosis)) continue;
    const auto fill = shard != nullptr ? fill_progress(view, *shard, node.id) : std::nullopt;
    auto own = own_symptom(node.name, copy, fill);
    if (own && problem_of(copy).cannot_set_aside && can_start_empty(view, node.id))
      own->finding.actions.push_back(empty_start_remedy(node.name));
    if (own && is_read_only(copy)) own->finding.impact = {impact_of_full_disk(*view.topology, node.id)};
    if (own) own->finding.cause = cause_of_waiting(view, shard, copy);
    add(own, copy.shard_name);
    if (shard != nullptr) add(replica_symptom(view, *shard, node.name, copy), shard->name);
  }
  const CopySymptom missing{node.name + " has not started its replica of ",
                            {.code = FindingCode::copy_missing,
                             .what = ".",
                             .actions = {{"If this persists, check the node's log."}}}};
  const bool is_current = answer.status->topology_version == view.topology->version;
  for (const ShardInfo& shard : view.topology->shards) {
    if (is_current && is_member(shard, node.id) && view.member(node.id, shard.id) == nullptr)
      add(missing, shard.name);
  }
  Findings symptoms;
  for (auto& [symptom, shards] : groups) {
    symptom.finding.what.insert(0, symptom.before + name_shards(shards));
    symptoms.push_back(std::move(symptom.finding));
  }
  return symptoms;
}

std::vector<std::string> impact_on_shards(const ClusterView& view,
                                          const std::vector<const ShardInfo*>& shards) {
  std::map<std::tuple<ShardService, std::size_t, std::size_t>, std::vector<std::string>> groups;
  for (const ShardInfo* one : shards) {
    const ShardInfo& shard = *one;
    if (lacks_repair_source(view, shard)) continue;
    if (view.takes_writes(shard.id)) {
      const std::size_t wanted = 1 + shard.replicas.size() - shard.stand_ins.size();
      const std::size_t in_sync = std::min(wanted, tolerance_of(view, shard).data + 1);
      groups[{ShardService::writes, in_sync, wanted}].push_back(shard.name);
    } else {
      const bool is_served = view.server_of(shard.id) != nullptr;
      groups[{is_served ? ShardService::reads : ShardService::none, 0, 0}].push_back(shard.name);
    }
  }
  std::vector<std::string> impact;
  for (const auto& [state, names] : groups) {
    const auto [service, in_sync, wanted] = state;
    impact.push_back(describe_service(service, in_sync, wanted, names));
  }
  return impact;
}

std::vector<std::string> impact_of_node(const ClusterView& view, NodeId node) {
  const std::string& name = view.name_of(node);
  std::vector<const ShardInfo*> shards;
  std::vector<std::string> left_out;
  for (const ShardInfo& shard : view.topology->shards) {
    if (!is_member(shard, node)) continue;
    shards.push_back(&shard);
    if (view.answers_at(node) && view.takes_writes(shard.id) &&
        problem_of(*serving_copy(view, shard)).about(name).is_slow)
      left_out.push_back(shard.name);
  }
  if (shards.empty()) return {"It holds no copy of any shard."};
  std::vector<std::string> impact = impact_on_shards(view, shards);
  if (!left_out.empty())
    impact.push_back("Writes to " + name_shards(left_out) + " do not wait for " + name +
                     " until it keeps pace.");
  return impact;
}

}  // namespace dkv
