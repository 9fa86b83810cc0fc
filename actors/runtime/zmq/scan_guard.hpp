// Protects clients that do not check the slot coverage of their scans (rpc::Scan::checks_coverage).
//
// Such a client asks only the shards that it knows, and does not say which topology that is. So once slots
// have moved, a connection gets no page until it has fetched the topology. If the connection is older than
// the move, one scan then fails for good, because it may have begun with the old list of shards.
//
// Limit: a client that keeps its old list of shards while it retries, and all of whose connections are newer
// than the move, looks like a new client.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "actors/runtime/time.hpp"
#include "messages/rpc.hpp"
#include "topology/topology.hpp"

namespace dkv::runtime {

class ScanGuard {
 public:
  /// Later connections have higher numbers.
  using ConnectionNumber = std::uint64_t;

  /// Must see a topology before any page that was read under it.
  void learn(const Topology& topology);
  /// Each returns the error to send instead, if there is one.
  std::optional<Error> check(ConnectionNumber from, const rpc::Request& request);
  std::optional<Error> check(ConnectionNumber to, const rpc::Reply& reply, TimePoint now);

  /// Drops the state of closed connections, in amortized constant time.
  template <class IsClosed>
  void prune(const IsClosed& is_closed) {
    if (clients_.size() <= prune_above_) return;
    std::erase_if(clients_, [&](const auto& client) { return is_closed(client.first); });
    prune_above_ = 2 * clients_.size();
  }

 private:
  /// Since slots last moved.
  struct ClientState {
    bool checks_coverage = false;
    bool has_topology = false;
    bool is_admitted = false;
    std::optional<TimePoint> first_refused{};
  };

  std::uint64_t moved_in_ = 0;  // the topology version in which slots last moved; 0: never
  ShardId replaced_below_{};    // a client that asks for a lower shard may know no shard that still exists
  ConnectionNumber newest_ = 0;
  ConnectionNumber newest_before_move_ = 0;
  std::map<ConnectionNumber, ClientState> clients_;
  std::size_t prune_above_ = 0;
};

}  // namespace dkv::runtime
