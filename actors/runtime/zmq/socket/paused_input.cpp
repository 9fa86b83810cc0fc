#include "actors/runtime/zmq/socket/paused_input.hpp"

#include <array>
#include <atomic>
#include <cstdint>
#include <dlfcn.h>
#include <pthread.h>
#include <string_view>
#include <sys/epoll.h>

namespace dkv::runtime {

namespace {

// libzmq keeps an aligned pointer in epoll_data. Its lowest bits record why a connection is not being read.
constexpr std::uint64_t kOnlyWriting = 1;
constexpr std::uint64_t kFullyPaused = 2;

std::atomic<bool> defers_errors{false};

bool is_libzmq_io_thread() {
  thread_local const bool is_io_thread = [] {
    std::array<char, 16> name{};
    return ::pthread_getname_np(::pthread_self(), name.data(), name.size()) == 0 &&
           std::string_view(name.data()).starts_with("ZMQbg/IO");
  }();
  return is_io_thread && defers_errors.load(std::memory_order_relaxed);
}

template <class Function>
Function* next_definition(const char* name) {
  return reinterpret_cast<Function*>(::dlsym(RTLD_NEXT, name));
}

epoll_event marked_if_paused(epoll_event event) {
  if ((event.events & EPOLLIN) != 0) return event;
  if ((event.events & EPOLLOUT) != 0) {
    event.data.u64 |= kOnlyWriting;
  } else {
    // epoll always reports errors. One-shot mode silences them until libzmq asks for events again.
    event.events |= EPOLLONESHOT;
    event.data.u64 |= kFullyPaused;
  }
  return event;
}

/// Turns an error into the event that libzmq asked for. The read or write that follows finds the error.
void hide_error(epoll_event& event) {
  // With both an error and EPOLLIN, libzmq would read twice, and the first read can pause the connection.
  if ((event.events & (EPOLLERR | EPOLLHUP)) != 0) event.events = (event.events & EPOLLOUT) | EPOLLIN;
  if ((event.data.u64 & kOnlyWriting) != 0) event.events = EPOLLOUT;
  if ((event.data.u64 & kFullyPaused) != 0) event.events = 0;
  event.data.u64 &= ~(kOnlyWriting | kFullyPaused);
}

}  // namespace

void defer_errors_of_paused_connections() { defers_errors.store(true, std::memory_order_relaxed); }

extern "C" int epoll_ctl(int poller, int operation, int fd, epoll_event* event) noexcept {
  static auto* const real = next_definition<int(int, int, int, epoll_event*)>("epoll_ctl");
  if (operation == EPOLL_CTL_DEL || !is_libzmq_io_thread()) return real(poller, operation, fd, event);
  epoll_event marked = marked_if_paused(*event);
  return real(poller, operation, fd, &marked);
}

extern "C" int epoll_wait(int poller, epoll_event* events, int capacity, int timeout_ms) {
  static auto* const real = next_definition<int(int, epoll_event*, int, int)>("epoll_wait");
  const int count = real(poller, events, capacity, timeout_ms);
  if (count > 0 && is_libzmq_io_thread()) {
    for (int i = 0; i < count; ++i) hide_error(events[i]);
  }
  return count;
}

}  // namespace dkv::runtime
