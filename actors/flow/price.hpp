// What a request costs a node. Budgets, windows and fair queues all charge this price.
#pragma once

#include <cstddef>
#include <span>

#include "messages/operation.hpp"

namespace dkv {

struct Price {
  std::size_t payload = 0;  ///< bytes of keys and values
  std::size_t waiting = 0;  ///< bytes of memory while it waits in a queue
  std::size_t running = 0;  ///< bytes of memory while it runs, with a second copy, its locks and its results
  std::size_t work = 0;     ///< time, in units of one small operation
};

/// The values that a request reads are not known in advance, and are not included.
constexpr Price price_of(std::size_t operations, std::size_t payload) {
  constexpr std::size_t kCallBytes = 1024;
  constexpr std::size_t kRunningOperationBytes = 512;
  constexpr std::size_t kBytesPerWork = 2048;
  return {.payload = payload,
          .waiting = kCallBytes + operations * sizeof(Operation) + payload,
          .running = operations * kRunningOperationBytes + 2 * payload,
          .work = operations + payload / kBytesPerWork};
}

inline Price price_of(std::span<const Operation> operations) {
  std::size_t payload = 0;
  for (const Operation& operation : operations) payload += payload_bytes(operation);
  return price_of(operations.size(), payload);
}

}  // namespace dkv
