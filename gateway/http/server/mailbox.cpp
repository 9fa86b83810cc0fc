#include "gateway/http/server/mailbox.hpp"

#include <cerrno>
#include <sys/eventfd.h>
#include <system_error>

#include "actors/runtime/move_behind.hpp"

namespace dkv::http {

Mailbox::Mailbox() : bell_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {
  if (bell_.get() < 0) throw std::system_error(errno, std::system_category(), "eventfd");
}

void Mailbox::add(rpc::Reply&& reply) {
  const std::lock_guard lock(mutex_);
  mail_.replies.push_back(std::move(reply));
  ring();
}

void Mailbox::add(ConnectionPtr connection, const Wait& wait) {
  const std::lock_guard lock(mutex_);
  mail_.connections.emplace_back(std::move(connection), wait);
  ring();
}

void Mailbox::add_news(WatchNews news) {
  const std::lock_guard lock(mutex_);
  mail_.news.push_back(std::move(news));
  ring();
}

void Mailbox::stop() {
  const std::lock_guard lock(mutex_);
  mail_.stops = true;
  ring();
}

void Mailbox::end() {
  const std::lock_guard lock(mutex_);
  mail_.ends = true;
  ring();
}

bool Mailbox::may_sleep() {
  const std::lock_guard lock(mutex_);
  sleeps_ = !is_new_;
  return sleeps_;
}

void Mailbox::read(Mail& mail) {
  const std::lock_guard lock(mutex_);
  sleeps_ = is_new_ = false;
  move_behind(mail.replies, mail_.replies);
  mail.connections.swap(mail_.connections);
  mail.news.swap(mail_.news);
  mail.stops = mail_.stops;
  mail.ends = mail_.ends;
}

/// With the lock held.
void Mailbox::ring() {
  is_new_ = true;
  if (!std::exchange(sleeps_, false)) return;
  static_cast<void>(::eventfd_write(bell_.get(), 1));
}

}  // namespace dkv::http
