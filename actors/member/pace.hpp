// Measures on a primary how far each copy of the shard lags behind the others, its own copy included, and
// reports that to the NodeVerdicts.
//
// A copy's lag starts when two other in-sync copies have synced an event, or the only other one has. So
// copies that are equally slow have no lag. Time counts only while this thread takes frequent turns, because
// a paused or overloaded primary reads acknowledgements late.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "actors/member/shard_view.hpp"

namespace dkv {

class PrimaryActor;

class Pace {
 public:
  Pace(const ShardView& view, const PrimaryActor& primary) : view_(view), primary_(primary) {}

  /// Call in each turn, after its messages. Without `is_fair` it only follows the members: replicas may still
  /// be connecting.
  void tick(bool is_fair, TimePoint now);
  TimePoint wake_at() const;
  /// The replica has reported that it waits for its disk.
  void on_busy(NodeId node, TimePoint now);
  void on_restart(NodeId node);

  /// The copy has stalled, or has just synced twice in a row much later than the others.
  bool lags(NodeId node) const;
  /// Events take the copy a long time, whatever the others need.
  bool is_delayed(NodeId node, TimePoint now) const;
  /// It is delayed, or its latest sync was much later than the others'.
  bool keeps_writes_waiting(NodeId node, TimePoint now) const;
  /// G6: the copy is slow, and the event that it is syncing is not late by that standard.
  bool is_syncing_slowly(NodeId node, TimePoint now) const;

 private:
  /// Has one sample under way at a time. Its durations are readings of `awake_`.
  struct Copy {
    NodeId node;
    Seq synced{};
    Seq awaited{};
    std::optional<Duration> sent_at{};    // empty: no sample is under way
    std::optional<Duration> passed_at{};  // by the other copies
    Duration tolerance{};                 // of this sample's lag
    bool is_stalled = false;
    bool is_following = false;  // and not catching up
    bool was_slow = false;
    bool is_slow_again = false;  // in this turn
    TimePoint delayed_until{};
    TimePoint busy_until{};
    TimePoint began_at{};  // this sample
    Duration patience{};   // for this sample, by the clock
  };

  void follow_members();
  void finish_sample(Copy& copy, TimePoint now);
  void report_lag(const Copy& copy, Duration lag, TimePoint now);
  void await_sample(Copy& copy, TimePoint now);
  bool is_passed(const Copy& copy) const;
  bool speaks_for_node(const Copy& copy) const;
  const Copy* find(NodeId node) const;

  const ShardView& view_;
  const PrimaryActor& primary_;
  std::vector<Copy> copies_;
  std::uint64_t followed_change_ = 0;
  std::uint64_t logged_bytes_ = 0;
  Duration awake_{};
  TimePoint ticked_at_{};
};

}  // namespace dkv
