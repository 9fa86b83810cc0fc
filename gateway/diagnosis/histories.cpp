#include "gateway/diagnosis/histories.hpp"

#include <map>
#include <vector>

namespace dkv {

namespace {

bool reports_own_epoch(const ShardInfo& shard, const MemberStatus& copy) {
  return shard.folders.empty() && copy.epoch < shard.epoch && copy.durable != Seq{};
}

}  // namespace

bool end_in_different_epochs(const ShardInfo& shard, const MemberStatus& one, const MemberStatus& other) {
  return reports_own_epoch(shard, one) && reports_own_epoch(shard, other) && one.epoch != other.epoch;
}

bool is_ahead(const ShardInfo& shard, const MemberStatus& one, const MemberStatus& other) {
  return end_in_different_epochs(shard, one, other) ? one.epoch > other.epoch : one.durable > other.durable;
}

std::string describe_histories(const ClusterView& view, const ShardInfo& shard) {
  std::map<Position, std::vector<std::string>> nodes_by_end;
  for (const NodeInfo& node : view.topology->nodes) {
    const MemberStatus* copy = view.member(node.id, shard.id);
    if (copy != nullptr && reports_own_epoch(shard, *copy))
      nodes_by_end[{copy->epoch, copy->durable}].push_back(node.name);
  }
  if (nodes_by_end.empty() || nodes_by_end.begin()->first.epoch == nodes_by_end.rbegin()->first.epoch)
    return {};
  std::string text;
  for (const auto& [end, nodes] : nodes_by_end) {
    text += (text.empty() ? "" : "; ") + list(nodes) + (nodes.size() == 1 ? " ends" : " end") + " at event " +
            std::to_string(end.seq.value) + " of epoch " + std::to_string(end.epoch.value);
  }
  return text;
}

}  // namespace dkv
