#include "gateway/cli/cluster/promotion_risk.hpp"

#include <algorithm>

#include "messages/compat.hpp"
#include "topology/members.hpp"

namespace dkv::cli {

namespace {

std::string reach_of(const MemberStatus& copy) {
  if (!is_known(copy)) return "is not open yet, so that nobody can say what it has";
  return "reaches event " + std::to_string(copy.durable.value) + " (epoch " +
         std::to_string(copy.epoch.value) + ")";
}

/// Whether the copy has all committed writes. The in-sync set names a node, whose folder may have changed
/// since.
const char* completeness_of(const ShardInfo& shard, NodeId node, const MemberStatus& copy) {
  if (!is_known(copy)) return "It may lack any of the shard's keys.\n";
  if (copy.head == Seq{} && copy.durable == Seq{})
    return "It is EMPTY: all keys of the shard are lost for good once it leads.\n";
  if (shard.folders.empty())
    return "No copy is known to be complete: committed writes that this one lacks are lost for good once it "
           "leads.\n";
  const bool is_named = node == shard.primary || contains(shard.in_sync, node);
  if (is_named && !waits_for_operator(copy) && compat::state_of(copy) != compat::State::copying)
    return "It is registered as in sync: all that was committed should be in it.\n";
  return "It is NOT in sync: writes that were acknowledged as committed may be missing from it, "
         "and are lost for good once it leads.\n";
}

}  // namespace

bool is_known(const MemberStatus& copy) {
  return compat::state_of(copy) != compat::State::starting &&
         compat::state_of(copy) != compat::State::recovering;
}

std::string risk_of(const ClusterView& view, const ShardInfo& shard, const NodeInfo& node) {
  const MemberStatus& copy = *view.member(node.id, shard.id);
  std::string words = "The copy of shard " + shard.name + " on " + node.name + " " + reach_of(copy) + ".\n";
  const MemberStatus* newest = nullptr;
  std::string newest_node;
  std::vector<std::string> silent;
  for (const Answer& answer : view.answers) {
    if (answer.node->id == node.id || !is_member(shard, answer.node->id)) continue;
    const MemberStatus* other = view.member(answer.node->id, shard.id);
    if (other == nullptr) {
      silent.push_back(answer.node->name);
      continue;
    }
    words += "That on " + answer.node->name + " " + reach_of(*other) + ".\n";
    if (newest == nullptr || other->durable > newest->durable) {
      newest = other;
      newest_node = answer.node->name;
    }
  }
  if (newest != nullptr && newest->durable > copy.durable) {
    words += "So at least " + std::to_string(newest->durable.value - copy.durable.value) +
             " events would be lost; with " + newest_node + " fewer would.\n";
  }
  if (!silent.empty()) {
    words += "What " + list(silent) +
             " had beyond that nobody knows: " + (silent.size() == 1 ? "it does" : "they do") +
             " not answer.\n";
  }
  words += completeness_of(shard, node.id, copy);
  const MemberStatus* registered = view.member(shard.primary, shard.id);
  if (shard.primary != node.id && (registered == nullptr || !waits_for_operator(*registered))) {
    const std::string& primary = view.name_of(shard.primary);
    words += "Be sure that " + primary +
             ", the registered primary, is dead or stopped: while it runs and "
             "cannot be reached, both could acknowledge writes.\n";
  }
  return words;
}

std::string risk_of_giving_up(const ClusterView& view, const ShardInfo& shard, const NodeInfo& node) {
  const std::vector<std::string> silent = view.silent_nodes();
  std::string words = node.name + " reaches no majority of the keepers, which hold the cluster's topology.\n";
  words +=
      "It begins anew without " + list(silent) +
      ". Be sure that they are lost for good, or stopped: what they hold is given up. If one comes back, "
      "empty its data folder before you start it.\n";
  std::vector<std::string> others;
  for (const ShardInfo& other : view.topology->shards) {
    const bool misses_one = std::any_of(view.answers.begin(), view.answers.end(), [&](const Answer& answer) {
      return !answer.status && is_member(other, answer.node->id);
    });
    if (other.id != shard.id && misses_one) others.push_back(other.name);
  }
  if (!others.empty()) {
    words +=
        "Shards that had a copy there are led again once you have promoted one of each: " + list(others) +
        ". distrikv status prints the commands.\n";
  }
  return words;
}

}  // namespace dkv::cli
