#include "gateway/common/diagnosis/findings/zone_findings.hpp"

#include <algorithm>
#include <optional>

#include "gateway/common/diagnosis/advice/node_choice.hpp"
#include "topology/members.hpp"
#include "topology/plan/choose_keeper.hpp"
#include "topology/zones.hpp"

namespace dkv {

namespace {

/// The last node of the group's most crowded zone, so never a shard's primary. Nothing if all are apart.
std::optional<NodeId> most_crowded(const Topology& topology, const std::vector<NodeId>& group) {
  std::optional<NodeId> found;
  std::size_t most = 2;
  for (const NodeId node : group) {
    const std::size_t count = count_in_zone_of(topology, node, group);
    if (count < most) continue;
    most = count;
    found = node;
  }
  return found;
}

/// Whether the group would be spread more evenly with `node` in place of `crowded`.
bool spreads_better(const Topology& topology, const std::vector<NodeId>& group, NodeId crowded, NodeId node) {
  return !topology.find_node(node)->zone.empty() &&
         count_in_zone_of(topology, node, group) + 1 < count_in_zone_of(topology, crowded, group);
}

/// "a and b are in zone north".
std::string describe_crowd(const Topology& topology, const std::vector<NodeId>& group, NodeId crowded) {
  const std::string& zone = topology.find_node(crowded)->zone;
  std::vector<std::string> names;
  for (const NodeId id : group) {
    if (const NodeInfo* node = topology.find_node(id); node->zone == zone) names.push_back(node->name);
  }
  return list(names) + " are in zone " + zone;
}

/// Counts the advised move in `capacity`, so that the advice for all shards does not fill one node.
std::optional<Finding> shard_zone_warning(const ClusterView& view, const ShardInfo& shard,
                                          Capacity& capacity) {
  const Topology& topology = *view.topology;
  const std::vector<NodeId> copies = staying_copies(topology, shard);
  const auto crowded = most_crowded(topology, copies);
  if (!crowded || !shard.stand_ins.empty()) return {};  // its copies are about to change
  Finding finding{
      FindingCode::copies_share_zone,
      {.shard = shard.name},
      "shard " + shard.name + ": the copies on " + describe_crowd(topology, copies, *crowded) + "."};
  const bool is_in_one_zone = count_in_zone_of(topology, *crowded, copies) == copies.size();
  finding.impact.emplace_back(is_in_one_zone ? "The shard fails with that zone."
                                             : "They fail together with that zone.");
  const auto spreads = [&](NodeId node) { return spreads_better(topology, copies, *crowded, node); };
  const NewCopy copy = further_copy(capacity, shard);
  if (const auto to = choose_place(capacity, copy, [&](const NodeFit& fit) { return spreads(fit.node); })) {
    capacity.add_copy(to->node, shard.store, copy.bytes);
    capacity.discount_copy(*crowded, shard.store);
    finding.actions.push_back(
        {"To separate them, run:",
         AdvisedCommand::for_cluster({"shard", "add-copy", shard.name, view.name_of(to->node)})
             .then({"shard", "remove-copy", shard.name, view.name_of(*crowded), "--copies",
                    std::to_string(copies.size())})});
    return finding;
  }
  if (std::ranges::any_of(view.willing_nodes(),
                          [&](NodeId node) { return !is_member(shard, node) && spreads(node); })) {
    finding.actions.push_back(
        {explain_no_place(capacity, copy) + " Fix that, or join a node in another zone."});
    return finding;
  }
  if (!is_in_one_zone) return {};
  finding.actions.push_back({"Start or join a node in another zone."});
  return finding;
}

std::optional<Finding> keeper_zone_warning(const ClusterView& view, NodeSurvey nodes) {
  const Topology& topology = *view.topology;
  const std::vector<NodeId> keepers = staying_keepers(topology);
  const auto crowded = most_crowded(topology, keepers);
  // A removal chooses the next keeper itself.
  if (!crowded || keepers.size() < topology.keepers.size()) return {};
  Finding finding{.code = FindingCode::keepers_share_zone,
                  .what = "the keepers " + describe_crowd(topology, keepers, *crowded) + "."};
  const bool has_majority = count_in_zone_of(topology, *crowded, keepers) > keepers.size() / 2;
  if (has_majority) finding.impact = {"No failover is possible if that zone fails."};
  std::erase_if(nodes,
                [&](const auto& node) { return !spreads_better(topology, keepers, *crowded, node.first); });
  if (const auto to = choose_keeper(topology, nodes, keepers)) {
    AdvisedCommand::Words command{"node", "keepers"};
    for (const NodeId node : keepers) command.push_back(view.name_of(node == *crowded ? *to : node));
    finding.actions.push_back({"To separate them, run:", AdvisedCommand::for_cluster(command)});
    return finding;
  }
  if (!has_majority) return {};
  finding.actions.push_back({"Keepers need nodes in three zones."});
  return finding;
}

std::optional<Finding> missing_zone_warning(const Topology& topology) {
  std::vector<std::string> names;
  for (const NodeInfo& node : topology.nodes) {
    if (node.zone.empty() && !contains(topology.leaving, node.id)) names.push_back(node.name);
  }
  if (names.empty()) return {};
  return Finding{
      .code = FindingCode::zone_missing,
      .what = list(names) + (names.size() == 1 ? " has" : " have") + " no zone, unlike the other nodes.",
      .actions = {{"Set one with --zone at startup, or with:",
                   AdvisedCommand::for_cluster({"node", "zone", names.front(), "ZONE"})}}};
}

}  // namespace

void add_zone_warnings(const ClusterView& view, Diagnosis& diagnosis) {
  const Topology& topology = *view.topology;
  if (!has_zones(topology)) return;
  const auto add = [&](std::optional<Finding> warning) {
    if (warning) diagnosis.add(std::move(*warning));
  };
  add(missing_zone_warning(topology));
  const NodeSurvey nodes = survey_of(view);
  add(keeper_zone_warning(view, nodes));
  Capacity capacity(topology, nodes);
  for (const ShardInfo& shard : topology.shards) add(shard_zone_warning(view, shard, capacity));
}

}  // namespace dkv
