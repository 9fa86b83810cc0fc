// The topology that a client goes by: which node is asked for a newer one, and when.
//
// Who is in doubt asks all nodes in turn, since the silent one is the last that would tell of its own end.
// One thread only.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "gateway/client/routing/route_table.hpp"
#include "gateway/client/routing/site_change.hpp"
#include "messages/rpc.hpp"

namespace dkv::client {

class TopologySource {
 public:
  /// `rotation` spreads the first choices of many clients.
  TopologySource(const std::vector<std::string>& seeds, Transport& transport, std::uint64_t rotation);

  const std::vector<Peer>& seeds() const { return seeds_; }
  /// By the newest topology known; nullptr before the first.
  const RouteTable* routes() const { return routes_.get(); }
  /// 0 before the first.
  std::uint64_t version() const { return routes_ ? routes_->topology()->version : 0; }

  /// Every node is to be asked once, from now on. is_wanted() until that is done, or a newer topology has
  /// come.
  void want();
  /// Likewise; this one, which spoke of a newer topology, is the first.
  void want_of(Peer teller);
  /// Asks a silent node in the background, at most once a second, to learn when it is back.
  void probe(Peer peer);
  bool is_wanted() const { return asks_left_ > 0; }

  /// When the next node is to be asked. `doubt_at`: from when an answer has been missing for so long that its
  /// shard may have another primary.
  Time next_ask(Time doubt_at) const;
  /// The node to ask now.
  Peer choose(Time now);

  /// Adopts the topology if it is a newer one of this cluster, and returns the membership of its sender.
  /// It changes the site only as SiteChange allows. Errors: it cannot be read.
  /// `is_among_nodes`: as ClientOptions has it. Such a client learns of all-new keepers only from a seed: its
  /// own node, which knows the cluster's identity.
  Result<Membership> take(const rpc::TopologyReply& reply, std::optional<Peer> sender, bool is_among_nodes);

 private:
  std::size_t known() const { return routes_ ? routes_->nodes().size() : 0; }
  /// For a sender that reports another site.
  bool follows_to_site(bool is_seed, bool is_among_nodes);

  Transport& transport_;
  std::vector<Peer> seeds_;
  std::unique_ptr<RouteTable> routes_;
  std::string encoded_;  // the topology of routes_: most replies repeat it
  std::optional<Peer> last_sender_;  // of a topology that was adopted
  std::uint64_t rotation_;
  std::size_t asks_left_ = 0;      // nodes still to be asked
  std::optional<Peer> ask_first_;  // it spoke of a newer one
  Time next_ask_{};
  std::map<Peer, Time> next_probes_;
  SiteChange site_change_;
};

}  // namespace dkv::client
