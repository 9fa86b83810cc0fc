#include "actors/replica/acknowledger.hpp"

#include <algorithm>
#include <bit>
#include <utility>

namespace dkv {

namespace {
constexpr Duration kAckInterval = 100ms;
constexpr Duration kRepeatedAckInterval = 400ms;
// Room is reported below these limits, in steps, so that few turns send a report. A disk must have room for
// the writes in flight of many shards.
constexpr std::uint64_t kAmpleMemoryBytes = std::uint64_t{128} << 20;
constexpr std::uint64_t kAmpleDiskBytes = std::uint64_t{1} << 30;
constexpr std::uint64_t kRoomStepBytes = std::uint64_t{256} << 10;

/// Rounds down to five significant bits.
std::uint64_t coarse_room(std::uint64_t bytes) {
  return bytes - bytes % std::max<std::uint64_t>(1, std::bit_floor(bytes) / 16);
}
}  // namespace

TimePoint Acknowledger::wake_at() const {
  return sent_at_ + (is_repeated_ ? kRepeatedAckInterval : kAckInterval);
}

void Acknowledger::tick(Epoch aligned, TimePoint now, Effects& out) {
  if (aligned > last_.epoch && is_wanted_) repeats_room_at_ = now;  // a new primary knows it before it serves
  // Writes still arrive, so the primary may have missed the report that no space is left.
  if (reported_room_.headroom.now == 0 && is_wanted_) repeats_room_at_ = now;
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

/// Lets the primary refuse writes, and pause a migration, before they fill this disk.
void Acknowledger::report_room(TimePoint now, Effects& out) {
  std::uint64_t room = state_.copy.room().for_moves();
  if (room >= (state_.is_volatile() ? kAmpleMemoryBytes : kAmpleDiskBytes) && !state_.copy.room().is_tight())
    return;
  room -= std::min<std::uint64_t>(room, log_.unapplied_bytes());
  peer::ReplicaRoom report{state_.self.shard, coarse_room(room - room % kRoomStepBytes)};
  if (!state_.is_volatile()) {
    const peer::Headroom left = state_.copy.room().disk().headroom();
    report.headroom = {coarse_room(left.now), coarse_room(left.later)};
  }
  if (report == std::exchange(reported_room_, report) && now < repeats_room_at_) return;
  repeats_room_at_ = now + kRepeatedAckInterval;
  out.send(state_.primary, report);
}

}  // namespace dkv
