#include "actors/store/checkpoint_turn.hpp"

#include <condition_variable>
#include <mutex>

namespace dkv {

namespace {
struct RunningCheckpoints {
  std::mutex mutex;
  std::condition_variable changed;
  // They start in the order of their arrival, so that small ones cannot starve a large one.
  std::uint64_t arrived = 0;
  std::uint64_t started = 0;
  std::uint64_t claimed_bytes = 0;
  std::uint64_t free_bytes = 0;  // when the first of them began
};

RunningCheckpoints& running_checkpoints() {
  static RunningCheckpoints running;
  return running;
}
}  // namespace

CheckpointTurn::CheckpointTurn(std::uint64_t bytes, const std::function<std::uint64_t()>& free_bytes)
    : bytes_(bytes) {
  RunningCheckpoints& running = running_checkpoints();
  std::unique_lock lock(running.mutex);
  const std::uint64_t number = running.arrived++;
  running.changed.wait(lock, [&] {
    if (number != running.started) return false;
    return running.claimed_bytes == 0 ||
           (running.claimed_bytes + bytes <= running.free_bytes && bytes <= free_bytes() / 2);
  });
  if (running.claimed_bytes == 0) running.free_bytes = free_bytes();
  running.claimed_bytes += bytes;
  ++running.started;
  running.changed.notify_all();
}

CheckpointTurn::~CheckpointTurn() {
  RunningCheckpoints& running = running_checkpoints();
  const std::lock_guard lock(running.mutex);
  running.claimed_bytes -= bytes_;
  running.changed.notify_all();
}

}  // namespace dkv
