#include "gateway/client/routing/cluster.hpp"

#include <algorithm>

namespace dkv::client {

namespace {

/// Any node may describe itself, and operators repair nodes that cannot join their cluster.
Membership required_for(rpc::Type type) {
  if (type == rpc::Type::topology || type == rpc::Type::status || type == rpc::Type::slow ||
      type == rpc::Type::top)
    return Membership::foreign;
  return type == rpc::Type::control ? Membership::unconfirmed : Membership::confirmed;
}

}  // namespace

Cluster::Cluster(const ClientOptions& options, std::uint64_t random)
    : options_(options),
      local_(options.local_node ? options.local_node() : nullptr),
      transport_(static_cast<int>(options.max_in_flight) + 1024,
                 CredentialsSource(options.credentials, options.allow_open), local_.get()),
      topology_(options.seeds, transport_, random % 997),
      last_request_(options.is_among_nodes ? rpc::kFirstNodeRequestId : 0) {}

bool Cluster::send(Peer peer, const rpc::Request& request) {
  if (is_local(peer)) {
    local_->send(request);
    return true;
  }
  if (request.type == rpc::Type::operations && transport_.is_backed_up(peer)) {
    problem_ = transport_.obstacle(peer);
    return false;
  }
  const auto sent =
      transport_.send(peer, request.request_id, rpc::encode(request), required_for(request.type));
  if (!sent) problem_ = sent.error().message;
  return sent.has_value();
}

bool Cluster::avoids(Peer peer) {
  if (!transport_.is_silent(peer)) return transport_.was_unreachable(peer);
  topology_.probe(peer);
  return true;
}

std::optional<Target> Cluster::follow(const Moved& moved, Peer sender) {
  if (!topology_.routes() || moved.topology_version < topology_.version()) return std::nullopt;
  if (moved.topology_version > topology_.version()) topology_.want_of(sender);
  const NodeInfo* node =
      options_.is_among_nodes ? topology_.routes()->topology()->find_node(moved.node_name) : nullptr;
  if (options_.is_among_nodes && node == nullptr) return std::nullopt;
  const auto peer = transport_.peer(node != nullptr ? node->rpc : moved.rpc_endpoint);
  if (!peer) return std::nullopt;
  return Target{*peer, moved.shard};
}

Error Cluster::on_error(Peer peer, const Error& error) {
  if (error.code != Errc::unauthenticated) {
    problem_ = transport_.endpoint(peer) + ": " + error.message;
    return error;
  }
  transport_.log_in_again(peer);
  problem_ = transport_.obstacle(peer);
  return obstacle(peer);
}

Error Cluster::obstacle(Peer peer) const {
  // A node that forwards must not tell its caller that the caller's credentials are wrong.
  const bool blames_login = transport_.is_refusing(peer) && !options_.is_among_nodes;
  return {blames_login ? Errc::unauthenticated : Errc::unavailable, transport_.obstacle(peer)};
}

std::string Cluster::name_nodes(const std::vector<Peer>& peers) const {
  constexpr std::size_t kMostNamed = 3;
  const RouteTable* routes = topology_.routes();
  std::string text;
  for (std::size_t i = 0; i < peers.size(); ++i) {
    if (i == kMostNamed) return text + " and " + std::to_string(peers.size() - i) + " more";
    text += i == 0 ? (peers.size() == 1 ? "node " : "nodes ") : i + 1 == peers.size() ? " and " : ", ";
    std::string name = transport_.endpoint(peers[i]);
    for (std::size_t n = 0; routes != nullptr && n < routes->nodes().size(); ++n) {
      if (routes->nodes()[n] == peers[i]) name = routes->topology()->nodes[n].name;
    }
    text += name;
  }
  return text;
}

std::string Cluster::name_shard(ShardId shard) const {
  const Topology& topology = *topology_.routes()->topology();
  const ShardInfo* info = topology.find_shard(shard);
  return info == nullptr ? "" : "shard " + info->name + " on node " + topology.find_node(info->primary)->name;
}

Error Cluster::topology_problem() const {
  for (const Peer seed : topology_.seeds()) {
    if (transport_.is_refusing(seed)) return obstacle(seed);
  }
  return {Errc::unavailable,
          "cannot fetch the topology: " + problem_ +
              ". Check that the nodes are running, and that these are their rpc ports (7001 by default)"};
}

bool Cluster::is_locked_out() const {
  const std::vector<Peer>& seeds = topology_.seeds();
  return topology_problem().code == Errc::unauthenticated &&
         std::all_of(seeds.begin(), seeds.end(), [this](Peer seed) { return transport_.has_failed(seed); });
}

}  // namespace dkv::client
