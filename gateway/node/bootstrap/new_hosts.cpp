#include "gateway/node/bootstrap/new_hosts.hpp"

#include <memory>
#include <utility>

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
  if (hosts.empty()) return topology;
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
  if (moved->nodes == topology->nodes) return topology;
  if (auto valid = check(*moved); !valid)
    return Error{Errc::bad_request, "--new-hosts: " + valid.error().message};
  return TopologyPtr(std::move(moved));
}

}  // namespace dkv
