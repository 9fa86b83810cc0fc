// What a client knows of its cluster: the connections, the topology, and the latest problem, which explains
// a later timeout to the caller.
#pragma once

#include <optional>
#include <string>

#include "gateway/client/requests/batch.hpp"
#include "gateway/client/routing/topology_source.hpp"

namespace dkv::client {

class Cluster {
 public:
  /// `options` must outlive it. `random` spreads the first choices of many clients.
  Cluster(const ClientOptions& options, std::uint64_t random);

  Transport& transport() { return transport_; }
  const Transport& transport() const { return transport_; }
  TopologySource& topology() { return topology_; }
  const TopologySource& topology() const { return topology_; }

  bool is_among_nodes() const { return options_.is_among_nodes; }
  /// How long a call may last beyond the last progress of a transfer. Zero if its deadline is fixed.
  Clock::duration silence_limit() const {
    const bool waits = options_.waits_for_transfers || options_.deadline == kDefaultDeadline;
    return waits ? Clock::duration(options_.deadline) : Clock::duration{};
  }
  /// Null unless the client is a node's own. That node is Transport::kLocalPeer.
  LocalNode* local_node() const { return local_.get(); }
  bool is_local(Peer peer) const { return local_ && peer == Transport::kLocalPeer; }

  /// Request ids rise.
  std::uint64_t next_request_id() { return ++last_request_; }
  std::uint64_t last_request_id() const { return last_request_; }
  /// Whether a read that other nodes can serve should skip the peer. A silent one is probed meanwhile.
  bool avoids(Peer peer);
  /// False if the peer's endpoint is unusable, or the peer is backed up; problem() then says why.
  bool send(Peer peer, const rpc::Request& request);
  /// Where to send an operation that `sender` has redirected. Nothing if the client's topology knows better.
  std::optional<Target> follow(const Moved& moved, Peer sender);

  const std::string& problem() const { return problem_; }
  void set_problem(std::string problem) { problem_ = std::move(problem); }
  /// Records that the peer has failed a whole request, and logs in again if necessary. Returns the error for
  /// the caller.
  Error on_error(Peer peer, const Error& error);
  /// Why messages to the peer have not left.
  Error obstacle(Peer peer) const;
  /// "node a", "nodes a, b and 3 more". A node that the topology lacks is named by its endpoint.
  std::string name_nodes(const std::vector<Peer>& peers) const;
  /// "shard s1 on node a". Requires a topology.
  std::string name_shard(ShardId shard) const;
  /// Why there is no topology yet.
  Error topology_problem() const;
  /// Whether a seed refuses the login, and no other is likely to answer.
  bool is_locked_out() const;

 private:
  const ClientOptions& options_;
  std::shared_ptr<LocalNode> local_;
  Transport transport_;
  TopologySource topology_;
  std::string problem_ = "no seed node is configured, or none has answered";
  std::uint64_t last_request_;
};

}  // namespace dkv::client
