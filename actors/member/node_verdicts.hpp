// G4: what the primaries of one node have found out about the speed of nodes, their own included. A slow or
// hung disk affects every shard on it, so all shards act on the evidence of any.
//
// Thread-safe. While all nodes are healthy, the calls of a turn take no lock.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>

#include "actors/runtime/time.hpp"
#include "messages/ids.hpp"
#include "messages/node_health.hpp"
#include "topology/ranking.hpp"

namespace dkv {

class NodeVerdicts {
 public:
  /// A primary has logged so many more bytes.
  void note_load(std::uint64_t bytes, TimePoint now);
  /// The faster copies of a shard took this long for an event.
  void note_usual(Duration time);
  /// A copy that lags the others for longer has stalled. It grows with the recent load and latency.
  Duration stall_limit() const;

  /// A copy on `node` has synced an event in good time.
  void note_fast(NodeId node);
  /// It has synced one much later than the other copies.
  void note_slow(NodeId node, Duration lag, TimePoint now);
  /// Repeat it while the stall lasts.
  void note_stall(NodeId node, TimePoint now);
  void end_stall(NodeId node);

  /// Every sync on `node` has been slow for a while.
  bool is_slow(NodeId node, TimePoint now) const;
  bool is_stalled(NodeId node, TimePoint now) const;
  bool is_sick(NodeId node, TimePoint now) const {
    return may_hold_verdict(now) && (is_slow(node, now) || is_stalled(node, now));
  }

  void note_space(std::uint64_t disk_bytes, std::uint64_t free_bytes);
  NodeHealth report(NodeId self, TimePoint now) const;
  /// For leading a shard or taking a copy. `reported` is that node's recent report(), or null. The caller
  /// judges free space and drains.
  Fitness fitness(NodeId node, const NodeHealth* reported, TimePoint now) const;

 private:
  struct Node {
    unsigned slow_syncs = 0;  // in a row
    TimePoint first_slow_at{};
    TimePoint last_slow_at{};
    TimePoint slow_until{};
    TimePoint stalled_until{};
  };

  bool may_hold_verdict(TimePoint now) const { return now < verdicts_end_at_.load(); }
  void halve_load(TimePoint now);
  /// Requires the mutex. Returns `end`.
  TimePoint verdict_until(TimePoint end);

  mutable std::mutex mutex_;      // for nodes_, and for all changes but additions to recent_bytes_
  std::map<NodeId, Node> nodes_;  // only those that have been slow
  NodeHealth space_;
  std::atomic<bool> has_slow_syncs_ = false;
  std::atomic<TimePoint> verdicts_end_at_{};
  std::atomic<Duration> recent_peak_{};
  std::atomic<TimePoint> halved_at_{};
  alignas(64) std::atomic<std::uint64_t> recent_bytes_ = 0;  // changes often, unlike the fields above
};

}  // namespace dkv
