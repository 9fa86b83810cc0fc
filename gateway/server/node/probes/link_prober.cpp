#include "gateway/server/node/probes/link_prober.hpp"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

#include "actors/member/link_probe.hpp"
#include "actors/runtime/zmq/shared.hpp"
#include "gateway/client/connections/transport.hpp"
#include "messages/rpc.hpp"
#include "topology/inner.hpp"

namespace dkv {

namespace {

/// A wait for answers cannot be interrupted, so this bounds how long the node's stop takes.
constexpr Duration kLongestProbeWait = 50ms;

using ProbeTargets = std::map<NodeId, std::string>;  // rpc endpoints

ProbeTargets probe_targets(const LinkProberOptions& options) {
  const TopologyPtr topology = options.topology();
  ProbeTargets targets;
  for (const NodeId node : nodes_to_probe(*topology, options.self))
    targets[node] = inner_addresses(*topology->find_node(node)).rpc;
  return targets;
}

class ProbedLinks {
 public:
  ProbedLinks(const LinkProberOptions& options, const ProbeTargets& targets)
      : transport_(1, client::CredentialsSource(options.client.credentials, options.client.allow_open)) {
    for (const auto& [node, endpoint] : targets) {
      if (const auto peer = transport_.peer(endpoint)) links_.emplace(*peer, Link{{*options.verdicts, node}});
    }
  }

  /// Sends the probes that are due, and waits for an answer or for the next one.
  void step(const std::stop_token& stop) {
    const TimePoint now = runtime::boot_now();
    Duration pause = 1s;
    bool is_waiting = false;
    for (auto& [peer, link] : links_) {
      if (now >= link.probe.due_at()) link.probe.is_waiting() ? time_out(peer, now) : send(peer, now);
      pause = std::min(pause, link.probe.due_at() - now);
      is_waiting = is_waiting || link.probe.is_waiting();
    }
    if (is_waiting) return receive(std::min(pause, kLongestProbeWait));
    sleep_unless_stopped(pause, stop);
  }

 private:
  struct Link {
    LinkProbe probe;
    std::uint64_t retransmissions = 0;
  };

  void send(client::Peer peer, TimePoint now) {
    rpc::Request request;
    request.type = rpc::Type::slow;
    request.whole = request.is_probe = links_.at(peer).probe.begin(now);
    if (!transport_.send(peer, 0, rpc::encode(request), Membership::foreign)) give_up(peer);
  }

  void receive(Duration wait) {
    std::vector<client::Peer> refusing;
    transport_.receive(client::Clock::now() + wait, [&](client::Peer peer, std::string_view bytes) {
      Link& link = links_.at(peer);
      const auto reply = rpc::decode_reply(bytes, {});
      if (!link.probe.is_waiting() || !reply || !std::holds_alternative<rpc::SlowReply>(reply->body))
        return refusing.push_back(peer);
      const std::uint64_t before = std::exchange(link.retransmissions, transport_.retransmissions(peer));
      link.probe.on_answer(link.retransmissions > before, runtime::boot_now());
    });
    for (const client::Peer peer : refusing) give_up(peer);
    for (const client::Peer peer : transport_.take_refusing()) give_up(peer);
  }

  void time_out(client::Peer peer, TimePoint now) {
    links_.at(peer).probe.on_timeout(transport_.is_connected(peer), now);
    transport_.disconnect(peer);
  }

  void give_up(client::Peer peer) {
    links_.at(peer).probe.on_refused(runtime::boot_now());
    transport_.disconnect(peer);
  }

  client::Transport transport_;
  std::map<client::Peer, Link> links_;
};

void probe_until_targets_change(const LinkProberOptions& options, const std::stop_token& stop) {
  const ProbeTargets targets = probe_targets(options);
  if (targets.empty()) return;
  ProbedLinks links(options, targets);
  while (!stop.stop_requested() && probe_targets(options) == targets) links.step(stop);
}

}  // namespace

PeriodicThread start_link_prober(LinkProberOptions options) {
  JobFailures::Log log = options.log;
  const auto probe = [given = std::move(options)](const std::stop_token& stop) {
    probe_until_targets_change(given, stop);
    return PeriodicThread::Next::repeat;
  };
  return PeriodicThread({.name = "link-probe", .pause = 1s}, std::move(log), probe);
}

}  // namespace dkv
