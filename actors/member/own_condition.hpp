// What a member knows about its own disk. A replica reports it to its primary.
#pragma once

#include "actors/member/move_backoff.hpp"
#include "actors/member/shard_view.hpp"

namespace dkv {

class ReplicaActor;
class ShardCopy;

class OwnCondition {
 public:
  OwnCondition(const ShardView& view, const MoveBackoff& backoff) : view_(view), backoff_(backoff) {}

  /// Call in each turn. `replica` is null on a primary.
  void tick(ShardCopy& copy, const ReplicaActor* replica, TimePoint now);
  const peer::CopyCondition& get() const { return condition_; }
  bool is_sick() const { return condition_.is_busy || condition_.is_slow || condition_.is_full; }
  /// Sends nothing if there is nothing to report.
  void report(const Address& primary, Effects& out) const;

 private:
  bool waits_for_disk(const ReplicaActor& replica, TimePoint now);

  const ShardView& view_;
  const MoveBackoff& backoff_;
  peer::CopyCondition condition_;
  Position awaited_;
  TimePoint awaited_since_{};
  TimePoint busy_until_{};
  TimePoint full_from_ = kNever;
};

}  // namespace dkv
