#include "actors/store/write_throttle.hpp"

#include <algorithm>
#include <chrono>

#include "messages/limits.hpp"

namespace dkv {

namespace {
// Of the room beside a frozen memtable: up to this share, writers may take as much as time has passed.
constexpr double kInStep = 3.0 / 4;
// A checkpoint is expected to take at most this many times as long as the last one. A small one spends its
// time on syncs, so its time per byte says nothing about a large one.
constexpr double kMaxSizeFactor = 4;
}  // namespace

bool WriteThrottle::is_full() const {
  const std::size_t bytes = memtables_.unwritten_bytes();
  const std::size_t max_bytes = memtables_.limits().max_bytes();
  // F4: only deletes can end this state, so they get memory of their own.
  if (room_.is_stuck()) return bytes / 2 >= max_bytes + kMaxRequestBytes;
  // A checkpoint that takes long must not let overwrites, which take no memory, make recovery long.
  if (checkpoints_.is_frozen() && checkpoints_.active().log_bytes >= options_.freeze_log_bytes) return true;
  return bytes >= max_bytes;
}

/// 0 when a memtable has just been frozen, 1 when is_full().
double WriteThrottle::room_taken() const {
  const auto share = [](std::uint64_t part, std::uint64_t whole) {
    return static_cast<double>(part) / static_cast<double>(whole);
  };
  const std::size_t frozen = memtables_.frozen()->bytes();
  const std::size_t max_bytes = memtables_.limits().max_bytes();
  const std::size_t room = max_bytes > frozen ? max_bytes - frozen : 1;
  return std::min(1.0, std::max(share(memtables_.active().bytes(), room),
                                share(checkpoints_.active().log_bytes, options_.freeze_log_bytes)));
}

/// Past kInStep each half of what is left is to last for twice as long as the half before it: 7/8 of the room
/// when the checkpoint should be through, 15/16 after half as long again, 31/32 after two and a half times as
/// long. How long it takes is a guess.
TimePoint WriteThrottle::answer_at() const {
  if (awaits_memory()) return kNever;
  const Checkpoints::Timing& timing = checkpoints_.timing();
  if (!checkpoints_.is_frozen() || timing.began_at == kNever) return {};
  const double taken = room_taken();
  if (taken >= 1) return kNever;
  const double late = std::max(0.0, taken - kInStep) * (1 - kInStep) / (1 - taken);
  const double size =
      static_cast<double>(memtables_.frozen()->bytes()) / std::max(1.0, static_cast<double>(timing.bytes));
  const auto expected = timing.took * std::min(size, kMaxSizeFactor);
  return timing.began_at + std::chrono::duration_cast<Duration>(expected * (std::min(taken, kInStep) + late));
}

/// A copy whose checkpoints fail must not stop large writes to the others.
void WriteThrottle::charge_overdraft() {
  const std::size_t bytes = awaits_memory() ? memtables_.unwritten_bytes() : 0;
  overdraft_.set(bytes - options_.share->unwritten.cap(bytes));  // the share may change at any time
}

}  // namespace dkv
