// Limits how often a shard leaves a sick primary: a fault that every node has must not move it in circles.
// Replicas report their count to the primary, so that it survives the move.
#pragma once

#include <cstdint>
#include <optional>

#include "actors/member/shard_view.hpp"

namespace dkv {

class MoveBackoff {
 public:
  explicit MoveBackoff(const ShardView& view) : view_(view) {}

  /// Call after each change of the view. `before` is null for the first topology.
  void on_topology(const ShardInfo* before, TimePoint now) {
    if (before != nullptr && before->change == view_.shard->change) return;
    restart_calm(now);
  }
  /// The fault may still be there.
  void restart_calm(TimePoint now) {
    moves_ = moves(now);
    calm_at_ = has_all_copies(*view_.shard) ? now + kCalmTime : kNever;
  }
  /// This member has given up `epoch`.
  void note_move(Epoch epoch, TimePoint now) {
    learn(epoch, moves(now) + 1, now);
    is_move_of_other_ = false;
  }
  /// Ignored unless `epoch` is later than the last one that is known to have been given up.
  void learn(Epoch epoch, std::uint64_t count, TimePoint now) {
    if (epoch <= given_up_ || count == 0) return;
    restart_calm(now);
    given_up_ = epoch;
    moves_ = count;
    moved_at_ = now;
    is_move_of_other_ = true;
  }

  bool allows_move(TimePoint now) const {
    const std::uint64_t count = moves(now);
    return count == 0 || now - moved_at_ >= (count == 1 ? kFirstWait : kLaterWait) || !view_.rules.back_off;
  }
  Epoch given_up() const { return given_up_; }
  /// The time of the last move, if another member made it within the last ten minutes.
  std::optional<TimePoint> recent_move_of_other(TimePoint now) const {
    return is_move_of_other_ && now - moved_at_ < kLaterWait ? std::optional(moved_at_) : std::nullopt;
  }
  /// Since the fault began.
  std::uint64_t moves(TimePoint now) const {
    return now >= calm_at_ || now - moved_at_ >= 2 * kLaterWait ? 0 : moves_;
  }

 private:
  static constexpr Duration kFirstWait = 3s;
  static constexpr Duration kLaterWait = 10min;
  /// A fault is over when all copies have stayed in sync for so long.
  static constexpr Duration kCalmTime = 15s;

  const ShardView& view_;
  Epoch given_up_;
  std::uint64_t moves_ = 0;
  TimePoint moved_at_{};
  bool is_move_of_other_ = false;
  TimePoint calm_at_ = kNever;
};

}  // namespace dkv
