// Protects clients that do not check the slot coverage of their scans (rpc::Scan::checks_coverage).
//
// Such a client asks only the shards that it knows, and does not say which topology that is. So once slots
// have moved, a connection gets no page until it has fetched the topology. If the connection is older than
// the move, one scan then fails for good, because it may have begun with the old list of shards.
//
// Limit: a client that keeps its old list of shards while it retries, and all of whose connections are newer
// than the move, looks like a new client. All clients behind one proxy count as one.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "actors/runtime/time.hpp"
#include "messages/rpc.hpp"
#include "topology/topology.hpp"

namespace dkv::runtime {

class ScanGuard {
 public:
  /// A ROUTER socket does not report closed connections, so the least recently used state is dropped beyond
  /// this many. Such a client must fetch the topology again. If it chose its own routing id, it then counts
  /// as new.
  static constexpr std::size_t kMaxClients = 32'768;

  /// Must see a topology before any page that was read under it. `newest_serial`: of the newest connection
  /// that has sent a request to the port.
  void learn(const Topology& topology, std::optional<std::uint32_t> newest_serial);
  /// Each returns the error to send instead, if there is one. `from` and `to` are routing ids.
  std::optional<Error> check(std::string_view from, const rpc::Request& request);
  std::optional<Error> check(std::string_view to, const rpc::Reply& reply, TimePoint now);

 private:
  /// Since slots last moved.
  struct ClientState {
    bool checks_coverage = false;
    bool predates_move = false;
    bool has_topology = false;
    bool is_admitted = false;
    std::optional<TimePoint> first_refused{};
  };

  using Clients = std::map<std::string, ClientState, std::less<>>;

  ClientState& state_of(std::string_view routing_id);

  std::uint64_t moved_in_ = 0;  // the topology version in which slots last moved; 0: never
  ShardId replaced_below_{};    // a client that asks for a lower shard may know no shard that still exists
  std::optional<std::uint32_t> newest_before_move_;
  Clients recent_;
  Clients older_;  // replaced by recent_ when that is full
};

}  // namespace dkv::runtime
