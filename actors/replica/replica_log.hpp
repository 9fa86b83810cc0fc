// The end of a replica's log: the frames that it has appended, but not applied yet. A frame is applied to the
// copy once it is committed and on this disk (R17), so a restart never takes readers back in time.
#pragma once

#include <algorithm>
#include <cstddef>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "actors/replica/replica_state.hpp"
#include "actors/store/inheritance.hpp"

namespace dkv {

class ReplicaLog {
 public:
  explicit ReplicaLog(ReplicaState& state) : state_(state) {}

  /// The last event sent to the log actor.
  Position head() const { return head_; }
  /// The last event on this disk.
  Position durable() const { return durable_; }
  /// The last event known to be committed. It may be beyond head().
  Seq commit() const { return commit_; }
  std::size_t unapplied_bytes() const { return unapplied_bytes_; }
  /// The named epochs up to head(). A partial copy knows none.
  EpochList epochs() const;

  /// Whether an unapplied frame puts a record of a slot that the topology gives to another shard.
  bool has_foreign_tail() const;

  /// Memory can take another frame.
  bool has_room() const;
  /// Drops the frame unless has_room(). `frame` is the decoded `bytes`, and must follow head().
  void append(FrameBytes bytes, const FrameView& frame, Effects& out);
  /// Appends the frames that follow head(), up to the first gap, damage or epoch after `newest`.
  void append_pulled(std::string_view frames, Epoch newest, Effects& out);
  void raise_commit(Seq commit) { commit_ = std::max(commit_, commit); }
  /// Call when a new epoch follows head(). After a forced promotion, other events take the later positions.
  void limit_commit() { commit_ = std::min(commit_, head_.seq); }
  /// Call after appending, or raising the commit position.
  void apply_committed();

  /// Takes frames that the log actor has read at startup.
  void on_recovered(std::vector<FrameBytes> frames);
  /// The log was opened or cut, and ends at `head`.
  void end_at(Position head);
  /// A snapshot begins: no unapplied frame is applied any more.
  void drop_unapplied();
  /// The log is empty, and continues after the committed event `at`.
  void restart(Position at);
  void on_durable(Position last);
  /// Moves the copy and the unapplied frames out. The replica is unusable afterwards.
  Inheritance hand_over();

  /// Empty, or why the log takes no writes.
  const std::string& problem() const { return problem_; }
  /// The disk is full, until the next on_durable() or on_unblocked().
  void on_blocked(const Error& error) {
    problem_ = "the disk is full; replication is paused until space is freed: " + error.message;
  }
  void on_unblocked() { problem_.clear(); }
  void end_turn(TimePoint now);
  /// The disk has taken a frame lately, or none waits for it.
  bool is_moving(TimePoint now) const;

 private:
  struct Unapplied {
    Position last;
    FrameBytes bytes;
    std::optional<FrameView> decoded{};  // of some recovered frames
  };

  ReplicaState& state_;
  Position head_;
  Position durable_;
  Seq commit_;
  std::deque<Unapplied> unapplied_;
  std::size_t unapplied_bytes_ = 0;
  Reservation excess_{state_.copy.share().replica_work};  // of those bytes, beyond the share
  std::string problem_;
  bool has_moved_ = false;
  TimePoint moved_at_{};
};

}  // namespace dkv
