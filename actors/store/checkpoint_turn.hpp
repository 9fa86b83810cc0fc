// Shares a low disk among the checkpoints of a process. A transaction needs new pages before it frees old
// ones, so checkpoints run together only if all of them fit.
#pragma once

#include <cstdint>
#include <functional>

namespace dkv {

class CheckpointTurn {
 public:
  /// Waits until `bytes` fit beside the running checkpoints, or until none runs. `free_bytes` measures the
  /// disk.
  CheckpointTurn(std::uint64_t bytes, const std::function<std::uint64_t()>& free_bytes);
  ~CheckpointTurn();
  CheckpointTurn(const CheckpointTurn&) = delete;
  CheckpointTurn& operator=(const CheckpointTurn&) = delete;

 private:
  std::uint64_t bytes_;
};

}  // namespace dkv
