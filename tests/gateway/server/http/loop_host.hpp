// Runs a server's event loop as a request thread does, with empty turns in place of the actors'.
#pragma once

#include <array>
#include <poll.h>
#include <sys/eventfd.h>
#include <thread>

#include "actors/runtime/descriptor.hpp"
#include "actors/runtime/hosted_loop.hpp"
#include "actors/runtime/timespec.hpp"

namespace dkv::testing {

class LoopHost {
 public:
  /// As ZmqWorld::host(). The last call must pass null.
  void host(HostedLoop* loop) {
    if (thread_.joinable()) {
      eventfd_t signal = 1;
      ::eventfd_write(stop_.get(), signal);
      thread_.join();
      ::eventfd_read(stop_.get(), &signal);
    }
    if (loop != nullptr) thread_ = std::thread([this, loop] { run(*loop); });
  }

 private:
  void run(HostedLoop& loop) const {
    for (;;) {
      const std::chrono::nanoseconds time = loop.patience();
      const timespec limit = to_timespec(time);
      std::array<pollfd, 2> inputs{{{loop.descriptor(), POLLIN, 0}, {stop_.get(), POLLIN, 0}}};
      ::ppoll(inputs.data(), inputs.size(), time.count() < 0 ? nullptr : &limit, nullptr);
      if (inputs[1].revents != 0) return;
      loop.before_turn(inputs[0].revents != 0);
      loop.after_turn();
    }
  }

  Descriptor stop_{::eventfd(0, EFD_CLOEXEC)};
  std::thread thread_;
};

}  // namespace dkv::testing
