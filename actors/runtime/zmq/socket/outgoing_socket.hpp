// A libzmq socket for one outgoing connection, with a monitor that reports the connection's state.
//
// The owner replaces a socket that is closed. libzmq's own reconnection is not enough: it cannot send a given
// message first on each connection, and it stops for good after a protocol error.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <zmq.hpp>

#include "actors/runtime/time.hpp"
#include "actors/runtime/zmq/awaited.hpp"
#include "actors/runtime/zmq/socket/sockets.hpp"
#include "topology/access/keys.hpp"

namespace dkv::runtime {

struct CurveKeys {
  std::string server_key;  // public; empty for an open connection
  KeyPair own;
};

class OutgoingSocket {
 public:
  enum class State : std::uint8_t { connecting, connected, closed };
  enum class Handshake : std::uint8_t {
    unanswered,  ///< not yet, or never: nobody listens, or it timed out
    succeeded,
    cut_short,   ///< the server closed the connection, as it does for a wrong server key or mechanism
    distrusted,  ///< the server refused our key
  };

  /// Starts to connect. Messages can be queued at once. Returns null if the process is out of file
  /// descriptors or `endpoint` is malformed. Without a `routing_id`, the server makes one up.
  static std::unique_ptr<OutgoingSocket> open(zmq::context_t& context, const SocketOptions& options,
                                              const std::string& endpoint, const CurveKeys& keys,
                                              const std::string& routing_id, TimePoint now);
  /// Lingers only if connected.
  ~OutgoingSocket();

  zmq::socket_t& socket() { return socket_; }
  /// As of the last refresh(). `connected` means that the handshake has finished.
  State state() const { return state_; }
  /// Likewise.
  Handshake handshake() const { return handshake_; }
  /// Reads the monitor, which takes system calls.
  State refresh(TimePoint now);
  /// Ready when refresh() has something to read.
  Awaited& state_changes() { return state_changes_; }

 private:
  OutgoingSocket(zmq::context_t& context, const SocketOptions& options, TimePoint now);

  zmq::socket_t socket_;
  zmq::socket_t monitor_;
  Awaited state_changes_{monitor_};
  TimePoint opened_at_;
  Handshake handshake_ = Handshake::unanswered;
  State state_ = State::connecting;
};

}  // namespace dkv::runtime
