// What one node has found out about the disks and links of nodes, its own included. A fault affects every
// shard on a node, so all shards act on the evidence of any. Nodes do not share verdicts: a link has two
// ends, and a hung node cannot report. See "Sick machines" in README.md.
//
// Thread-safe. While all nodes are healthy, the calls of a turn take no lock.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>

#include "actors/runtime/wait_share.hpp"
#include "messages/node_health.hpp"
#include "topology/ranking.hpp"

namespace dkv {

class NodeVerdicts {
 public:
  enum class Wait : std::uint8_t {
    copy,          ///< for a copy's sync, after the other copies had finished
    disk,          ///< the same, and its disk is known to be the cause
    lost_packet,   ///< for a probe that TCP had to send again
    large_packet,  ///< in vain for a large probe, after a small one was answered
    connection,    ///< in vain for a connection to the rpc port
  };

  /// Which end of a link loses large packets.
  enum class Blame : std::uint8_t { neither, either, this_end, other_end };

  /// A primary has logged so many more bytes.
  void note_load(std::uint64_t bytes, TimePoint now);
  /// The faster copies of a shard took this long for an event.
  void note_usual(Duration time);
  /// A timer of this node has fired so much too late.
  void note_late_timer(Duration delay, TimePoint now);
  /// A copy that lags the others for longer has stalled. It grows with the recent load and latency.
  Duration stall_limit() const;

  /// A wait for `node` that has ended at `now`.
  void note_wait(NodeId node, Wait kind, Duration wait, TimePoint now);
  /// Repeat it while the stall lasts.
  void note_stall(NodeId node, TimePoint now);
  void end_stall(NodeId node);
  /// A copy on `node` refuses writes for lack of disk space. Repeat it while that lasts.
  void note_full(NodeId node, TimePoint now);
  bool is_full(NodeId node, TimePoint now) const { return now < record_of(node).full_until; }
  /// A heartbeat or a grant shows that `node` runs.
  void note_heard(NodeId node, TimePoint now);
  void note_large_probe_passed(NodeId node, TimePoint now);
  /// `node` was late for an unknown reason, so its link should be probed more often for a while.
  void note_doubt(NodeId node, TimePoint now);
  bool is_in_doubt(NodeId node, TimePoint now) const;

  /// Around each read that tests this node's disk.
  void begin_read(TimePoint now) { reading_since_ = now; }
  void end_read() { reading_since_ = kNever; }
  void note_space(std::uint64_t disk_bytes, std::uint64_t free_bytes);

  /// It keeps writes waiting for much of the time.
  bool is_slow(NodeId node, TimePoint now) const;
  bool is_stalled(NodeId node, TimePoint now) const;
  /// It should not stay in sync.
  bool is_sick(NodeId node, TimePoint now) const {
    return may_hold_verdict(now) && (is_slow(node, now) || is_stalled(node, now));
  }
  /// It should not lead, but may be a good replica.
  bool is_hard_to_reach(NodeId node, TimePoint now) const;
  /// Now or within the last 10 s.
  bool had_bad_link(NodeId node, TimePoint now) const;
  /// G8: at least two of this node's links are bad, and more than are good.
  bool is_own_network_bad(TimePoint now) const;
  /// G10: by the last large probe of each link. Unlike a verdict, this needs only one lost probe, and lasts
  /// while the other nodes are down.
  Blame blame_for_link(NodeId node) const;
  /// G9: the test read is late, or so late that the disk counts as hung.
  bool is_read_late(TimePoint now) const;
  bool is_read_hung(TimePoint now) const;

  NodeHealth report(NodeId self, TimePoint now) const;
  /// For leading a shard or taking a copy. `reported` is that node's recent report(), or null. The caller
  /// judges free space and drains.
  Fitness fitness(NodeId node, const NodeHealth* reported, TimePoint now) const;

 private:
  struct Score {
    WaitShare share{};
    TimePoint bad_until{};
  };
  struct Node {
    Score writes{};
    Score link{};
    Score port{};
    TimePoint disk_blamed_until{};
    TimePoint stalled_until{};
    TimePoint full_until{};
    TimePoint doubted_until{};
    TimePoint runs_until{};
    TimePoint passed_at{};             // a large probe
    TimePoint failing_since = kNever;  // the first large probe that was lost after that

    bool had_bad_link(TimePoint now) const;
  };

  bool may_hold_verdict(TimePoint now) const { return now < verdicts_end_at_.load(); }
  void halve_load(TimePoint now);
  /// A copy of what is known. Takes the mutex.
  Node record_of(NodeId node) const;

  // These require the mutex.
  void charge(Score& score, Duration wait, Duration enough, TimePoint now);
  /// Returns `end`.
  TimePoint verdict_until(TimePoint end);
  /// The worst link's share, if this node is to blame.
  std::optional<double> own_network_share(TimePoint now) const;

  mutable std::mutex mutex_;  // for nodes_ and space_, and for changes of the load but additions of bytes
  std::map<NodeId, Node> nodes_;
  NodeHealth space_;
  std::atomic<TimePoint> reading_since_ = kNever;
  std::atomic<TimePoint> verdicts_end_at_{};
  std::atomic<Duration> recent_peak_{};
  std::atomic<TimePoint> halved_at_{};
  std::atomic<TimePoint> starved_until_{};
  alignas(64) std::atomic<std::uint64_t> recent_bytes_ = 0;  // changes often, unlike the fields above
};

}  // namespace dkv
