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

  /// Call in each turn, before tick(), with the ends of the synced and of the whole log.
  void time_sync(Seq durable, Seq head, TimePoint now);
  /// Call in each turn. `replica` is null on a primary.
  void tick(ShardCopy& copy, const ReplicaActor* replica, TimePoint now);
  const peer::CopyCondition& get() const { return condition_; }
  /// G6: the disk is slow, and the running sync is not late by that standard.
  bool is_syncing_slowly(TimePoint now) const { return is_syncing_ && now < awaited_since_ + patience(); }
  /// R18: the replica must grant no lease.
  bool is_stalled(const ReplicaActor& replica, TimePoint now) const;
  /// Measures the condition again, and sends it unless there is nothing to report.
  void report(ShardCopy& copy, const ReplicaActor& replica, const Address& primary, TimePoint now,
              Effects& out);

 private:
  bool is_low(const ShardCopy& copy) const;
  Duration patience() const;

  const ShardView& view_;
  const MoveBackoff& backoff_;
  peer::CopyCondition condition_;
  Seq awaited_;
  TimePoint awaited_since_{};
  bool is_syncing_ = false;
  Duration sync_time_{};  // of the last one
  TimePoint busy_until_{};
  TimePoint full_from_ = kNever;
};

}  // namespace dkv
