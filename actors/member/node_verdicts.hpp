// G4: what the primaries of one node have found out about the speed of nodes, their own included. A slow or
// hung disk affects every shard on it, so all shards act on the evidence of any. Main thread only.
#pragma once

#include <cstdint>
#include <map>

#include "actors/runtime/time.hpp"
#include "messages/ids.hpp"

namespace dkv {

class NodeVerdicts {
 public:
  /// What a healthy but busy machine may need to store so many bytes.
  static Duration time_for(std::uint64_t bytes);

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
  void end_stall(NodeId node) { nodes_[node].stalled_until = {}; }

  /// Every sync on `node` has been slow for a while.
  bool is_slow(NodeId node, TimePoint now) const;
  bool is_stalled(NodeId node, TimePoint now) const;
  bool is_sick(NodeId node, TimePoint now) const { return is_slow(node, now) || is_stalled(node, now); }

 private:
  struct Node {
    unsigned slow_syncs = 0;  // in a row
    TimePoint first_slow_at{};
    TimePoint last_slow_at{};
    TimePoint slow_until{};
    TimePoint stalled_until{};
  };

  std::map<NodeId, Node> nodes_;  // only those that have been slow
  std::uint64_t recent_bytes_ = 0;
  Duration recent_peak_{};
  TimePoint halved_at_{};
};

}  // namespace dkv
