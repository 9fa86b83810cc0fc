#include "gateway/common/diagnosis/measures/write_risk.hpp"

#include <algorithm>

#include "gateway/common/diagnosis/advice/down_nodes.hpp"
#include "messages/compat.hpp"
#include "topology/stand_ins.hpp"

namespace dkv {

namespace {

/// Whether the copy's own report rules out that it has every write.
bool is_incomplete_copy(const MemberStatus& copy) {
  const compat::State state = compat::state_of(copy);
  return is_damaged(copy) || waits_for_operator(copy) || state == compat::State::failed ||
         state == compat::State::copying || (is_known(copy) && !copy.primary && copy.durable == Seq{});
}

/// A node that has started empty knows no registered topology, so it counts its own new folder as a keeper.
bool has_current_majority(const ClusterView& view) {
  std::uint64_t newest = 0;
  for (const Answer& answer : view.answers) {
    if (answer.status) newest = std::max(newest, answer.status->topology_version);
  }
  return view.has_register_majority() && std::ranges::any_of(view.answers, [&](const Answer& answer) {
           return answer.status && !answer.status->isolated && answer.status->topology_version == newest;
         });
}

}  // namespace

const char* name_of(WriteRisk risk) {
  if (risk == WriteRisk::unknown) return "unknown";
  return risk == WriteRisk::yes ? "yes" : "no";
}

bool is_known(const MemberStatus& copy) {
  return compat::state_of(copy) != compat::State::starting &&
         compat::state_of(copy) != compat::State::recovering;
}

WriteRisk write_risk(const ClusterView& view, const ShardInfo& shard, NodeId node) {
  const auto is_running = [&](const Answer& answer) { return answer.node->id == node && !is_down(answer); };
  const MemberStatus* copy = view.member(node, shard.id);
  if (std::ranges::none_of(view.answers, is_running) || (copy != nullptr && is_incomplete_copy(*copy)))
    return WriteRisk::yes;
  // Without a majority, the other keepers may have dropped this copy, and the shard may have gone on.
  const bool is_confirmed = has_current_majority(view);
  const NodeInfo* server = view.server_of(shard.id);
  if (server != nullptr && server->id == node) return is_confirmed ? WriteRisk::no : WriteRisk::unknown;
  // Neither a rebuilt register nor the topology file says which copies were in sync.
  if (shard.folders.empty() && (shard.epoch != Epoch{} || !is_confirmed)) return WriteRisk::unknown;
  if (!has_current_copy(shard, node)) return WriteRisk::yes;
  // A copy that is opening or comparing its log may yet turn out to be empty or rolled back.
  const bool is_checked =
      copy != nullptr && is_known(*copy) && compat::state_of(*copy) != compat::State::comparing;
  return is_confirmed && is_checked ? WriteRisk::no : WriteRisk::unknown;
}

WriteRisk write_risk(const ClusterView& view, const ShardInfo& shard) {
  WriteRisk least = write_risk(view, shard, shard.primary);
  for (const NodeId node : shard.replicas) least = std::min(least, write_risk(view, shard, node));
  return least;
}

WriteRisk write_risk(const ClusterView& view) {
  WriteRisk worst = WriteRisk::no;
  for (const ShardInfo& shard : view.topology->shards) {
    if (view.slots_of(shard.id) != 0) worst = std::max(worst, write_risk(view, shard));
  }
  return worst;
}

}  // namespace dkv
