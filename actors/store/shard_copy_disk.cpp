// The part of ShardCopy that keeps it within the free disk space. See "Full disk" in README.md.
#include <algorithm>
#include <utility>

#include "actors/store/shard_copy.hpp"
#include "messages/reserved/outcomes.hpp"

namespace dkv {

namespace {
// With less room than this a migration pauses. The rest is for the shard's own clients.
constexpr std::uint64_t kLeastRoomForMoves = std::uint64_t{4} << 20;
constexpr std::uint64_t kAssumedPageBytes = 4096;
constexpr Duration kLowDiskTrimInterval = 500ms;
}  // namespace

/// Each record may split a page, or leave most of one unused. But pages stay about half full.
std::uint64_t ShardCopy::store_growth() const {
  const std::uint64_t bytes = unwritten_bytes();
  const std::uint64_t records = active_->size() + (frozen_ ? frozen_->size() : 0);
  return bytes + std::min(records * kAssumedPageBytes, bytes + shared_page_bytes_);
}

void ShardCopy::look_for_room(TimePoint now) {
  if (options_.is_volatile) {
    room_ = store_->room();
    has_just_checkpointed_ = now < log_is_trimmed_at_;
    return;
  }
  disk_.tick({store_growth(), log_bytes_ + (frozen_ ? frozen_log_bytes_ : 0), failures_for_room_}, now);
  room_ = disk_.own_room();
}

std::optional<Error> ShardCopy::no_room_to_add(std::size_t bytes) const {
  if (options_.is_volatile) return no_memory_to_add(bytes);
  auto error = disk_.refusal(bytes);
  if (!error || error->code != Errc::disk_full) {
    if (auto remote = no_room_on_replicas(bytes)) return remote;
  }
  return error ? error : no_memory_to_add(bytes);
}

/// F2. Other primaries use the same report, and their writes may reach the replica's logs together. One of
/// them at a time then needs as much again in its store.
std::optional<Error> ShardCopy::no_room_on_replicas(std::size_t bytes) const {
  std::optional<Error> error;
  for (const LowReplica& replica : low_replicas_) {
    const auto report = disk_.ledger().reports.find(replica.node);
    if (report == disk_.ledger().reports.end() || !disk_.rules().replica_room) continue;
    const peer::Headroom& left = report->second.headroom;
    const std::uint64_t parts = replica.primary_nodes + 1;
    if ((bytes + 2 * disk_.ledger().uncommitted->used()) * parts < left.now) continue;
    if (bytes * parts >= left.later) {
      return Error{Errc::disk_full, "the disk is full on replica " + replica.name +
                                        (left.later == 0 ? ": only deletes are accepted until space is freed"
                                                         : ": a write of this size does not fit")};
    }
    error = Error{Errc::overloaded, "the disk is nearly full on replica " + replica.name + "; retry shortly"};
  }
  return error;
}

/// A record needs room in both the log and the store. At half of the room end_turn() starts a checkpoint,
/// which shows what is really left.
std::uint64_t ShardCopy::room_for_moves() const {
  if (room_ < kLeastRoomForMoves || unwritten_bytes() >= room_ / 2) return 0;
  return (room_ - unwritten_bytes()) / 2;
}

bool ShardCopy::needs_checkpoint_for_room(TimePoint now) const {
  if (options_.is_volatile) return unwritten_bytes() >= room_ / 2;
  return failures_for_room_ > 0 || disk_.wants_checkpoint(log_bytes_, has_removals_, now);
}

bool ShardCopy::take_trim_due(TimePoint now) {
  if (options_.is_volatile || dropped_ || !disk_is_low() || now < trims_at_) return false;
  trims_at_ = now + kLowDiskTrimInterval;
  return true;
}

TrimLog ShardCopy::log_trim(bool is_idle) const {
  return {.upto = store_applied_.seq,
          .disk_is_full = disk_is_low() || disk_is_full(),
          .is_idle = is_idle,
          .tail_bytes = disk_.log_tail_bytes()};
}

/// F4: otherwise the deletes that make room would wait for the checkpoint that needs it. The next turn
/// freezes the merged memtable.
void ShardCopy::merge_memtables(Effects& out) {
  const std::shared_ptr<Memtable> newer = std::exchange(active_, std::exchange(frozen_, nullptr));
  active_->unseal();
  expiries_.unfreeze();
  for (auto at = newer->seek(""); !at.at_end(); at.next()) {
    const Memtable::Set set = active_->set(at.key(), at.record());
    if (!is_outcome_key(at.key())) expiries_.add({set.key}, at.record().expires_ms);
  }
  active_->outcomes().append(newer->outcomes());
  log_bytes_ += frozen_log_bytes_;
  out.send(checkpoint_, DiscardMemtable{newer});
}

}  // namespace dkv
