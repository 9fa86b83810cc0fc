// Reads whole messages from a socket in bounded bursts, so that a flood on one port cannot starve another.
#pragma once

#include <cstddef>
#include <span>
#include <utility>
#include <vector>
#include <zmq.hpp>

#include "actors/runtime/zmq/awaited.hpp"

namespace dkv::runtime {

/// The parts of one message. On a ROUTER socket, the first is the routing id.
using MessageParts = std::span<zmq::message_t>;

class MessageReader {
 public:
  /// `socket` must outlive the reader. A message of more than `max_parts` is cut to `max_parts + 1`.
  MessageReader(zmq::socket_t& socket, std::size_t max_parts) : awaited_(socket), parts_(max_parts + 1) {}

  Awaited& awaited() { return awaited_; }

  /// Calls `on_message(MessageParts)` for each message of one burst. It may move the parts. Does not wait.
  template <class OnMessage>
  void read_burst(const OnMessage& on_message) {
    read_burst(on_message, [] { return true; });
  }
  /// The burst also ends once `wants_more` returns false.
  template <class OnMessage, class WantsMore>
  void read_burst(const OnMessage& on_message, const WantsMore& wants_more) {
    for (std::size_t cost = 0; cost < kBurstBytes && wants_more() && awaited_.receive(parts_[next_]);) {
      cost += kPartCostBytes + parts_[next_].size();
      if (!parts_[next_].more()) {
        const MessageParts message(parts_.data(), std::exchange(next_, 0) + 1);
        on_message(message);
        for (zmq::message_t& part : message) part.rebuild();
      } else if (next_ + 1 < parts_.size()) {
        ++next_;
      }
    }
  }

 private:
  static constexpr std::size_t kBurstBytes = std::size_t{1} << 20;
  /// Added for each part, because many small messages take as long as a few large ones.
  static constexpr std::size_t kPartCostBytes = 512;

  Awaited awaited_;
  std::vector<zmq::message_t> parts_;
  std::size_t next_ = 0;  // a burst may end within a message
};

}  // namespace dkv::runtime
