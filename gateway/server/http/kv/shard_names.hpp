// Which shard a key belongs to, for the X-Shard header: the backend's topology, asked for at most once a
// second, and kept while its version stays the same. The header is information: where the answer comes
// from is the backend's decision alone, so an outdated name here misleads nobody for longer than a second.
#pragma once

#include <atomic>
#include <chrono>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "gateway/server/coordinator/backend.hpp"
#include "topology/topology.hpp"

namespace dkv::http {

class ShardNames {
 public:
  explicit ShardNames(Backend& backend) : backend_(backend) {}

  /// By what has been learned last; "" while no topology is known. Never waits. The view is valid until this
  /// thread's next call.
  std::string_view of(std::string_view key);
  /// Likewise; zero while no topology is known.
  ShardId id_of(std::string_view key);
  /// Of that topology, or 0.
  std::uint64_t version() const { return latest_ != nullptr ? version_.load() : 0; }
  /// True for one caller each second, who then asks question() and has its reply learned.
  bool claim_refresh(std::chrono::steady_clock::time_point now);
  static rpc::Request question();
  /// False: the reply says no topology.
  bool learn(const rpc::Reply& reply);
  /// Whether claim_refresh() would succeed.
  bool are_old();
  /// Some answer came from this topology: an older one here is asked for anew.
  void saw_version(std::uint64_t version);

  /// Asks if it is time to, and waits for the reply.
  void refresh_if_old();
  /// Where the key's writes go if not to the node of this name; nothing while it is unknown. "Elsewhere" is
  /// never said from an old copy: the backend is asked again first, so that it says what its own redirect
  /// would.
  std::optional<Moved> owner_elsewhere(std::string_view key, std::string_view node_name);
  /// A key that places a new lease in a random durable slot. Nothing without a topology, which it waits for
  /// only if it may.
  std::optional<std::string> key_for_lease(bool may_wait);

 private:
  using Clock = std::chrono::steady_clock;

  TopologyPtr current();
  inline const Topology* known();

  Backend& backend_;
  std::mutex mutex_;
  TopologyPtr topology_;
  std::atomic<const Topology*> latest_{nullptr};  // topology_, only to be compared
  std::atomic<std::uint64_t> version_{UINT64_MAX};  // of topology_, once there is one
  std::atomic<Clock::time_point> ask_at_{};
};

}  // namespace dkv::http
