// Creates and operates the libzmq sockets of a node. Options that all ports share are set here.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <zmq.hpp>

#include "messages/result.hpp"

namespace dkv::runtime {

/// The values are ZMQ_AFFINITY masks. Watchers have their own I/O thread, so they cannot delay a shard.
enum class IoThread : std::uint8_t { shards = 1, watchers = 2 };

inline constexpr std::chrono::milliseconds kHandshakeTimeout{3'000};

/// A context with one thread for each IoThread. With several request threads, it has more for rpc clients.
zmq::context_t make_context(std::size_t request_threads = 1);
/// Gives the socket's later connections to those, if the context has them, or only to the first of them.
void use_client_threads(zmq::socket_t& socket, std::size_t request_threads, bool only_one);

struct SocketOptions {
  zmq::socket_type type;
  /// A larger message part closes the connection.
  std::size_t max_part_bytes;
  /// High-water marks, in messages per connection.
  int send_queue = 1'000;
  int receive_queue = 64;
  /// TCP_USER_TIMEOUT: closes a connection whose peer neither reads nor acknowledges for this long.
  std::chrono::milliseconds stall_timeout{30'000};
  /// TCP keepalive probes start after this much silence.
  std::chrono::seconds keepalive{60};
  /// How long queued messages may take to leave after the socket is closed.
  std::chrono::milliseconds linger{0};
  IoThread io_thread = IoThread::shards;
};

/// Throws zmq::error_t if the process is out of file descriptors.
zmq::socket_t make_socket(zmq::context_t& context, const SocketOptions& options);

/// `endpoint` is "address:port". Errors are those of cannot_listen(), and mention `port_name`.
Result<void> bind_socket(zmq::socket_t& socket, const std::string& endpoint, std::string_view port_name);
/// Does not wait. `endpoint` must be numeric: see topology/resolver.hpp. Throws zmq::error_t if it is
/// malformed.
void connect_socket(zmq::socket_t& socket, const std::string& endpoint);

/// Connects the PAIR socket `reader` to a monitor of `socket`. `events` is a mask of ZMQ_EVENT_ values.
/// zmq::monitor_t hides its socket, which a thread needs in order to wait for it among others.
void start_monitor(zmq::socket_t& socket, int events, zmq::socket_t& reader);

struct MonitorEvent {
  std::uint16_t type = 0;
  std::uint32_t value = 0;
};
/// Nothing for the second part of an event, which is the endpoint.
std::optional<MonitorEvent> monitor_event_of(const zmq::message_t& part);

enum class SendResult : std::uint8_t { queued, full, unreachable };
/// Does not wait. If the first part of a message is queued, so are the others.
SendResult send_part(zmq::socket_t& socket, zmq::message_t part, bool more = false);
/// Does not wait. Returns false if no message has arrived.
bool receive_part(zmq::socket_t& socket, zmq::message_t& part);
/// Returns ZMQ_EVENTS. Also makes an otherwise unused socket free its closed connections.
int poll_events(zmq::socket_t& socket);

}  // namespace dkv::runtime
