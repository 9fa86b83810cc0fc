#include "gateway/client/routing/topology_source.hpp"

#include <algorithm>
#include <utility>

#include "gateway/client/routing/newest_topology.hpp"
#include "topology/access/keys.hpp"
#include "topology/codec.hpp"
#include "topology/inner.hpp"

namespace dkv::client {

namespace {
// Between asking one node and the next: the first may be dead, or only slow.
constexpr std::chrono::milliseconds kAskPause{100};
// The same while an answer is long in coming: its shard may have another primary by now, or soon.
constexpr std::chrono::milliseconds kDoubtPause{200};
// After asking a node to which there is no connection: it may have left the cluster.
constexpr std::chrono::milliseconds kUnconnectedPause{20};
constexpr std::chrono::seconds kSilentNodeProbePause{1};
}  // namespace

TopologySource::TopologySource(const std::vector<std::string>& seeds, Transport& transport,
                               std::uint64_t rotation)
    : transport_(transport), rotation_(rotation) {
  for (const std::string& seed : seeds) {
    // Errors quote the seeds, and one with a token is invalid anyway.
    if (const auto peer = transport_.peer(without_tokens(seed))) seeds_.push_back(*peer);
  }
}

void TopologySource::want() {
  asks_left_ = seeds_.size() + known();
  next_ask_ = std::max(next_ask_, Clock::now());
}

void TopologySource::want_of(Peer teller) {
  want();
  ask_first_ = teller;
}

void TopologySource::probe(Peer peer) {
  const Time now = Clock::now();
  if (is_wanted() || now < next_probes_[peer]) return;
  next_probes_[peer] = now + kSilentNodeProbePause;
  ask_first_ = peer;
  asks_left_ = 1;
}

Time TopologySource::next_ask(Time doubt_at) const {
  if (seeds_.size() + known() == 0) return Time::max();
  return is_wanted() ? next_ask_ : std::max(next_ask_, doubt_at);
}

/// The next in turn that could answer: a node that nothing can be sent to is of no use.
Peer TopologySource::choose(Time now) {
  next_ask_ = now + (is_wanted() ? kAskPause : kDoubtPause);
  if (is_wanted()) --asks_left_;
  if (ask_first_) return *std::exchange(ask_first_, std::nullopt);
  site_change_.on_asked(now);
  Peer peer;
  const std::size_t all = seeds_.size() + known();
  for (std::size_t i = 0; i < all; ++i) {
    const std::size_t choice = ++rotation_ % all;
    peer = choice < known() ? routes_->nodes()[choice] : seeds_[choice - known()];
    if (!transport_.has_unsent(peer)) break;
  }
  if (!transport_.has_unsent(peer) && !transport_.is_connected(peer)) next_ask_ = now + kUnconnectedPause;
  return peer;
}

/// A node's own client has that node as its seed, which knows the site.
bool TopologySource::follows_to_site(bool is_seed, bool is_among_nodes) {
  if (is_among_nodes) {
    if (!is_seed) want_of(seeds_.front());
    return is_seed;
  }
  return is_seed && site_change_.on_other_site(seeds_.size() + known(), Clock::now());
}

Result<Membership> TopologySource::take(const rpc::TopologyReply& reply, std::optional<Peer> sender,
                                        bool is_among_nodes) {
  if (routes_ && reply.encoded == encoded_ && reply.site == routes_->topology()->site) {
    site_change_.on_own_site();
    return Membership::confirmed;
  }
  auto decoded = decode_topology(reply.encoded, reply.site);
  if (!decoded) return decoded.error();
  const bool is_seed = std::ranges::find(seeds_, sender) != seeds_.end();
  if (routes_ && is_other_site(lineage_of(*decoded), lineage_of(*routes_->topology()))) {
    if (!follows_to_site(is_seed, is_among_nodes)) return Membership::foreign;
    site_change_.on_own_site();
    transport_.forget_identities();
  } else if (routes_) {
    const Topology& ours = *routes_->topology();
    const Lineage theirs = lineage_of(*decoded);
    const Membership membership = membership_of(theirs, lineage_of(ours));
    if (sender && membership != Membership::foreign) site_change_.on_own_site();
    const bool needs_proof = is_among_nodes && !is_seed;
    if (membership == Membership::confirmed && needs_proof && !share_a_keeper(theirs, lineage_of(ours))) {
      want_of(seeds_.front());
      return Membership::unconfirmed;
    }
    if (membership != Membership::confirmed || !is_newer_topology(*decoded, ours)) return membership;
  }
  if (sender) last_sender_ = sender;
  if (is_among_nodes) {
    for (NodeInfo& node : decoded->nodes) node = inner_addresses(std::move(node));
  } else if (last_sender_) {
    locate_sole_node(*decoded, transport_.endpoint(*last_sender_));
  }
  auto routes = RouteTable::make(std::make_shared<const Topology>(std::move(*decoded)), transport_);
  if (!routes) return routes.error();
  routes_ = std::make_unique<RouteTable>(std::move(*routes));
  if (!is_among_nodes) transport_.add_members(routes_->nodes());
  asks_left_ = 0;
  encoded_ = reply.encoded;
  return Membership::confirmed;
}

}  // namespace dkv::client
