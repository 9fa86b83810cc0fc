// The timeouts of heartbeats, leases and failover. All nodes of a cluster must use the same values.
#pragma once

#include "actors/runtime/time.hpp"
#include "topology/topology.hpp"

namespace dkv {

struct LeaseTiming {
  /// How long a grant is valid, counted from when its heartbeat was sent.
  Duration lease = 1s;
  /// How long a primary may be silent before a replica takes over. Exceeds `lease` by more than clock drift.
  Duration grace = 1500ms;
  Duration heartbeat = 200ms;
  /// How long a primary that cannot commit keeps sending heartbeats. It depends on disk latency, so fast
  /// failover does not shorten it.
  Duration patience = 3s;

  /// How long to wait for heartbeats or grants after a pause or a partition before judging a peer.
  Duration reconnect_time() const { return 3 * heartbeat; }
};

inline LeaseTiming timing_of(Failover failover) {
  return failover == Failover::fast ? LeaseTiming{.lease = 350ms, .grace = 500ms, .heartbeat = 50ms}
                                    : LeaseTiming{};
}

}  // namespace dkv
