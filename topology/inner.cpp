#include "topology/inner.hpp"

#include <utility>

#include "topology/endpoint.hpp"

namespace dkv {

NodeInfo at_host(NodeInfo node, const std::string& host) {
  for (std::string* address : {&node.http, &node.rpc, &node.events, &node.peer, &node.watch}) {
    if (const auto before = parse_endpoint(*address)) *address = to_string(Endpoint{host, before->port});
  }
  return node;
}

NodeInfo inner_addresses(NodeInfo node) {
  const auto peer = parse_endpoint(node.peer);
  if (!peer) return node;
  return at_host(std::move(node), peer->host);
}

}  // namespace dkv
