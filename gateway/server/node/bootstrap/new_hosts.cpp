#include "gateway/server/node/bootstrap/new_hosts.hpp"

#include <algorithm>
#include <memory>
#include <utility>
#include <xxhash.h>

#include "messages/text/list_text.hpp"
#include "topology/check.hpp"
#include "topology/endpoint.hpp"

namespace dkv {

Result<NewHosts> parse_new_hosts(const std::vector<std::string>& entries) {
  NewHosts hosts;
  for (const std::string& entry : entries) {
    const std::size_t equals = entry.find('=');
    const std::string node = entry.substr(0, equals);
    const auto host = parse_host(equals == std::string::npos ? "" : entry.substr(equals + 1));
    if (!is_name(node) || !host)
      return Error{Errc::bad_request, "--new-hosts: \"" + entry + "\" is not NODE=HOST, without a port"};
    if (!hosts.emplace(node, *host).second)
      return Error{Errc::bad_request, "--new-hosts: node " + node + " appears twice"};
  }
  return hosts;
}

Result<TopologyPtr> with_new_hosts(const TopologyPtr& topology, const NewHosts& hosts) {
  if (has_new_hosts(*topology, hosts)) return topology;
  auto moved = std::make_shared<Topology>(*topology);
  for (NodeInfo& node : moved->nodes) {
    const auto host = hosts.find(node.name);
    if (host == hosts.end()) continue;
    const std::string old_host = parse_endpoint(node.peer)->host;
    for (std::string* address : {&node.http, &node.rpc, &node.events, &node.peer, &node.watch}) {
      if (const auto old = parse_endpoint(*address); old->host == old_host)
        *address = to_string(Endpoint{host->second, old->port});
    }
  }
  if (auto valid = check(*moved); !valid)
    return Error{Errc::bad_request, "--new-hosts: " + valid.error().message};
  return TopologyPtr(std::move(moved));
}

bool has_new_hosts(const Topology& topology, const NewHosts& hosts) {
  return std::ranges::all_of(hosts, [&](const auto& entry) {
    const NodeInfo* node = topology.find_node(entry.first);
    return node == nullptr || parse_endpoint(node->peer)->host == entry.second;
  });
}

std::uint64_t site_after(const NewHosts& hosts, const Topology& saved, std::uint64_t before) {
  // Older formats did not save the new addresses, so the option may be left from an earlier move.
  if (!saved.format_9 || has_new_hosts(saved, hosts)) return before;
  const bool moves_only_keeper = saved.nodes.size() > 1 && saved.keepers.size() == 1 && hosts.size() == 1 &&
                                 hosts.contains(saved.find_node(saved.keepers.front().node)->name);
  if (moves_only_keeper) return before;
  std::string list;
  for (const auto& [node, host] : hosts) list.append(node).append("=").append(host).append(",");
  return std::max<std::uint64_t>(XXH3_64bits(list.data(), list.size()), 1);
}

std::string new_hosts_of(const Topology& topology) {
  return join(topology.nodes, ",",
              [](const NodeInfo& node) { return node.name + "=" + parse_endpoint(node.peer)->host; });
}

}  // namespace dkv
