// Byte limits for send queues. libzmq's high-water marks count messages, whatever their size, so a sender
// passes large messages without a copy and counts their bytes until libzmq releases them.
#pragma once

#include <algorithm>
#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <zmq.hpp>

#include "actors/flow/budget.hpp"

namespace dkv::runtime {

/// A message counts as half of the limit at most, so that the largest ones pass a small limit too.
inline bool fits_queue(const Budget& queued, std::size_t size) {
  return std::min(size, queued.limit() / 2) <= queued.available();
}

/// Smaller messages are cheaper to copy than to count. The high-water mark bounds their memory.
inline constexpr std::size_t kMinCountedBytes = 256;

/// A message that adds its size to `queued`, until it is sent to all receivers or dropped.
zmq::message_t counted_message(std::string bytes, BudgetPtr queued);
/// `part` lies within `whole`, which the message keeps alive.
zmq::message_t counted_message(std::shared_ptr<const std::string> whole, std::string_view part,
                               BudgetPtr queued);
/// A message that keeps two reservations for that time.
zmq::message_t counted_message(std::string bytes, Reservation of_socket, Reservation of_connection);

inline zmq::message_t copied_message(std::string_view bytes) { return {bytes.data(), bytes.size()}; }

}  // namespace dkv::runtime
