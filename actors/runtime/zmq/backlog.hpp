// The rpc calls that one request thread has handed in, and that their shards have not begun. Its rpc door
// takes no more from a sender who has too many, which bounds the inboxes and the schedulers. Thread-safe.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>

#include "actors/flow/price.hpp"
#include "messages/rpc.hpp"

namespace dkv::runtime {

/// Before it is known how long it takes, a scan counts as so many operations.
inline constexpr std::size_t kOperationsPerScan = 64;

class alignas(64) Backlog {
 public:
  /// The operations that a sender may have on their way to other threads. A call in a scheduler uses them up.
  static constexpr std::int64_t kWindow = 2'048;

  static std::int64_t operations_in(const rpc::Request& request) {
    std::size_t bytes = 0;
    for (const Operation& operation : request.operations) bytes += operation.value.size();
    const std::size_t count = request.operations.empty() ? kOperationsPerScan : request.operations.size();
    return static_cast<std::int64_t>(price_of(count, bytes).work);
  }

  bool has_room(std::uint64_t sender) const {
    return operations_[sender % kCounters].load(std::memory_order_relaxed) < kWindow;
  }
  /// Negative when a call begins.
  void add(std::uint64_t sender, std::int64_t operations) {
    operations_[sender % kCounters].fetch_add(operations, std::memory_order_relaxed);
  }

 private:
  /// Senders that share a counter wait together, and then take turns.
  static constexpr std::size_t kCounters = 1'024;

  std::array<std::atomic<std::int64_t>, kCounters> operations_{};
};

}  // namespace dkv::runtime
