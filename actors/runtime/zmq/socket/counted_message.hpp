// Byte limits for send queues. libzmq's high-water marks count messages, whatever their size, so a sender
// passes large messages without a copy and counts their bytes until libzmq releases them.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <zmq.hpp>

namespace dkv::runtime {

/// The bytes that libzmq holds for one receiver or socket. Thread-safe.
class QueuedBytes {
 public:
  /// Every change also applies to `total`, if given.
  explicit QueuedBytes(std::shared_ptr<QueuedBytes> total = nullptr) : total_(std::move(total)) {}

  std::size_t bytes() const { return bytes_.load(); }
  /// A message counts as half of `limit` at most, so that the largest ones pass a small limit too.
  bool has_room(std::size_t size, std::size_t limit) const {
    return bytes() + std::min(size, limit / 2) <= limit;
  }
  void add(std::size_t size) {
    bytes_ += size;
    if (total_) total_->bytes_ += size;
  }
  void remove(std::size_t size) {
    bytes_ -= size;
    if (total_) total_->bytes_ -= size;
  }

 private:
  std::atomic<std::size_t> bytes_{0};
  std::shared_ptr<QueuedBytes> total_;
};

/// Smaller messages are cheaper to copy than to count. The high-water mark bounds their memory.
inline constexpr std::size_t kMinCountedBytes = 256;

/// A message that adds its size and `overhead` to `queued`, until it is sent to all receivers or dropped.
zmq::message_t counted_message(std::string bytes, std::shared_ptr<QueuedBytes> queued,
                               std::size_t overhead = 0);
zmq::message_t counted_message(std::shared_ptr<const std::string> bytes, std::shared_ptr<QueuedBytes> queued);

inline zmq::message_t copied_message(std::string_view bytes) { return {bytes.data(), bytes.size()}; }

}  // namespace dkv::runtime
