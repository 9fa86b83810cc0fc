// Secures one listening socket with CURVE, and tracks its TCP connections through a socket monitor.
//
// libzmq can neither name a connection nor close a single one. The guard does both by file descriptor. That
// is exact because libzmq reports the end of a connection before it closes the descriptor or frees the pipe.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <string_view>
#include <zmq.hpp>

#include "actors/runtime/descriptor.hpp"
#include "actors/runtime/zmq/shared.hpp"

namespace dkv::runtime {

/// Descriptors are reused, but no two connections of a port have the same pair.
struct ConnectionId {
  std::uint64_t stamp = 0;  // how many connections the port had accepted when it admitted this one
  std::int64_t descriptor = -1;
  auto operator<=>(const ConnectionId&) const = default;
};

/// The ZAP metadata property that carries ConnectionId::stamp. A peer cannot override ZAP metadata.
inline constexpr const char* kStampProperty = "X-Stamp";

// The sender of a received message part. The views live as long as the part.

/// In Z85. Empty on an open port, unless the peer claims one, and in messages that libzmq itself makes.
std::string_view public_key_of(const zmq::message_t& part);
std::string_view peer_address_of(const zmq::message_t& part);
ConnectionId connection_of(const zmq::message_t& part);

/// All functions are thread-safe.
class PortGuard {
 public:
  enum class Admits : std::uint8_t { nodes, users_and_nodes };

  /// Makes `socket` a CURVE server whose ZAP domain is `name`. Call it before the socket is bound.
  PortGuard(zmq::context_t& context, Shared& shared, zmq::socket_t& socket, std::string name, Admits admits,
            const std::string& secret_key);

  const std::string& name() const { return name_; }
  Admits admits() const { return admits_; }

  /// Readable when catch_up() has work. libzmq's I/O thread blocks if 2,000 events are left unread.
  int descriptor() const { return descriptor_; }
  /// Reads the monitor, which takes system calls, and logs failed handshakes.
  void catch_up();
  /// As of the last catch_up().
  bool is_open(ConnectionId connection) const;

  /// Returns the stamp for a connection that has just proved that it holds `public_key`.
  std::uint64_t admit(const std::string& public_key);
  /// Nothing more is written to the connection once this returns. Does nothing if it has ended.
  void disconnect(ConnectionId connection);
  /// For a port of nodes whose socket does not show who is connected. If a key is no longer a node key,
  /// disconnects everybody who was accepted before its last use.
  void disconnect_dropped_keys();

 private:
  // REQUIRES: the mutex.
  void read_events();
  void log_failed_handshake(std::uint32_t protocol_error);
  bool contains(ConnectionId connection) const;
  void shut_down(ConnectionId connection);

  Shared& shared_;
  const std::string name_;
  const Admits admits_;
  mutable std::mutex mutex_;
  zmq::socket_t monitor_;
  const int descriptor_;
  Descriptor spare_;  // reserved, so that disconnect() works when the process is out of descriptors
  std::uint64_t accepted_ = 0;
  std::map<std::int64_t, std::uint64_t> open_;        // by descriptor: accepted_ just after its accept
  std::map<std::string, std::uint64_t> last_stamps_;  // by node key
  Complaint wrong_key_;
  Complaint wrong_mechanism_;
};

}  // namespace dkv::runtime
