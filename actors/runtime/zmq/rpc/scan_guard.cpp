#include "actors/runtime/zmq/rpc/scan_guard.hpp"

#include <algorithm>
#include <utility>

#include "actors/runtime/zmq/rpc/return_address.hpp"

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

ScanGuard::ClientState& ScanGuard::state_of(std::string_view routing_id) {
  if (const auto known = recent_.find(routing_id); known != recent_.end()) return known->second;
  ClientState state;
  if (const auto known = older_.find(routing_id); known != older_.end()) {
    state = known->second;
  } else if (const auto serial = serial_of(routing_id)) {
    state.predates_move = !is_later(*serial, newest_before_move_);
  }
  if (recent_.size() == kMaxClients / 2) older_ = std::exchange(recent_, {});
  return recent_.emplace(routing_id, state).first->second;
}

void ScanGuard::learn(const Topology& topology, std::optional<std::uint32_t> newest_serial) {
  if (!topology.shards.empty() && topology.shards.front().since != 0)
    replaced_below_ = topology.shards.front().id;
  const std::uint64_t before = moved_in_;
  for (const ShardInfo& shard : topology.shards) moved_in_ = std::max(moved_in_, shard.gained.value);
  if (moved_in_ == before) return;
  newest_before_move_ = newest_serial;
  for (Clients* clients : {&recent_, &older_}) {
    for (auto& [routing_id, state] : *clients)
      state = {.checks_coverage = state.checks_coverage, .predates_move = true};
  }
}

std::optional<Error> ScanGuard::check(std::string_view from, const rpc::Request& request) {
  if (!is_generated(from)) state_of(from);  // only its entry can show that this connection predates a move
  if (request.type != rpc::Type::scan) return std::nullopt;
  if (request.scan->checks_coverage) {
    state_of(from).checks_coverage = true;
  } else if (request.scan->shard < replaced_below_) {
    return scan_must_restart();
  }
  return std::nullopt;
}

std::optional<Error> ScanGuard::check(std::string_view to, const rpc::Reply& reply, TimePoint now) {
  if (moved_in_ == 0) return std::nullopt;
  const auto* topology = std::get_if<rpc::TopologyReply>(&reply.body);
  if (topology != nullptr && topology->version >= moved_in_) state_of(to).has_topology = true;
  if (!std::holds_alternative<rpc::ScanReply>(reply.body)) return std::nullopt;
  ClientState& client = state_of(to);
  if (client.checks_coverage || client.is_admitted) return std::nullopt;
  client.is_admitted =
      client.has_topology || (client.first_refused && now >= *client.first_refused + kTopologyFetchTime);
  if (client.is_admitted && client.predates_move) return scan_must_restart();
  // After a refusal, the client may have sent this request before it received the topology.
  if (client.is_admitted && !client.first_refused) return std::nullopt;
  if (!client.first_refused) client.first_refused = now;
  return Error{Errc::unavailable,
               "slots have moved between shards: fetch the topology from this node and retry"};
}

}  // namespace dkv::runtime
