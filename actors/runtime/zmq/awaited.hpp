// A socket that a thread waits for.
//
// libzmq's own poll asks every socket twice for each wait, at two or three system calls each time: most of
// what an idle node did. But a socket that was found idle says by its descriptor when to ask again.
#pragma once

#include <chrono>
#include <vector>
#include <zmq.hpp>

#include "actors/runtime/zmq/inbox.hpp"

namespace dkv::runtime {

class Awaited {
 public:
  explicit Awaited(zmq::socket_t& socket) : socket_(&socket), descriptor_(socket.get(zmq::sockopt::fd)) {}

  /// Whether the last wait ended with something to do here.
  bool is_ready() const { return is_ready_; }
  /// Receives one part if one is there. Throws zmq::error_t only for defects of ours.
  bool receive(zmq::message_t& part);
  /// To be called after anything else that was done with the socket: it may have taken the descriptor's word.
  void touched() { is_idle_ = false; }

 private:
  friend bool wait_for(Inbox& inbox, const std::vector<Awaited*>& all, int other,
                       std::chrono::nanoseconds timeout);
  bool has_event();

  zmq::socket_t* socket_;
  int descriptor_;
  bool is_idle_ = false;  // since it was asked its descriptor tells of all that comes
  bool is_ready_ = false;
};

/// Until something is in the inbox, a socket is ready, the descriptor `other` is readable, or the time is
/// over. A negative time is for ever, and a negative descriptor is none. Returns whether `other` is readable.
bool wait_for(Inbox& inbox, const std::vector<Awaited*>& all, int other, std::chrono::nanoseconds timeout);

}  // namespace dkv::runtime
