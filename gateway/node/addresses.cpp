#include "gateway/node/addresses.hpp"

#include <string>
#include <utility>

#include "actors/runtime/tcp.hpp"
#include "topology/endpoint.hpp"
#include "topology/inner.hpp"

namespace dkv {

Result<void> check_addresses(const NodeInfo& node) {
  const std::pair<const char*, std::string> all[] = {{"http", node.http},
                                                     {"rpc", node.rpc},
                                                     {"events", node.events},
                                                     {"peer", node.peer},
                                                     {"watch", node.watch}};
  for (const auto& [what, address] : all) {
    const auto endpoint = parse_endpoint(address);
    if (!endpoint) return endpoint.error();
    if (const auto listener = listen_on(*endpoint, what); !listener) return listener.error();
  }
  return {};
}

TopologyPtr with_fallback_host(const TopologyPtr& topology, const std::string& node,
                               const std::string& host) {
  const NodeInfo& self = *topology->find_node(node);
  const auto fallback = parse_address(host);
  const bool is_only_keeper = topology->keepers.size() == 1 && topology->keepers.front().node == self.id;
  if (!fallback || !is_only_keeper || check_addresses(inner_addresses(self))) return topology;
  auto copy = std::make_shared<Topology>(*topology);
  NodeInfo& moved = copy->nodes[static_cast<std::size_t>(&self - topology->nodes.data())];
  for (std::string* address : {&moved.http, &moved.rpc, &moved.events, &moved.peer, &moved.watch}) {
    if (const auto endpoint = parse_endpoint(*address))
      *address = to_string(Endpoint{*fallback, endpoint->port});
  }
  if (moved.peer == self.peer) return topology;
  return copy;
}

}  // namespace dkv
