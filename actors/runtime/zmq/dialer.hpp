// Opens the connections to one port of another node, and finds out how that port is secured.
//
// During a key rotation, or while a cluster is being secured, the port may listen with any node key or be
// open. Each is a candidate. The dialer tries them in turn, and starts with the one that last worked.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "actors/runtime/zmq/outgoing_socket.hpp"
#include "actors/runtime/zmq/shared.hpp"

namespace dkv::runtime {

class Dialer {
 public:
  /// The arguments must outlive the dialer. `refusals` limits the log lines of all dialers that share it.
  Dialer(zmq::context_t& context, Shared& shared, Complaint& refusals)
      : context_(&context), shared_(&shared), refusals_(&refusals) {}

  /// Like OutgoingSocket::open(), with the current candidate.
  std::unique_ptr<OutgoingSocket> dial(const SocketOptions& options, const std::string& endpoint,
                                       TimePoint now);
  /// Call it once for each connection that has closed. Returns true if the handshake was refused and another
  /// candidate remains, which the caller should dial at once.
  bool try_next(const OutgoingSocket& closed);
  /// Whether the last dial() used a key, on either side, that is no longer in node.key.
  bool used_dropped_key() const;

 private:
  /// Public server keys. An empty one means an open connection.
  std::vector<std::string> candidates() const;
  void log_refusal() const;

  zmq::context_t* context_;
  Shared* shared_;
  Complaint* refusals_;
  std::string endpoint_;  // of the last dial()
  CurveKeys keys_;        // likewise
  std::optional<std::string> candidate_;
  std::size_t refused_ = 0;     // handshakes in a row
  bool is_distrusted_ = false;  // in one of this round, the server key was right and ours was refused
};

}  // namespace dkv::runtime
