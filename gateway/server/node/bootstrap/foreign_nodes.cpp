#include "gateway/server/node/bootstrap/foreign_nodes.hpp"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "gateway/client/connections/transport.hpp"
#include "messages/rpc.hpp"
#include "topology/codec.hpp"
#include "topology/inner.hpp"

namespace dkv {

namespace {

constexpr std::chrono::milliseconds kForeignProbeInterval{200};
/// Later answers are read in the next round.
constexpr std::chrono::milliseconds kProbeWait{20};
/// With more nodes, connections between all of them would raise the cost of an idle cluster.
constexpr std::size_t kMaxNodesCheckedAhead = 16;

std::optional<ClusterIdentity> identity_in_reply(std::string_view bytes) {
  const auto reply = rpc::decode_reply(bytes, {});
  const auto* body = reply ? std::get_if<rpc::TopologyReply>(&reply->body) : nullptr;
  if (body == nullptr) return std::nullopt;
  const auto topology = decode_topology(body->encoded, body->site);
  if (!topology) return std::nullopt;
  return ClusterIdentity{body->founders.value_or(Founders{}), lineage_of(*topology)};
}

/// Asks nodes for their identity, with at most one open request to each.
class Probes {
 public:
  /// Sends nothing while the node behind the current connection is confirmed.
  void ask(const NodeInfo& node, const ClusterIdentity& own) {
    const auto peer = transport_.peer(inner_addresses(node).rpc);
    if (!peer || transport_.has_unsent(*peer)) return;
    Probe& probe = probes_[*peer];
    const bool is_confirmed = probe.identity && membership_of(*probe.identity, own) == Membership::confirmed;
    if (transport_.is_connected(*peer) && (probe.is_open || is_confirmed)) return;
    rpc::Request request = rpc::whole_topology_request();
    request.with_founders = true;
    probe.http_endpoint = node.http;
    probe.is_open = transport_.send(*peer, 0, rpc::encode(request), Membership::foreign).has_value();
  }

  /// The new answers, by HTTP endpoint.
  std::map<std::string, ClusterIdentity> receive() {
    std::map<std::string, ClusterIdentity> answers;
    const auto until = client::Clock::now() + kProbeWait;
    const auto is_open = [](const auto& one) { return one.second.is_open; };
    while (std::any_of(probes_.begin(), probes_.end(), is_open) && client::Clock::now() < until) {
      transport_.receive(until, [&](client::Peer peer, std::string_view bytes) {
        Probe& probe = probes_.at(peer);
        probe.is_open = false;
        probe.identity = identity_in_reply(bytes);
        if (probe.identity) answers[probe.http_endpoint] = *probe.identity;
      });
    }
    return answers;
  }

 private:
  struct Probe {
    std::string http_endpoint;
    std::optional<ClusterIdentity> identity;
    bool is_open = false;
  };

  client::Transport transport_{1};
  std::map<client::Peer, Probe> probes_;
};

}  // namespace

ForeignNodes::ForeignNodes(NodeId self, std::function<TopologyPtr()> known, const KnownIdentity& identity,
                           JobFailures::Log log)
    : self_(self),
      known_(std::move(known)),
      identity_(identity),
      thread_({.name = "foreign-probe", .pause = kForeignProbeInterval}, std::move(log),
              [this](const std::stop_token& stop) {
                check_until_nodes_change(stop);
                return PeriodicThread::Next::repeat;
              }) {}

bool ForeignNodes::contains(const std::string& http_endpoint) const {
  const std::lock_guard lock(mutex_);
  asked_about_.insert(http_endpoint);
  return foreign_.contains(http_endpoint);
}

bool ForeignNodes::was_asked_about(const std::string& http_endpoint) const {
  const std::lock_guard lock(mutex_);
  return asked_about_.contains(http_endpoint);
}

/// Returning closes the connections, including those to addresses that the cluster has left.
void ForeignNodes::check_until_nodes_change(const std::stop_token& stop) {
  const TopologyPtr first = known_();
  if (first->nodes.size() == 1) return;
  Probes probes;
  for (TopologyPtr topology = first; topology->nodes == first->nodes; topology = known_()) {
    const ClusterIdentity own = identity_.get();
    for (const ShardInfo& shard : topology->shards) {
      const NodeInfo& primary = *topology->find_node(shard.primary);
      const bool is_checked =
          topology->nodes.size() <= kMaxNodesCheckedAhead || was_asked_about(primary.http);
      if (is_checked && primary.id != self_) probes.ask(primary, own);
    }
    for (const auto& [endpoint, identity] : probes.receive()) {
      const Membership membership = membership_of(identity, own);
      const std::lock_guard lock(mutex_);
      if (membership == Membership::foreign) foreign_.insert(endpoint);
      if (membership == Membership::confirmed) foreign_.erase(endpoint);
    }
    if (!sleep_unless_stopped(kForeignProbeInterval, stop)) return;
  }
}

}  // namespace dkv
