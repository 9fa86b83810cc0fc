// Opens the connections to one port of another node, and finds out how that port is secured.
//
// During a key rotation, or while a cluster is being secured, the port may listen with any node key or be
// open. Each is a candidate. The dialer tries them in turn, and starts with the one that last worked.
// It does the same with the addresses of a host name.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "actors/runtime/zmq/shared.hpp"
#include "actors/runtime/zmq/socket/outgoing_socket.hpp"
#include "topology/resolver.hpp"

namespace dkv::runtime {

class Dialer {
 public:
  /// The arguments must outlive the dialer. `refusals` limits the log lines of all dialers that share it.
  Dialer(zmq::context_t& context, Shared& shared, Complaint& refusals)
      : context_(&context), shared_(&shared), refusals_(&refusals) {}

  /// Like OutgoingSocket::open(), with the current candidate. Also null while the host name has no address.
  std::unique_ptr<OutgoingSocket> dial(const SocketOptions& options, const std::string& endpoint,
                                       TimePoint now, const std::string& routing_id = {});
  /// Call it once for each connection that has closed. Returns true if the attempt failed and another
  /// candidate or address remains, which the caller should dial at once.
  bool try_next(const OutgoingSocket& closed);
  /// Every second or so, for the result of the last dial(). False if it must be replaced: it uses a key that
  /// is no longer in node.key, or an address that the host name no longer has.
  bool may_keep(const OutgoingSocket& connection);
  /// Whether the last dial() failed only because the host name's first lookup had not ended.
  bool awaits_lookup() const { return destination_.is_pending(); }

 private:
  bool used_dropped_key() const;
  void log_resolution();
  /// Public server keys. An empty one means an open connection.
  std::vector<std::string> candidates() const;
  void log_refusal() const;

  zmq::context_t* context_;
  Shared* shared_;
  Complaint* refusals_;
  std::string endpoint_;  // of the last dial()
  CurveKeys keys_;        // likewise
  Destination destination_;
  std::optional<std::string> candidate_;
  std::size_t refused_ = 0;     // handshakes in a row
  bool is_distrusted_ = false;  // in one of this round, the server key was right and ours was refused
};

}  // namespace dkv::runtime
