#include "gateway/cli/cluster/remaining_copy.hpp"

#include <algorithm>
#include <memory>
#include <utility>

#include "gateway/cli/cluster/comparison.hpp"
#include "gateway/cli/long_task.hpp"
#include "messages/compat.hpp"
#include "topology/members.hpp"

namespace dkv::cli {

namespace {

bool is_remaining_copy_damaged(Observer& client, const ClusterView& view, const ShardInfo& shard,
                               NodeId leaving, std::chrono::milliseconds patience) {
  ProgressMeter meter("Checking the remaining copy", ProgressMeter::Unit::records);
  Comparison comparison(client, view,
                        {.patience = patience,
                         .on_range = [&](std::uint64_t keys, std::uint64_t) { meter.add(keys); },
                         .skipped_replica = leaving});
  const auto findings = comparison.compare(shard.id);
  meter.clear();
  return findings && std::ranges::any_of(findings->copies, [&](const CopyFindings& copy) {
           return copy.id != leaving && copy.is_damaged();
         });
}

}  // namespace

Result<void> check_remaining_copies(const GlobalOptions& options, const rpc::Control& request) {
  const bool removes_all =
      request.action == rpc::ControlAction::remove_node && compat::allows_fewer_copies(request);
  if (request.only_tells || (request.action != rpc::ControlAction::remove_copy && !removes_all)) return {};
  const auto made = client_options(options);
  if (!made) return made.error();
  Observer client(*made);
  const auto view = look_at_cluster(client);
  const NodeInfo* node = view ? view->topology->find_node(request.node) : nullptr;
  if (node == nullptr) return {};
  for (const ShardInfo& shard : view->topology->shards) {
    if (shard.replicas.size() != 1 || !is_member(shard, node->id) || view->server_of(shard.id) == nullptr)
      continue;
    if (!removes_all && shard.name != request.shard) continue;
    if (!is_remaining_copy_damaged(client, *view, shard, node->id, made->deadline)) continue;
    return Error{Errc::unavailable, "the other copy of shard " + shard.name + " is damaged, so the one on " +
                                        node->name + " was not removed. distrikv status shows the repair"};
  }
  return {};
}

}  // namespace dkv::cli
