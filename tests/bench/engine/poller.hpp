// Waits for many sockets on one thread, with epoll. The loads on HTTP, Valkey and etcd all use it, so that
// none of them pays more than another for its connections.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <sys/epoll.h>

#include "messages/result.hpp"

namespace dkv::bench {

class Poller {
 public:
  Poller();
  ~Poller();
  Poller(const Poller&) = delete;
  Poller& operator=(const Poller&) = delete;

  /// Reports `id` whenever the socket is readable, and with `writable` also when it is that. A later call
  /// replaces an earlier one. Closing the socket ends it.
  Result<void> watch(int socket, std::uint64_t id, bool writable = false);

  /// The ids are in `data.u64`. Valid until the next call. Errors: unavailable after a minute of silence.
  Result<std::span<const epoll_event>> wait();

 private:
  static constexpr int kMostEvents = 256;  // the others are reported by the next call

  int epoll_;
  std::array<epoll_event, kMostEvents> events_{};
};

}  // namespace dkv::bench
