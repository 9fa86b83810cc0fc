#include "actors/runtime/zmq/awaited.hpp"

#include <poll.h>

#include "actors/runtime/zmq/sockets.hpp"

namespace dkv::runtime {

bool Awaited::receive(zmq::message_t& part) {
  is_idle_ = !receive_part(*socket_, part);
  return !is_idle_;
}

bool Awaited::has_event() {
  if (!is_idle_) is_idle_ = (poll_events(*socket_) & ZMQ_POLLIN) == 0;
  return !is_idle_;
}

void wait_for(Inbox& inbox, const std::vector<Awaited*>& all, std::chrono::milliseconds timeout) {
  if (!inbox.rings()) timeout = std::chrono::milliseconds::zero();
  std::vector<pollfd> descriptors;
  descriptors.reserve(all.size() + 1);
  for (Awaited* one : all) {
    one->is_ready_ = one->has_event();
    if (one->is_ready_) timeout = std::chrono::milliseconds::zero();
    descriptors.push_back({one->descriptor_, POLLIN, 0});
  }
  descriptors.push_back({inbox.descriptor(), POLLIN, 0});
  if (::poll(descriptors.data(), descriptors.size(), static_cast<int>(timeout.count())) <= 0) return;
  if (descriptors.back().revents != 0) inbox.hush();
  for (std::size_t i = 0; i < all.size(); ++i) {
    if (descriptors[i].revents != 0) all[i]->is_ready_ = true;
  }
}

}  // namespace dkv::runtime
