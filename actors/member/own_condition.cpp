#include "actors/member/own_condition.hpp"

#include <algorithm>

#include "actors/patience.hpp"
#include "actors/replica/replica_actor.hpp"

namespace dkv {

namespace {
constexpr Duration kBusySync = 300ms;
constexpr Duration kBusyMemory = 2s;
// A shorter shortage usually ends with the next checkpoint.
constexpr Duration kLastingShortage = 1s;
}  // namespace

/// Disks of one size fill up together. A copy is worth giving up only for disks with clearly more room.
/// So a copy that is not in sync, and would be kept out, counts as low only at half of the others' limit.
bool OwnCondition::is_low(const ShardCopy& copy) const {
  const std::uint64_t limit = DiskLevel::low_room(copy.room().disk().reserve());
  return copy.room().is_tight() || copy.room().disk().room() < (view_.is_eligible() ? limit : limit / 2);
}

void OwnCondition::tick(ShardCopy& copy, const ReplicaActor* replica, TimePoint now) {
  if (!view_.avoids_sick_nodes()) return;
  if (replica != nullptr && (now - awaited_since_ >= kBusySync || !replica->log().has_room()))
    busy_until_ = now + kBusyMemory;
  full_from_ = copy.room().is_tight() ? std::min(full_from_, now + kLastingShortage) : kNever;
  const std::uint64_t moves = backoff_.moves(now);
  condition_ = {.is_busy = replica != nullptr && (now < busy_until_ || view_.verdicts->is_read_late(now) ||
                                                  replica->is_opening() || !replica->makes_progress(now)),
                .is_slow = view_.verdicts->is_slow(view_.self.node, now) || view_.has_hung_disk(now),
                .is_low = is_low(copy),
                .is_full = now >= full_from_,
                .given_up = moves == 0 ? Epoch{} : backoff_.given_up(),
                .moves = moves};
}

void OwnCondition::time_sync(Seq durable, Seq head, TimePoint now) {
  if (durable < std::min(awaited_, head)) return;
  if (is_syncing_ && durable >= awaited_) sync_time_ = now - awaited_since_;
  is_syncing_ = durable < head;
  awaited_ = head;
  awaited_since_ = now;
}

Duration OwnCondition::patience() const {
  return view_.avoids_sick_nodes() && view_.rules.wait_for_slow ? patience_for(sync_time_) : Duration{};
}

bool OwnCondition::is_stalled(const ReplicaActor& replica, TimePoint now) const {
  return !replica.makes_progress(now - patience());
}

void OwnCondition::report(ShardCopy& copy, const ReplicaActor& replica, const Address& primary, TimePoint now,
                          Effects& out) {
  time_sync(replica.log().durable().seq, replica.head().seq, now);
  // The copy may not have had a turn yet, and an unmeasured disk counts as empty.
  if (view_.avoids_sick_nodes()) copy.room().tick(now);
  tick(copy, &replica, now);
  if (condition_ == peer::CopyCondition{}) return;
  peer::CopyCondition message = condition_;
  message.shard = view_.self.shard;
  out.send(primary, message);
}

}  // namespace dkv
