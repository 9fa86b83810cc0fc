#include "actors/runtime/zmq/scan_guard.hpp"

#include <algorithm>

namespace dkv::runtime {

namespace {

/// A client that has been refused for this long has fetched the topology from another node.
constexpr std::chrono::seconds kTopologyFetchTime{2};

/// Clients retry `unavailable` within the same scan, but not this code.
Error scan_must_restart() {
  return {Errc::wrong_version,
          "slots have moved between shards, and this scan could miss keys: "
          "repeat it with a new client object, or upgrade the client"};
}

}  // namespace

void ScanGuard::learn(const Topology& topology) {
  if (!topology.shards.empty() && topology.shards.front().since != 0)
    replaced_below_ = topology.shards.front().id;
  const std::uint64_t before = moved_in_;
  for (const ShardInfo& shard : topology.shards) moved_in_ = std::max(moved_in_, shard.gained.value);
  if (moved_in_ == before) return;
  newest_before_move_ = newest_;
  std::erase_if(clients_, [](const auto& client) { return !client.second.checks_coverage; });
}

std::optional<Error> ScanGuard::check(ConnectionNumber from, const rpc::Request& request) {
  newest_ = std::max(newest_, from);
  if (request.type != rpc::Type::scan) return std::nullopt;
  if (request.scan->checks_coverage) {
    clients_[from].checks_coverage = true;
  } else if (request.scan->shard < replaced_below_) {
    return scan_must_restart();
  }
  return std::nullopt;
}

std::optional<Error> ScanGuard::check(ConnectionNumber to, const rpc::Reply& reply, TimePoint now) {
  if (moved_in_ == 0) return std::nullopt;
  const auto* topology = std::get_if<rpc::TopologyReply>(&reply.body);
  if (topology != nullptr && topology->version >= moved_in_) clients_[to].has_topology = true;
  if (!std::holds_alternative<rpc::ScanReply>(reply.body)) return std::nullopt;
  ClientState& client = clients_[to];
  if (client.checks_coverage || client.is_admitted) return std::nullopt;
  client.is_admitted =
      client.has_topology || (client.first_refused && now >= *client.first_refused + kTopologyFetchTime);
  if (client.is_admitted && to <= newest_before_move_) return scan_must_restart();
  // After a refusal, the client may have sent this request before it received the topology.
  if (client.is_admitted && !client.first_refused) return std::nullopt;
  if (!client.first_refused) client.first_refused = now;
  return Error{Errc::unavailable,
               "slots have moved between shards: fetch the topology from this node and retry"};
}

}  // namespace dkv::runtime
