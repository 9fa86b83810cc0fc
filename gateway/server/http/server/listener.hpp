// The listening socket of the first event loop. While the system has no descriptors left, it pauses, because
// epoll would report it forever.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>

#include "actors/runtime/descriptor.hpp"

namespace dkv::http {

/// Calls epoll_ctl(). Returns false if the system has no memory for it.
bool watch_descriptor(int epoll, int operation, int fd, std::uint32_t events);

class Listener {
 public:
  using Time = std::chrono::steady_clock::time_point;

  /// Owns `socket`, which listens and does not block, or is -1 and accepts nothing. `admit` takes each new
  /// socket. `make_room` closes a connection if it can. Either returns false for a pause.
  /// Throws std::system_error if `epoll` cannot watch the socket.
  Listener(int socket, int epoll, std::function<bool(int)> admit, std::function<bool()> make_room);

  int descriptor() const { return socket_.get(); }
  /// Any thread.
  bool is_open() const { return is_open_; }

  void accept(std::size_t most_connections);
  /// Ends a pause once wake_at() has passed.
  void resume(Time now);
  /// Lets the next resume() end a pause.
  void shorten_pause();
  Time wake_at() const { return paused_until_; }
  void close();

 private:
  bool accept_one();
  void pause();

  Descriptor socket_;
  const int epoll_;
  const std::function<bool(int)> admit_;
  const std::function<bool()> make_room_;
  std::atomic<bool> is_open_{true};
  Time paused_until_ = Time::max();
};

}  // namespace dkv::http
