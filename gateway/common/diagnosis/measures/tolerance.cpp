#include "gateway/common/diagnosis/measures/tolerance.hpp"

#include <algorithm>
#include <map>
#include <tuple>

#include "gateway/common/diagnosis/advice/node_choice.hpp"
#include "gateway/common/diagnosis/cluster_view.hpp"
#include "gateway/common/diagnosis/measures/write_risk.hpp"
#include "messages/text/list_text.hpp"
#include "topology/min_in_sync.hpp"
#include "topology/stand_ins.hpp"

namespace dkv {

namespace {

std::size_t surplus(std::size_t present, std::size_t needed) { return present - std::min(present, needed); }

/// `copies` are the nodes with a sound copy in sync, and `keepers` those that vote.
Tolerance count_tolerance(const Topology& topology, const ShardInfo& shard,
                          const std::vector<std::string>& copies, const std::vector<std::string>& keepers) {
  // A shard needs the keepers only once it loses a copy. If no keeper has one, that takes a further failure.
  const bool is_apart = std::ranges::find_first_of(copies, keepers) == copies.end();
  return {std::min(surplus(copies.size(), copies_for_write(topology, shard)),
                   surplus(keepers.size() + (is_apart ? 1 : 0), topology.keepers.size() / 2 + 1)),
          surplus(copies.size(), 1)};
}

std::string more_nodes(std::size_t count) { return counted(count, "more node"); }

/// `shards` is "every shard", "shard a" or "shards a and b".
std::string tolerance_line(const std::string& shards, bool takes_writes, const Tolerance& tolerance) {
  const auto [writes, data] = tolerance;
  const std::string survival = data == 0 ? "The latest data is on one node only."
                                         : "The data survives the loss of " + more_nodes(data) + ".";
  if (!takes_writes) return "Writes to " + shards + " are refused. " + survival;
  if (writes == 0) return "One more failure can stop writes to " + shards + ". " + survival;
  return "Writes to " + shards + " survive the loss of " + more_nodes(writes) +
         (data > writes ? ", and the data survives the loss of " + std::to_string(data) : "") + ".";
}

Remedy way_to_add_copy(const ClusterView& view, const Capacity& capacity, const ShardInfo& shard) {
  const NewCopy copy = further_copy(capacity, shard);
  const auto place = choose_place(capacity, copy);
  if (!place) return {explain_no_place(capacity, copy) + " Fix that, or join a new node."};
  return {"To add a copy, run:",
          AdvisedCommand::for_cluster({"shard", "add-copy", shard.name, view.name_of(place->node)})};
}

}  // namespace

Tolerance tolerance_of(const ClusterView& view, const ShardInfo& shard) {
  std::vector<std::string> copies;
  std::vector<std::string> keepers;
  for (const NodeInfo& node : view.topology->nodes) {
    const MemberStatus* copy = view.member(node.id, shard.id);
    if (copy != nullptr && !is_damaged(*copy) && !waits_for_operator(*copy) &&
        has_current_copy(shard, node.id))
      copies.push_back(node.name);
  }
  for (const Answer& answer : view.answers) {
    if (answer.status && !answer.status->isolated && view.reached_by(answer.node->name) > 0)
      keepers.push_back(answer.node->name);
  }
  Tolerance tolerance = count_tolerance(*view.topology, shard, copies, keepers);
  if (!view.takes_writes(shard.id)) tolerance.writes = 0;
  if (view.server_of(shard.id) == nullptr && write_risk(view, shard) != WriteRisk::no) tolerance.data = 0;
  return tolerance;
}

Tolerance tolerance_of(const Topology& topology, const NodeStatus& node, const MemberStatus& primary) {
  const ShardInfo* shard = topology.find_shard(primary.shard);
  if (shard == nullptr) return {};
  std::vector<std::string> copies;
  std::vector<std::string> keepers;
  if (!is_damaged(primary)) copies.push_back(node.node);
  for (const ReplicaStatus& replica : primary.replicas) {
    if (replica.in_sync) copies.push_back(replica.node);
  }
  for (const KeeperStatus& keeper : node.keepers) {
    if (keeper.reached) keepers.push_back(keeper.node);
  }
  Tolerance tolerance = count_tolerance(topology, *shard, copies, keepers);
  if (!primary.ready || is_read_only(primary)) tolerance.writes = 0;
  return tolerance;
}

std::vector<std::string> describe_tolerance(const ClusterView& view) {
  std::map<std::tuple<bool, std::size_t, std::size_t>, std::vector<std::string>> groups;
  for (const ShardInfo& shard : view.topology->shards) {
    const auto [writes, data] = tolerance_of(view, shard);
    if (view.server_of(shard.id) != nullptr)
      groups[{view.takes_writes(shard.id), writes, data}].push_back(shard.name);
  }
  std::vector<std::string> lines;
  for (const auto& [state, shards] : groups) {
    const auto [takes_writes, writes, data] = state;
    const bool is_all = shards.size() > 1 && shards.size() == view.topology->shards.size();
    lines.push_back(
        tolerance_line(is_all ? "every shard" : name_shards(shards), takes_writes, {writes, data}));
  }
  return lines;
}

std::optional<Finding> single_copy_warning(const ClusterView& view) {
  const Topology& topology = *view.topology;
  const NodeSurvey nodes = survey_of(view);
  const Capacity capacity(topology, nodes);
  const std::vector<NodeId> willing = view.willing_nodes();
  std::vector<std::string> shards;
  Remedy remedy;
  for (const ShardInfo& shard : topology.shards) {
    const bool is_lasting = shard.store != StoreKind::memory && shard.weight > 0;
    if (!shard.replicas.empty() || !is_lasting || view.server_of(shard.id) == nullptr) continue;
    if (std::ranges::all_of(willing, [&](NodeId node) { return node == shard.primary; })) continue;
    if (remedy.command.empty()) remedy = way_to_add_copy(view, capacity, shard);
    shards.push_back(shard.name);
  }
  if (shards.empty()) return {};
  return Finding{.code = FindingCode::single_copy,
                 .subject = {.shard = shards.size() == 1 ? shards.front() : ""},
                 .what = name_shards(shards) + (shards.size() == 1 ? " has" : " have") + " only one copy.",
                 .impact = {"The loss of one disk loses data."},
                 .actions = {std::move(remedy)}};
}

}  // namespace dkv
