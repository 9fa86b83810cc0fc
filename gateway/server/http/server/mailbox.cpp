#include "gateway/server/http/server/mailbox.hpp"

#include <cerrno>
#include <sys/eventfd.h>
#include <system_error>

namespace dkv::http {

Mailbox::Mailbox() : bell_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {
  if (bell_.get() < 0) throw std::system_error(errno, std::system_category(), "eventfd");
}

void Mailbox::add(CallPtr answered) {
  if (has_one_reader_ && reader_ == std::this_thread::get_id())
    return replies_.push_back(std::move(answered));
  const std::lock_guard lock(mutex_);
  posted_replies_.push_back(std::move(answered));
  ring();
}

bool Mailbox::may_sleep() {
  const std::lock_guard lock(mutex_);
  sleeps_ = !is_new_;
  return sleeps_;
}

std::optional<Mailbox::Mail> Mailbox::read() {
  reader_.store(std::this_thread::get_id(), std::memory_order_relaxed);
  const std::lock_guard lock(mutex_);
  sleeps_ = false;
  if (!std::exchange(is_new_, false)) return std::nullopt;
  for (CallPtr& call : posted_replies_) replies_.push_back(std::move(call));
  posted_replies_.clear();
  return std::exchange(mail_, {});
}

CallPtr Mailbox::next_reply() {
  CallPtr call = std::move(replies_.front());
  replies_.pop_front();
  return call;
}

/// With the lock held.
void Mailbox::ring() {
  is_new_ = true;
  if (!std::exchange(sleeps_, false)) return;
  static_cast<void>(::eventfd_write(bell_.get(), 1));
}

}  // namespace dkv::http
