#include "actors/runtime/zmq/inbox.hpp"

#include <cerrno>
#include <sys/eventfd.h>
#include <system_error>
#include <utility>

#include "actors/runtime/move_behind.hpp"

namespace dkv::runtime {

Inbox::Inbox() : bell_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {
  if (bell_.get() < 0) throw std::system_error(errno, std::generic_category(), "eventfd");
}

template <class What>
void Inbox::add(std::vector<What>& list, What&& what) {
  bool is_asleep = false;
  {
    const std::lock_guard lock(mutex_);
    list.push_back(std::forward<What>(what));
    is_asleep = std::exchange(is_asleep_, false);
  }
  if (is_asleep) static_cast<void>(::eventfd_write(bell_.get(), 1));  // it cannot be full
}

void Inbox::post(Envelope&& envelope) { add(waiting_, std::move(envelope)); }
void Inbox::post(Order order) { add(orders_, std::move(order)); }

std::vector<Inbox::Order> Inbox::take(std::vector<Envelope>& arrived) {
  const std::lock_guard lock(mutex_);
  move_behind(arrived, waiting_);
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
