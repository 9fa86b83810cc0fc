#include "actors/runtime/zmq/awaited.hpp"

#include <poll.h>

#include "actors/runtime/timespec.hpp"
#include "actors/runtime/zmq/socket/sockets.hpp"

namespace dkv::runtime {

bool Awaited::receive(zmq::message_t& part) {
  is_idle_ = !receive_part(*socket_, part);
  return !is_idle_;
}

bool Awaited::has_event() {
  if (!is_idle_) is_idle_ = (poll_events(*socket_) & ZMQ_POLLIN) == 0;
  return !is_idle_;
}

bool wait_for(Inbox& inbox, const std::vector<Awaited*>& all, int other, std::chrono::nanoseconds timeout) {
  using namespace std::chrono_literals;
  thread_local std::vector<pollfd> descriptors;
  descriptors.clear();
  for (Awaited* one : all) {
    one->is_ready_ = one->has_event();
    if (one->is_ready_) timeout = 0ns;
    descriptors.push_back({one->descriptor_, POLLIN, 0});
  }
  descriptors.push_back({inbox.descriptor(), POLLIN, 0});
  descriptors.push_back({other, POLLIN, 0});
  const bool sleeps = timeout != 0ns && inbox.rings();
  if (!sleeps && all.empty() && other < 0) return false;  // a busy thread without sockets
  const timespec limit = sleeps ? to_timespec(timeout) : timespec{};
  const int count =
      ::ppoll(descriptors.data(), descriptors.size(), sleeps && timeout < 0ns ? nullptr : &limit, nullptr);
  if (sleeps) inbox.awake();
  if (count <= 0) return false;
  if (descriptors[all.size()].revents != 0) inbox.hush();
  for (std::size_t i = 0; i < all.size(); ++i) {
    if (descriptors[i].revents != 0) all[i]->is_ready_ = true;
  }
  return descriptors.back().revents != 0;
}

}  // namespace dkv::runtime
