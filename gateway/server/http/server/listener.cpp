#include "gateway/server/http/server/listener.hpp"

#include <cerrno>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <system_error>

namespace dkv::http {

namespace {
constexpr std::chrono::milliseconds kAcceptPause{50};
}  // namespace

bool watch_descriptor(int epoll, int operation, int fd, std::uint32_t events) {
  epoll_event event{};
  event.events = events;
  event.data.fd = fd;
  return ::epoll_ctl(epoll, operation, fd, &event) == 0;
}

Listener::Listener(int socket, int epoll, std::function<bool(int)> admit, std::function<bool()> make_room)
    : socket_(socket), epoll_(epoll), admit_(std::move(admit)), make_room_(std::move(make_room)) {
  if (socket >= 0 && !watch_descriptor(epoll_, EPOLL_CTL_ADD, socket, EPOLLIN))
    throw std::system_error(errno, std::system_category(), "epoll");
}

void Listener::accept(std::size_t most_connections) {
  while (descriptor() >= 0 && most_connections > 0 && accept_one()) --most_connections;
}

/// Returns false if there is no point in trying again now.
bool Listener::accept_one() {
  const int fd = ::accept4(descriptor(), nullptr, nullptr, SOCK_CLOEXEC);
  if (fd >= 0) {
    const int on = 1;
    ::setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    if (admit_(fd)) return true;
    pause();
    return false;
  }
  switch (errno) {
    case EAGAIN:
      return false;
    case EMFILE:
    case ENFILE:
    case ENOBUFS:
    case ENOMEM:
      if (make_room_()) return true;
      pause();
      return false;
    default:
      return true;  // an error of that one connection, which is gone (accept(2), "Error handling")
  }
}

void Listener::pause() {
  watch_descriptor(epoll_, EPOLL_CTL_MOD, descriptor(), 0);
  paused_until_ = std::chrono::steady_clock::now() + kAcceptPause;
}

void Listener::shorten_pause() {
  if (paused_until_ != Time::max()) paused_until_ = {};
}

void Listener::resume(Time now) {
  if (now < paused_until_) return;
  paused_until_ = Time::max();
  watch_descriptor(epoll_, EPOLL_CTL_MOD, descriptor(), EPOLLIN);
}

void Listener::close() {
  socket_.close();
  paused_until_ = Time::max();
  is_open_ = false;
}

}  // namespace dkv::http
