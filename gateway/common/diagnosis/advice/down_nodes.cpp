#include "gateway/common/diagnosis/advice/down_nodes.hpp"

#include <algorithm>

#include "gateway/common/diagnosis/findings/damage_findings.hpp"
#include "messages/text/list_text.hpp"
#include "topology/lineage.hpp"
#include "topology/members.hpp"

namespace dkv {

namespace {

/// The topology does not list the nodes that were given up, but it knows none of their folders.
bool may_be_given_up(const Topology& topology, NodeId node) {
  const auto knows_its_folder = [&](const ShardInfo& shard) { return folder_of(shard, node) != nullptr; };
  return has_register_restarted(topology) && !is_keeper(topology, node) &&
         std::ranges::none_of(topology.shards, knows_its_folder);
}

bool may_be_frozen(const ClusterView& view, const std::string& node) {
  return std::ranges::any_of(view.answers, [&](const Answer& answer) {
    return answer.node->name == node && answer.holds_connections && !is_heard_by_others(view, node);
  });
}

}  // namespace

bool is_down(const Answer& answer) {
  return !answer.status && answer.status.error().code != Errc::unauthenticated &&
         answer.status.error().code != Errc::forbidden;
}

std::vector<std::string> down_nodes(const ClusterView& view) {
  std::vector<std::string> names;
  for (const Answer& answer : view.answers) {
    if (is_down(answer)) names.push_back(answer.node->name);
  }
  return names;
}

std::optional<Cause> outage_of(const ClusterView& view, const ShardInfo& shard) {
  const auto is_down_member = [&](const Answer& answer) {
    return is_down(answer) && is_member(shard, answer.node->id);
  };
  if (view.has_register_majority() && std::ranges::none_of(view.answers, is_down_member)) return {};
  return Cause::outage();
}

bool is_heard_by_others(const ClusterView& view, const std::string& node) {
  const NodeId id = view.topology->find_node(node)->id;
  return view.reached_by(node) > 0 || std::ranges::any_of(view.topology->shards, [&](const ShardInfo& shard) {
           return view.server_of(shard.id) != nullptr && view.sync_state(shard, id) == SyncState::in_sync;
         });
}

std::optional<Remedy> given_up_warning(const ClusterView& view, const std::vector<std::string>& nodes) {
  std::vector<std::string> names = nodes;
  std::erase_if(names, [&](const std::string& name) {
    return !may_be_given_up(*view.topology, view.topology->find_node(name)->id);
  });
  if (names.empty()) return {};
  return Remedy{"If " + (names.size() == 1 ? names.front() : "any of " + list(names)) +
                " was given up in a recovery, never start it with its old data folder: use an empty one. "
                "Keep the old one, which may hold lost writes: distrikv export --data reads it."};
}

std::optional<Remedy> frozen_remedy(const ClusterView& view, const std::vector<std::string>& nodes) {
  std::vector<std::string> frozen = nodes;
  std::erase_if(frozen, [&](const std::string& name) { return !may_be_frozen(view, name); });
  if (frozen.empty()) return {};
  return Remedy{"Resume or restart " + list(frozen) +
                (frozen.size() == 1 ? ": it still accepts connections, so its process may be frozen."
                                    : ": they still accept connections, so their processes may be frozen.")};
}

bool is_recovery_unfinished(const ClusterView& view) {
  const auto awaits_promotion = [&](const ShardInfo& shard) {
    return shard.epoch != Epoch{} && shard.folders.empty() && view.server_of(shard.id) == nullptr &&
           outage_of(view, shard);
  };
  return view.has_register_majority() && has_register_restarted(*view.topology) &&
         std::ranges::any_of(view.topology->shards, awaits_promotion);
}

std::vector<Remedy> start_remedies(const ClusterView& view, const std::vector<std::string>& nodes) {
  std::vector<Remedy> remedies;
  const auto frozen = frozen_remedy(view, nodes);
  if (frozen) remedies.push_back(*frozen);
  const auto warning = given_up_warning(view, nodes);
  if (warning) remedies.push_back(*warning);
  const bool is_one = nodes.size() == 1;
  std::string start = "Start " + list(nodes);
  if (!warning) start += is_one ? " with its data folder" : " with their data folders";
  if (frozen) start += is_one ? ", if it is down" : ", where they are down";
  if (!nodes.empty()) remedies.push_back({start + "."});
  return remedies;
}

std::vector<Remedy> silence_checks(const ClusterView& view, const std::vector<std::string>& nodes) {
  const std::string subject = nodes.size() == 1 ? "If it" : "If one";
  if (std::ranges::none_of(nodes, [&](const std::string& node) { return is_heard_by_others(view, node); }))
    return {Remedy{subject + " still runs, check its log and the network."}};
  return {
      Remedy{subject + " still runs, check its firewall, its disk and its load."},
      Remedy{subject +
             " runs behind NAT, name its published rpc port with --node, or run this command on a node."}};
}

AdvisedCommand recover_command(const ClusterView& view) {
  const std::vector<std::string> down = down_nodes(view);
  const auto is_at_risk = [&](const ShardInfo& shard) { return lacks_repair_source(view, shard); };
  if (down.empty() || down != view.silent_nodes() || std::ranges::any_of(view.topology->shards, is_at_risk))
    return {};
  return AdvisedCommand::for_cluster({"recover", "--lost", join(down, ",")});
}

}  // namespace dkv
