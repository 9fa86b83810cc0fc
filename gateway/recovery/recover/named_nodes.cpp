#include "gateway/recovery/recover/named_nodes.hpp"

#include <algorithm>

#include "gateway/common/diagnosis/advice/down_nodes.hpp"
#include "topology/lineage.hpp"
#include "topology/members.hpp"

namespace dkv {

namespace {

/// A replica acknowledges several heartbeats in this time.
constexpr std::uint64_t kReplicaHeardWithinMs = 1000;

Result<NamedNodes> find_named_nodes(const Topology& topology, const std::vector<std::string>& names) {
  NamedNodes named;
  std::vector<std::string> unknown;
  for (const std::string& name : names) {
    if (const NodeInfo* node = topology.find_node(name)) {
      named.lost.push_back(node->id);
    } else {
      unknown.push_back('"' + name + '"');
    }
  }
  // An earlier run may have removed them. The topology keeps only the ids of removed nodes.
  if (topology.format_9 && unknown.size() > topology.removed_nodes.size())
    return Error{Errc::bad_request, "there is no node " + list(unknown)};
  named.removed = unknown.size();
  return named;
}

/// Whether the register shows that it has not always known the folder of this running node. A status does not
/// name the folder, but a keeper with another one has no vote at first, and then the newest seat. A rebuild
/// forgets all folders but those of the keepers that took part.
bool may_have_new_folder(const ClusterView& view, NodeId node) {
  const Topology& topology = *view.topology;
  const Keeper* seat = find_keeper(topology, node);
  if (seat == nullptr) return has_register_restarted(topology);
  if (view.reached_by(view.name_of(node)) == 0) return true;
  const auto is_older = [&](const Keeper& other) { return other.node == node || other.since < seat->since; };
  return seat->since > 1 &&
         (has_register_restarted(topology) || std::ranges::all_of(topology.keepers, is_older));
}

/// The named nodes that answer, if anything shows that the command continues a recovery.
std::vector<NodeId> find_replaced_nodes(const ClusterView& view, const NamedNodes& named,
                                        const std::vector<NodeId>* agreed) {
  std::vector<NodeId> running = named.lost;
  std::erase_if(running, [&](NodeId node) {
    return !view.answers_at(node) || (agreed != nullptr && !contains(*agreed, node));
  });
  const auto is_new = [&](NodeId node) { return may_have_new_folder(view, node); };
  if (agreed == nullptr && named.removed == 0 && std::ranges::none_of(running, is_new)) running.clear();
  return running;
}

/// Nodes that have returned with their old folders may form a cluster of their own.
Result<void> check_rejoined(const ClusterView& view, const std::vector<NodeId>& replaced) {
  if (!view.has_register_majority()) return {};
  for (const Answer& answer : view.answers) {
    if (!contains(replaced, answer.node->id)) continue;
    if (!answer.status->isolated && answer.status->topology_version >= view.topology->version) continue;
    return Error{Errc::unavailable, answer.node->name + " answers at " + answer.node->rpc +
                                        ", but has not rejoined the cluster. If it has its old data folder, "
                                        "stop it for good. Otherwise check its log"};
  }
  return {};
}

/// Whether a survivor has just had a message from the node, as a keeper, a replica or a primary. Unlike
/// is_heard_by_others(), it does not trust the in-sync set, which a dead node may not have left yet.
bool is_heard_by_survivors(const ClusterView& view, const NodeInfo& node) {
  const auto is_heard = [&](const ReplicaStatus& replica) {
    return replica.node == node.name && replica.heard && replica.silent_ms < kReplicaHeardWithinMs;
  };
  for (const Answer& answer : view.answers) {
    if (!answer.status) continue;
    for (const MemberStatus& copy : answer.status->members) {
      const ShardInfo* shard = view.topology->find_shard(copy.shard);
      const bool follows_it = shard != nullptr && shard->primary == node.id && !copy.primary && copy.ready &&
                              copy.epoch == shard->epoch;
      if (follows_it || std::ranges::any_of(copy.replicas, is_heard)) return true;
    }
  }
  return view.reached_by(node.name) > 0;
}

Result<void> check_who_answers(const ClusterView& view, const std::vector<NodeId>& lost) {
  std::vector<std::string> silent;
  for (const Answer& answer : view.answers) {
    const NodeInfo& node = *answer.node;
    const bool is_refusing = !answer.status && !is_down(answer);
    if (contains(lost, node.id) && (answer.status || is_refusing)) {
      return Error{Errc::bad_request,
                   node.name + " is not lost: it answers at " + node.rpc +
                       (is_refusing ? ", and refuses these credentials" : "") +
                       ". Stop it for good, or leave it out of --lost. If it has replaced the "
                       "lost machine, distrikv status shows what is left to do"};
    }
    if (is_refusing) {
      return Error{answer.status.error().code, node.name +
                                                   " refuses these credentials, so its copies cannot be "
                                                   "compared: " +
                                                   answer.status.error().message};
    }
    if (!contains(lost, node.id) && !answer.status) silent.push_back(node.name);
  }
  if (!silent.empty()) {
    return Error{
        Errc::unavailable,
        list(silent) + (silent.size() == 1 ? " does not answer, and may have the newest writes. Start "
                                             "it, or add it to --lost"
                                           : " do not answer, and may have the newest writes. Start "
                                             "them, or add them to --lost")};
  }
  for (const NodeId id : lost) {
    if (const NodeInfo& node = *view.topology->find_node(id); is_heard_by_survivors(view, node))
      return Error{Errc::unavailable, node.name + " is not lost: other nodes still hear from it"};
  }
  return {};
}

/// A node without the keepers refuses a token as unavailable, so only its message tells that it runs.
Error explain_silence(const ClusterView& view, const std::vector<NodeId>& lost) {
  std::string text = "no node answers at its registered address";
  const auto is_survivor = [&](const Answer& answer) { return !contains(lost, answer.node->id); };
  if (const auto survivor = std::ranges::find_if(view.answers, is_survivor); survivor != view.answers.end())
    text += " with its status (" + survivor->node->name + ": " + survivor->status.error().message + ")";
  return Error{Errc::unavailable, text};
}

}  // namespace

Result<NamedNodes> check_named_nodes(const ClusterView& view, const std::vector<std::string>& names,
                                     const std::vector<NodeId>* agreed) {
  auto named = find_named_nodes(*view.topology, names);
  if (!named) return named;
  if (view.silent_nodes().size() == view.answers.size()) return explain_silence(view, named->lost);
  named->replaced = find_replaced_nodes(view, *named, agreed);
  std::erase_if(named->lost, [&](NodeId node) { return contains(named->replaced, node); });
  if (const auto checked = check_who_answers(view, named->lost); !checked) return checked.error();
  if (const auto rejoined = check_rejoined(view, named->replaced); !rejoined) return rejoined.error();
  return named;
}

}  // namespace dkv
