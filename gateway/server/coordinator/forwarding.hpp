// Decides whether a request of the HTTP API runs on this node, is forwarded, or is tried again. It sends
// nothing and keeps no timer: its callers act on its answers. README.md shows the rules as a table.
//
// A call is sent again only after a reply which says that nothing has run. Every other retry, and so
// every write in doubt, is left to the node's client, which knows what it has sent (messages/retry.hpp).
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <span>

#include "gateway/server/coordinator/backend.hpp"
#include "topology/topology.hpp"

namespace dkv {

/// A ClusterRequest has its reply by its deadline, unless the router has lost it. That reply says more about
/// the outcome than a timeout, so its sender waits this much longer.
inline constexpr std::chrono::milliseconds kForwardSlack{500};

/// The error of the whole reply, or else the code of its first result.
inline Errc first_code_of(const rpc::Reply& reply) {
  if (const auto* results = std::get_if<std::vector<OperationResult>>(&reply.body))
    return results->empty() ? Errc::ok : results->front().code;
  const auto* error = std::get_if<Error>(&reply.body);
  return error != nullptr ? error->code : Errc::ok;
}

/// The state of one request.
class Forwarding {
 public:
  enum class Kind : std::uint8_t {
    key,              ///< also a lease, a job, a file, or a stream's lone operation
    key_or_redirect,  ///< its client wants a 307 if the key is elsewhere
    queue_step,       ///< a call of a TakerGroup
    batch,
    waiting_key,
    unrepeated,  ///< its sender deals with a refusal
  };
  enum class Next : std::uint8_t {
    finish,      ///< the reply stands
    forward,     ///< send it to the cluster
    drop,        ///< it belongs elsewhere, but could overtake a newer write of the client that has left it
    repeat,      ///< send it to the same place after next_pause(), if it has the time
    wait_again,  ///< likewise, at the pace of requests with `wait`
  };

  /// Otherwise it is a ClusterRequest from the start.
  static constexpr bool starts_at_router(Kind kind) {
    return kind == Kind::key || kind == Kind::key_or_redirect || kind == Kind::queue_step;
  }
  /// What follows a reply. Always `finish` if is_answer(first_code_of(reply)).
  Next after(Kind kind, const rpc::Reply& reply, bool is_abandoned) const;
  /// Doubles with each call, from 1 to 64 ms.
  std::chrono::milliseconds next_pause();

  static Forwarding at_router() { return Forwarding(Place::router); }
  static Forwarding at_cluster() { return Forwarding(Place::cluster); }
  Forwarding() = default;
  /// The error that replaces a missing reply does not say that nothing has run.
  void time_out() { place_ = is_at_router() ? Place::none : place_; }
  bool is_at_router() const { return place_ == Place::router; }
  bool is_at_cluster() const { return place_ == Place::cluster; }

 private:
  enum class Place : std::uint8_t { none, router, cluster };

  explicit Forwarding(Place place) : place_(place) {}

  Place place_ = Place::none;
  std::uint8_t pauses_ = 0;
};

/// Decides which ClusterRequests make a *direct attempt*: they go to this node's router from the submitter's
/// thread, before the client has them. Any thread may call it, without a lock.
class DirectAttempts {
 public:
  /// Tells which keys are local. It is only a hint: the routers decide.
  void learn(const Topology& topology, NodeId self);
  /// `payload`: the bytes of its keys and values.
  bool allows(const ClusterRequest& asked, std::size_t payload) const;
  /// A plain batch cannot be repeated without a reply. The client adopts the late attempt of any other.
  static bool is_plain(const rpc::Request& request) { return !request.atomic && request.client_id == 0; }
  /// Whether the client might do more with the results of an attempt than to pass them on.
  static bool needs_client(const rpc::Request& request, std::span<const OperationResult> results);

 private:
  /// By slot: the place of its shard among those whose primary is this node, from 1. Otherwise 0.
  std::array<std::atomic<std::uint32_t>, kSlotCount> local_shards_{};
  std::atomic<bool> is_all_local_ = false;
};

}  // namespace dkv
