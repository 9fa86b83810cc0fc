#include "tests/bench/engine/poller.hpp"

#include <cerrno>
#include <cstring>
#include <string>
#include <unistd.h>

namespace dkv::bench {

namespace {

constexpr int kSilenceMs = 60'000;

Error epoll_failure() { return {Errc::unavailable, std::string("epoll: ") + std::strerror(errno)}; }

}  // namespace

Poller::Poller() : epoll_(::epoll_create1(EPOLL_CLOEXEC)) {}

Poller::~Poller() {
  if (epoll_ >= 0) ::close(epoll_);
}

Result<void> Poller::watch(int socket, std::uint64_t id, bool writable) {
  epoll_event event{.events = writable ? EPOLLIN | EPOLLOUT : std::uint32_t{EPOLLIN}, .data = {.u64 = id}};
  if (::epoll_ctl(epoll_, EPOLL_CTL_ADD, socket, &event) == 0) return {};
  if (errno == EEXIST && ::epoll_ctl(epoll_, EPOLL_CTL_MOD, socket, &event) == 0) return {};
  return epoll_failure();
}

Result<std::span<const epoll_event>> Poller::wait() {
  const int count = ::epoll_wait(epoll_, events_.data(), kMostEvents, kSilenceMs);
  if (count == 0) return Error{Errc::unavailable, "no reply from the server for a minute"};
  if (count < 0 && errno != EINTR) return epoll_failure();
  return std::span<const epoll_event>(events_.data(), count < 0 ? 0 : static_cast<std::size_t>(count));
}

}  // namespace dkv::bench
