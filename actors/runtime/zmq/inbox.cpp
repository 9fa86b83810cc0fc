#include "actors/runtime/zmq/inbox.hpp"

#include <cerrno>
#include <sys/eventfd.h>
#include <system_error>
#include <utility>

#include "actors/runtime/move_behind.hpp"

namespace dkv::runtime {

namespace {

/// A heartbeat is smaller.
constexpr std::size_t kSmallFrameBytes = 128;

std::size_t frame_bytes_of(const Message& message) {
  const auto* frame = std::get_if<EventFrame>(&message);
  return frame == nullptr ? 0 : frame->bytes->size();
}

}  // namespace

Inbox::Inbox(std::size_t max_bytes) : bell_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)), max_bytes_(max_bytes) {
  if (bell_.get() < 0) throw std::system_error(errno, std::generic_category(), "eventfd");
}

bool Inbox::has_room(const Message& message) const {
  const std::size_t bytes = bytes_.load(std::memory_order_relaxed);
  if (bytes < max_bytes_) return true;
  return bytes < 2 * max_bytes_ && !std::holds_alternative<ClientRequest>(message) &&
         frame_bytes_of(message) < kSmallFrameBytes;
}

template <class Append>
void Inbox::add(std::size_t bytes, const Append& append) {
  bool is_asleep = false;
  {
    const std::lock_guard lock(mutex_);
    append();
    bytes_.store(bytes_.load(std::memory_order_relaxed) + bytes, std::memory_order_relaxed);
    is_asleep = std::exchange(is_asleep_, false);
  }
  if (is_asleep) static_cast<void>(::eventfd_write(bell_.get(), 1));  // it cannot be full
}

void Inbox::post(Envelope&& envelope) {
  add(kMessageBytes + frame_bytes_of(envelope.message), [&] { waiting_.push_back(std::move(envelope)); });
}

void Inbox::post(std::vector<Envelope>& envelopes) {
  add(kMessageBytes * envelopes.size(), [&] { move_behind(waiting_, envelopes); });
}

void Inbox::post(Order order) {
  add(0, [&] { orders_.push_back(std::move(order)); });
}

std::vector<Inbox::Order> Inbox::take(std::vector<Envelope>& arrived) {
  const std::lock_guard lock(mutex_);
  move_behind(arrived, waiting_);
  bytes_.store(0, std::memory_order_relaxed);
  return std::exchange(orders_, {});
}

bool Inbox::rings() {
  const std::lock_guard lock(mutex_);
  is_asleep_ = waiting_.empty() && orders_.empty();
  return is_asleep_;
}

void Inbox::awake() {
  const std::lock_guard lock(mutex_);
  is_asleep_ = false;
}

void Inbox::hush() const {
  eventfd_t count = 0;
  static_cast<void>(::eventfd_read(bell_.get(), &count));
}

}  // namespace dkv::runtime
