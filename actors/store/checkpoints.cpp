#include "actors/store/checkpoints.hpp"

#include <algorithm>

namespace dkv {

namespace {
constexpr Duration kCheckpointRetry = 1s;
// Damage rarely goes away, and each attempt may write much before it fails.
constexpr Duration kDamagedCheckpointRetry = 1h;
// Only a checkpoint drops expired outcomes, so this many horizons start one. They take a minute.
constexpr std::uint64_t kMaxHorizons = 60;
}  // namespace

Checkpoints::Checkpoints(Address actor, const Store& store, Memtables& memtables, const CopyOptions& options)
    : actor_(actor),
      memtables_(memtables),
      options_(options),
      applied_(store.applied()),
      reached_(store.reached()) {}

void Checkpoints::tick(TimePoint now) {
  if (is_frozen() || timing_.began_at == kNever) return;
  // One has ended in this turn.
  timing_.took = now - std::exchange(timing_.began_at, kNever);
  timing_.ended_at = now;
}

bool Checkpoints::is_due() const {
  return memtables_.active_bytes() >= memtables_.limits().freeze_bytes() ||
         active_.log_bytes >= options_.freeze_log_bytes ||
         memtables_.active().outcomes().horizons >= kMaxHorizons;
}

double Checkpoints::fill() const {
  const auto share = [](std::uint64_t bytes, std::uint64_t limit) {
    return static_cast<double>(bytes) / (static_cast<double>(limit) + 1);
  };
  return std::max(share(memtables_.active_bytes(), memtables_.limits().freeze_bytes()),
                  share(active_.log_bytes, options_.freeze_log_bytes));
}

void Checkpoints::freeze(Position last, TimePoint now, Effects& out) {
  memtables_.freeze(out);
  frozen_last_ = last;
  frozen_log_bytes_ = std::exchange(active_, {}).log_bytes;
  timing_.began_at = now;
  failures_.retry_at = kNever;
}

void Checkpoints::unfreeze(Effects& out) {
  memtables_.unfreeze(out);
  active_.log_bytes += frozen_log_bytes_;
}

/// Only committed records may go to the store.
bool Checkpoints::may_write(Seq commit, TimePoint now) const {
  return is_frozen() && !is_writing_ && commit >= frozen_last_.seq &&
         (failures_.retry_at == kNever || now >= failures_.retry_at);
}

void Checkpoints::write(TimePoint now, Effects& out) {
  is_writing_ = true;
  if (std::exchange(failures_.retry_at, kNever) != kNever) timing_.began_at = now;
  out.send(actor_, WriteCheckpoint{memtables_.frozen(), frozen_last_});
}

void Checkpoints::on_written(Position applied, Effects& out) {
  options_.measures->checkpoints.add();
  is_writing_ = false;
  failures_ = {};
  applied_ = applied;
  timing_.bytes = is_frozen() ? memtables_.frozen()->bytes() : 0;
  memtables_.on_checkpoint(out);
}

void Checkpoints::on_failed(const Error& error, TimePoint now) {
  options_.measures->checkpoints_failed.add();
  is_writing_ = false;
  const bool is_full = error.code == Errc::disk_full;
  const bool is_damaged = error.code == Errc::corrupt;
  if (is_damaged) options_.health->note_damage(error.message);
  failures_.last = error;
  failures_.for_room = is_full ? failures_.for_room + 1 : 0;
  failures_.others = is_full || is_damaged             ? 0
                     : error.code == Errc::unavailable ? kMaxFailures
                                                       : failures_.others + 1;
  failures_.retry_at = now + (is_damaged ? kDamagedCheckpointRetry : kCheckpointRetry);
  timing_.began_at = kNever;
}

void Checkpoints::suspend() {
  is_suspended_ = true;
  is_writing_ = false;
  active_.log_bytes = 0;
  failures_.for_room = 0;
  failures_.retry_at = kNever;
  timing_.began_at = kNever;
}

void Checkpoints::restart(Position at) {
  is_suspended_ = false;
  applied_ = reached_ = at;
  failures_.last.message.clear();
}

}  // namespace dkv
