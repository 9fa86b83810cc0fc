#include "actors/store/copy_room.hpp"

#include <algorithm>
#include <memory>

#include "messages/limits.hpp"

namespace dkv {

namespace {
// With less room than this a migration pauses. The rest is for the shard's own clients.
constexpr std::uint64_t kLeastRoomForMoves = std::uint64_t{4} << 20;
constexpr std::uint64_t kAssumedPageBytes = 4096;
constexpr Duration kLowDiskTrimInterval = 500ms;
// Every write needs this much room in a volatile store, so that it is full for all ordinary writes at once.
constexpr std::uint64_t kLeastVolatileRoom = std::uint64_t{256} << 10;
// How long after a checkpoint the log has been trimmed.
constexpr Duration kTrimDelay = 100ms;
}  // namespace

CopyRoom::CopyRoom(const Store& store, const Memtables& memtables, const Checkpoints& checkpoints,
                   const CopyOptions& options)
    : store_(store),
      memtables_(memtables),
      checkpoints_(checkpoints),
      options_(options),
      disk_(store, options.is_volatile ? std::make_shared<DiskLedger>() : options.ledger,
            options.disk_rules) {}

/// Each record may split a page, or leave most of one unused. But pages stay about half full.
std::uint64_t CopyRoom::store_growth() const {
  const std::uint64_t bytes = memtables_.unwritten_bytes();
  const auto& frozen = memtables_.frozen();
  const std::uint64_t records = memtables_.active().size() + (frozen ? frozen->size() : 0);
  return bytes + std::min(records * kAssumedPageBytes, bytes + memtables_.limits().store_bytes());
}

void CopyRoom::tick(TimePoint now) {
  if (options_.is_volatile) {
    room_ = store_.room();
    const TimePoint ended_at = checkpoints_.timing().ended_at;
    has_just_checkpointed_ = ended_at != kNever && now < ended_at + kTrimDelay;
    return;
  }
  const std::uint64_t log_bytes = checkpoints_.active().log_bytes + checkpoints_.frozen_log_bytes();
  disk_.tick({store_growth(), log_bytes, checkpoints_.failures().for_room}, now);
  room_ = disk_.own_room();
}

std::uint64_t CopyRoom::least_free_space() const {
  std::uint64_t least = disk_.headroom().now;
  for (const LowReplica& replica : low_replicas_) {
    if (const auto report = disk_.ledger().report_of(replica.node)) least = std::min(least, report->now);
  }
  return least;
}

bool CopyRoom::is_low() const {
  const std::uint64_t max_bytes = options_.max_bytes * memtables_.limits().growth();
  return room_ < std::max(max_bytes, options_.is_volatile ? 0 : kScarceRoomBytes);
}

std::optional<Error> CopyRoom::refusal(std::size_t bytes) const {
  if (options_.is_volatile) return memory_refusal(bytes);
  auto error = disk_.refusal(bytes);
  if (!error || error->code != Errc::disk_full) {
    if (auto remote = replica_refusal(bytes)) return remote;
  }
  return error ? error : memory_refusal(bytes);
}

/// F2. Other primaries use the same report, and their writes may reach the replica's logs together. One of
/// them at a time then needs as much again in its store.
std::optional<Error> CopyRoom::replica_refusal(std::size_t bytes) const {
  std::optional<Error> error;
  for (const LowReplica& replica : low_replicas_) {
    const auto report = disk_.ledger().report_of(replica.node);
    if (!report || !disk_.rules().replica_room) continue;
    const peer::Headroom& left = *report;
    const std::uint64_t parts = replica.primary_nodes + 1;
    if ((bytes + 2 * disk_.uncommitted_on_node()) * parts < left.now) continue;
    if (bytes * parts >= left.later) {
      return Error{Errc::disk_full, "the disk is full on replica " + replica.name +
                                        (left.later == 0 ? ": only deletes are accepted until space is freed"
                                                         : ": a write of this size does not fit")};
    }
    error = Error{Errc::overloaded, "the disk is nearly full on replica " + replica.name + "; retry shortly"};
  }
  return error;
}

std::optional<Error> CopyRoom::memory_refusal(std::size_t bytes) const {
  if (bytes > options_.share->unwritten.bytes() && options_.share->overdraft->available() == 0) {
    options_.share->overdraft->note_refusal();
    return Error{Errc::overloaded, "too many large values are waiting for a checkpoint; retry shortly"};
  }
  if (!options_.is_volatile) return std::nullopt;
  const std::uint64_t room = store_.room();
  const bool fits_here =
      memtables_.unwritten_bytes() + std::max<std::uint64_t>(bytes, kLeastVolatileRoom) <= room;
  if (fits_here && bytes / 2 < replica_room_) return std::nullopt;  // a replica reports half of its room
  const bool will_freeze = checkpoints_.is_behind() &&
                           (checkpoints_.active().has_removals || memtables_.unwritten_bytes() >= room / 2);
  if (checkpoints_.is_frozen() || will_freeze || has_just_checkpointed_)
    return Error{Errc::overloaded,
                 "the volatile shard is nearly full, and memory is being reclaimed; retry shortly"};
  if (const std::uint64_t outcomes = store_.outcome_bytes(); outcomes >= kLeastVolatileRoom) {
    return Error{Errc::disk_full,
                 "the volatile shard is full, and stored results of idempotent writes take " +
                     std::to_string(outcomes >> 10) +
                     " KiB of it. Deleting keys does not free them: wait about ten minutes until they "
                     "expire, or raise --memory on all its nodes"};
  }
  return Error{Errc::disk_full,
               "the volatile shard is full: delete keys, or raise --memory on all its nodes"};
}

/// A record needs room in both the log and the store. At half of the room a checkpoint starts,
/// which shows what is really left.
std::uint64_t CopyRoom::for_moves() const {
  if (room_ < kLeastRoomForMoves || memtables_.unwritten_bytes() >= room_ / 2) return 0;
  return (room_ - memtables_.unwritten_bytes()) / 2;
}

bool CopyRoom::wants_checkpoint(TimePoint now) const {
  const Checkpoints::Events& active = checkpoints_.active();
  if (!options_.is_volatile) {
    return checkpoints_.failures().for_room > 0 ||
           disk_.wants_checkpoint(active.log_bytes, active.has_removals, now);
  }
  // Deletes free a volatile store's memory only at a checkpoint, which is cheap.
  const bool may_refuse = std::min(room_, replica_room_) < 2 * kMaxRequestBytes;
  return memtables_.unwritten_bytes() >= room_ / 2 ||
         (active.has_removals && may_refuse && !has_just_checkpointed_);
}

bool CopyRoom::take_trim_due(TimePoint now) {
  if (options_.is_volatile || checkpoints_.is_suspended() || !is_low() || now < trims_at_) return false;
  trims_at_ = now + kLowDiskTrimInterval;
  return true;
}

TrimLog CopyRoom::log_trim(bool is_idle) const {
  return {.upto = checkpoints_.applied().seq,
          .disk_is_full = is_low() || is_full(),
          .is_idle = is_idle,
          .tail_bytes = disk_.log_tail_bytes()};
}

}  // namespace dkv
