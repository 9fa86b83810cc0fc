// G8: when to test the link to one other node, and what the results mean. The world sends the probes, one at
// a time, on a connection of their own: on the peer port, a lost large packet would block leases.
//
// Each second has a small probe and a large one. While the node is in doubt, small ones fill the time
// between. A late answer alone proves nothing, because either node may be busy.
#pragma once

#include <vector>

#include "actors/member/node_verdicts.hpp"
#include "topology/topology.hpp"

namespace dkv {

/// The nodes whose links `self` tests: at most 16 of those that share a shard with it. None before format 8.
std::vector<NodeId> nodes_to_probe(const Topology& topology, NodeId self);

class LinkProbe {
 public:
  static constexpr Duration kTimeout = 2s;

  /// `verdicts` must outlive it.
  LinkProbe(NodeVerdicts& verdicts, NodeId node) : verdicts_(verdicts), node_(node) {}

  /// When to call begin(), or on_timeout() if is_waiting().
  TimePoint due_at() const { return due_at_; }
  bool is_waiting() const { return is_waiting_; }

  /// Returns whether this probe must be large, in both directions.
  bool begin(TimePoint now);
  /// `was_resent`: TCP has retransmitted on this connection since the last answer.
  void on_answer(bool was_resent, TimePoint now);
  /// The next probe needs a new connection.
  void on_timeout(bool is_connected, TimePoint now);
  /// The node has refused the probe or the login, which says nothing about the link.
  void on_refused(TimePoint now);

 private:
  bool is_late(TimePoint now) const;
  void schedule(TimePoint at, bool is_large);

  NodeVerdicts& verdicts_;
  NodeId node_;
  bool is_waiting_ = false;
  bool is_large_ = false;  // the open probe, or else the next one
  TimePoint due_at_{};
  TimePoint sent_at_{};
  TimePoint large_due_at_{};
  TimePoint loses_packets_until_{};
  Duration usual_ = kTimeout;  // what the last small probe took
};

}  // namespace dkv
