#include "gateway/common/diagnosis/measures/histories.hpp"

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "messages/compat.hpp"
#include "messages/text/list_text.hpp"
#include "topology/lineage.hpp"
#include "topology/stand_ins.hpp"

namespace dkv {

namespace {

bool reports_own_epoch(const ShardInfo& shard, const MemberStatus& copy) {
  return shard.folders.empty() && copy.epoch < shard.epoch && copy.durable != Seq{};
}

/// The ends of the copies that wait for a choice, and their nodes.
std::map<Position, std::vector<std::string>> ends_of(const ClusterView& view, const ShardInfo& shard) {
  std::map<Position, std::vector<std::string>> nodes_by_end;
  for (const NodeInfo& node : view.topology->nodes) {
    const MemberStatus* copy = view.member(node.id, shard.id);
    if (copy != nullptr && reports_own_epoch(shard, *copy))
      nodes_by_end[{copy->epoch, copy->durable}].push_back(node.name);
  }
  return nodes_by_end;
}

/// Whether the node was promoted since `conflict` arose, and its lead over the shortest copy of each
/// conflict.
std::pair<bool, std::uint64_t> weight_of_side(const ClusterView& view, const ShardInfo& conflict,
                                              NodeId node) {
  std::pair<bool, std::uint64_t> weight;
  for (const ShardInfo& shard : view.topology->shards) {
    const bool was_forced = !shard.folders.empty() && shard.cut == shard.epoch && shard.cut > conflict.epoch;
    weight.first = weight.first || (was_forced && shard.primary == node);
    const MemberStatus* copy = view.member(node, shard.id);
    if (copy == nullptr || !reports_own_epoch(shard, *copy)) continue;
    Seq shortest = copy->durable;
    for (const auto& [end, nodes] : ends_of(view, shard)) shortest = std::min(shortest, end.seq);
    weight.second += copy->durable.value - shortest.value;
  }
  return weight;
}

}  // namespace

bool end_in_different_epochs(const ShardInfo& shard, const MemberStatus& one, const MemberStatus& other) {
  return reports_own_epoch(shard, one) && reports_own_epoch(shard, other) && one.epoch != other.epoch;
}

/// A rebuild skips far more versions.
bool is_rollback(const ClusterView& view, const ShardInfo& shard) {
  const auto ends = ends_of(view, shard);
  return ends.size() > 1 &&
         ends.rbegin()->first.epoch.value - ends.begin()->first.epoch.value < kRestartStep / 2;
}

bool is_ahead(const ClusterView& view, const ShardInfo& shard, NodeId one, NodeId other) {
  const MemberStatus& first = *view.member(one, shard.id);
  const MemberStatus& second = *view.member(other, shard.id);
  // A copy stays closed, without a position, until its node reaches the keepers.
  const auto is_closed = [](const MemberStatus& copy) {
    return compat::state_of(copy) == compat::State::starting;
  };
  if ((is_closed(first) || is_closed(second)) &&
      has_current_copy(shard, one) != has_current_copy(shard, other))
    return has_current_copy(shard, one);
  if (is_rollback(view, shard) && reports_own_epoch(shard, first) && reports_own_epoch(shard, second))
    return weight_of_side(view, shard, one) > weight_of_side(view, shard, other);
  return end_in_different_epochs(shard, first, second) ? first.epoch > second.epoch
                                                       : first.durable > second.durable;
}

std::string describe_histories(const ClusterView& view, const ShardInfo& shard) {
  const auto nodes_by_end = ends_of(view, shard);
  const bool has_one_epoch =
      nodes_by_end.empty() || nodes_by_end.begin()->first.epoch == nodes_by_end.rbegin()->first.epoch;
  if (has_one_epoch && !is_rollback(view, shard)) return {};
  std::string text;
  for (const auto& [end, nodes] : nodes_by_end) {
    join_to(text, "; ",
            list(nodes) + (nodes.size() == 1 ? " ends" : " end") + " at event " +
                std::to_string(end.seq.value) + " of epoch " + std::to_string(end.epoch.value));
  }
  return text;
}

}  // namespace dkv
