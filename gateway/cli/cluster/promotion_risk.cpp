#include "gateway/cli/cluster/promotion_risk.hpp"

#include <algorithm>

#include "gateway/common/diagnosis/measures/histories.hpp"
#include "messages/compat.hpp"
#include "topology/members.hpp"

namespace dkv::cli {

namespace {

std::string reach_of(const MemberStatus& copy) {
  if (compat::state_of(copy) == compat::State::damaged) return "is damaged and cannot be opened";
  if (!is_known(copy)) return "is not open yet, so its position is unknown";
  return "ends at event " + std::to_string(copy.durable.value) + " (epoch " +
         std::to_string(copy.epoch.value) + ")" + (is_damaged(copy) ? " and is damaged" : "");
}

/// Whether the copy has all committed writes.
const char* completeness_of(const ShardInfo& shard, const MemberStatus& copy, WriteRisk risk) {
  if (is_damaged(copy))
    return "It is DAMAGED: its unreadable keys are lost once the other copies are replaced by it.\n";
  if (!is_known(copy)) return "It may lack any of the shard's keys.\n";
  if (copy.head == Seq{} && copy.durable == Seq{})
    return "It is EMPTY: promoting it permanently loses all keys of the shard.\n";
  if (shard.folders.empty())
    return "No replica is known to be complete: promoting this one permanently loses any committed writes "
           "that it lacks.\n";
  if (risk == WriteRisk::no) return "It is registered as in sync and should have all committed writes.\n";
  if (risk == WriteRisk::unknown)
    return "It was registered as in sync, but it is UNKNOWN whether it has all committed writes: the shard may have gone "
           "on without it.\n";
  return "It is NOT in sync: promoting it may permanently lose committed writes.\n";
}

}  // namespace

std::string risk_of(const ClusterView& view, const ShardInfo& shard, const NodeInfo& node) {
  const MemberStatus& copy = *view.member(node.id, shard.id);
  std::string words =
      "The replica of shard " + shard.name + " on " + node.name + " " + reach_of(copy) + ".\n";
  const MemberStatus* newest = nullptr;
  std::string newest_node;
  std::vector<std::string> silent;
  std::vector<std::string> diverged;
  for (const Answer& answer : view.answers) {
    if (answer.node->id == node.id || !is_member(shard, answer.node->id)) continue;
    const MemberStatus* other = view.member(answer.node->id, shard.id);
    if (other == nullptr) {
      silent.push_back(answer.node->name);
      continue;
    }
    words += "The replica on " + answer.node->name + " " + reach_of(*other) + ".\n";
    if (is_damaged(*other)) continue;
    if (end_in_different_epochs(shard, copy, *other)) {
      diverged.push_back(answer.node->name);
    } else if (newest == nullptr || other->durable > newest->durable) {
      newest = other;
      newest_node = answer.node->name;
    }
  }
  if (newest != nullptr && newest->durable > copy.durable) {
    words += "At least " + std::to_string(newest->durable.value - copy.durable.value) +
             " events would be lost; promoting " + newest_node + " would lose fewer.\n";
  }
  if (!diverged.empty()) {
    words += list(diverged) +
             " may have another history, whose writes will be set aside. Choose the same history for every "
             "shard.\n";
  }
  if (!silent.empty()) {
    words +=
        list(silent) + (silent.size() == 1 ? " is" : " are") + " unreachable and may have newer writes.\n";
  }
  const WriteRisk risk = write_risk(view, shard, node.id);
  words += completeness_of(shard, copy, risk);
  if (risk != WriteRisk::no) {
    words += "Afterwards, distrikv restore-lost brings back the lost writes that a backup or an old data folder has. "
             "The backup's restore points may expire.\n";
  }
  const MemberStatus* registered = view.member(shard.primary, shard.id);
  if (shard.primary != node.id && (registered == nullptr || !waits_for_operator(*registered))) {
    const std::string& primary = view.name_of(shard.primary);
    words += "Make sure that " + primary +
             ", the registered primary, is stopped. If it is running but unreachable, both nodes could "
             "acknowledge writes.\n";
  }
  return words;
}

std::string risk_of_giving_up(const ClusterView& view, const ShardInfo& shard, const NodeInfo& node) {
  const std::vector<std::string> silent = view.silent_nodes();
  std::string words = node.name + " cannot reach a majority of the keepers, which store the topology.\n";
  words += "The cluster will continue without " + list(silent) +
           ". Make sure that those nodes are stopped or permanently lost: their data is abandoned. If one "
           "comes back, move its data folder away before you start it.\n";
  words += "Changes to users, tokens and settings that only they know are lost, so a revoked token may work again. "
           "Afterwards, check distrikv user list and distrikv topology show.\n";
  std::vector<std::string> others;
  for (const ShardInfo& other : view.topology->shards) {
    const bool misses_one = std::any_of(view.answers.begin(), view.answers.end(), [&](const Answer& answer) {
      return !answer.status && is_member(other, answer.node->id);
    });
    if (other.id != shard.id && misses_one) others.push_back(other.name);
  }
  if (!others.empty()) {
    words += "These shards also had replicas there, and each needs its own promotion: " + list(others) +
             ". distrikv status prints the commands.\n";
  }
  return words;
}

}  // namespace dkv::cli
