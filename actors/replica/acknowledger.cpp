#include "actors/replica/acknowledger.hpp"

#include <algorithm>
#include <utility>

namespace dkv {

namespace {
constexpr Duration kAckInterval = 100ms;
constexpr Duration kRepeatedAckInterval = 400ms;
// Room for moved records is reported below this limit, in steps, so that few turns send a report.
constexpr std::uint64_t kAmpleRoomBytes = std::uint64_t{128} << 20;
constexpr std::uint64_t kRoomStepBytes = std::uint64_t{256} << 10;
}  // namespace

TimePoint Acknowledger::wake_at() const {
  return sent_at_ + (is_repeated_ ? kRepeatedAckInterval : kAckInterval);
}

void Acknowledger::tick(Epoch aligned, TimePoint now, Effects& out) {
  report_room(now, out);
  if (!std::exchange(is_wanted_, false) && now < wake_at()) return;
  sent_at_ = now;
  if (aligned == Epoch{} || state_.snapshot.store_is_partial()) return;
  const ReplicaOptions& options = state_.options;
  const peer::ReplicaAck ack{state_.self.shard, aligned,
                             options.rules.sync_first ? log_.durable() : log_.head(),
                             options.process | peer::kProcessBit, options.incarnation};
  is_repeated_ = ack == std::exchange(last_, ack);
  out.send(state_.primary, ack);
}

/// Lets the primary pause a migration before it fills this disk.
void Acknowledger::report_room(TimePoint now, Effects& out) {
  std::uint64_t room = state_.copy.room_for_moves();
  if (room >= kAmpleRoomBytes) return;
  room -= std::min<std::uint64_t>(room, log_.unapplied_bytes());
  room -= room % kRoomStepBytes;
  if (room == reported_room_ && now < repeats_room_at_) return;
  reported_room_ = room;
  repeats_room_at_ = now + kRepeatedAckInterval;
  out.send(state_.primary, peer::ReplicaRoom{state_.self.shard, room});
}

}  // namespace dkv
