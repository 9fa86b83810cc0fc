#include "gateway/server/node/bootstrap/forgotten_node.hpp"

#include <filesystem>
#include <string>
#include <vector>

#include "gateway/common/folder/data_folder.hpp"
#include "gateway/common/folder/saved_state.hpp"
#include "gateway/server/node/bootstrap/discovery.hpp"
#include "topology/inner.hpp"
#include "topology/removed_nodes.hpp"

namespace dkv {

ReportedTopology ask_silent_nodes(const NodeSecurity& security, const Topology& known, NodeId self,
                                  const std::vector<NodeId>& silent, const ClusterIdentity& own) {
  const NodeInfo* here = known.find_node(self);
  if (!known.format_9 || here == nullptr) return {};
  std::vector<std::string> endpoints;
  for (const NodeId id : silent) {
    if (const NodeInfo* node = known.find_node(id)) endpoints.push_back(inner_addresses(*node).rpc);
  }
  const auto told = ask_for_topology(security, endpoints, own);
  if (!told || is_later_history(known, *told->topology)) return {};
  const NodeInfo* there = told->topology->find_node(self);
  return there == nullptr || there->peer != here->peer ? *told : ReportedTopology{};
}

Result<ReportedTopology> rejoin_if_forgotten(const TopologySources& sources, const Topology& cluster) {
  const DaemonOptions& options = sources.options;
  const auto saved = read_saved_state(options.data);
  if (!saved) return saved.error();
  if (!saved->chosen) return ReportedTopology{};
  const auto known = with_new_hosts(saved->chosen, options.new_hosts);
  if (!known) return known.error();
  const NodeInfo* self = (*known)->find_node(options.node);
  if (self == nullptr || !has_forgotten_node(cluster, **known, self->id)) return ReportedTopology{};
  const NodeInfo* namesake = cluster.find_node(options.node);
  if (namesake != nullptr && namesake->peer != self->peer) return ReportedTopology{};

  const auto folder = DataFolder::inspect(options.data);
  if (!folder) return folder.error();
  sources.listen.warn(
      "the cluster does not know this node, and has not removed it: its machines were rolled back. Joining "
      "it again");
  std::vector<std::string> seeds;
  add_endpoints(cluster, options.node, seeds);
  auto joined = join_cluster(sources.security, seeds, options.node,
                             {self->http, self->rpc, self->events, self->peer, self->watch}, sources.listen,
                             options.new_hosts, self->zone);
  // Its files name the old id.
  const std::string keeper = options.data + "/" + DataFolder::kKeeperFolder;
  if (std::error_code code; joined && std::filesystem::exists(keeper, code)) {
    if (auto aside = folder->rename_aside(keeper, "old-keeper"); !aside) return aside.error();
  }
  return joined;
}

}  // namespace dkv
