#include "actors/runtime/zmq/socket/sockets.hpp"

#include <atomic>
#include <cerrno>
#include <cstring>

#include "actors/runtime/tcp.hpp"
#include "actors/runtime/zmq/hand_over.hpp"
#include "actors/runtime/zmq/socket/paused_input.hpp"

#ifdef DKV_THREAD_SANITIZER
// Asked for by ThreadSanitizer at start: memory that libzmq touches through intercepted calls (malloc,
// memcpy, recv) is not to be judged, since its atomics are not seen. It prints addresses through libstdc++,
// decrypts through libsodium, and builds a connection's metadata with our instantiation of std::string.
extern "C" const char* __tsan_default_suppressions();
extern "C" const char* __tsan_default_suppressions() {
  return "called_from_lib:libzmq.so\n"
         "called_from_lib:libsodium.so\n"
         "race:libzmq.so\n"
         "race:std::basic_streambuf<char, std::char_traits<char> >::xsputn\n";
}
#endif

namespace dkv::runtime {

namespace {

constexpr int kIoThreads = 2;
/// Each outgoing connection takes three sockets. libzmq's default is 1,023.
constexpr int kMaxSockets = 16'384;
constexpr int kListenBacklog = 1'024;

int client_threads(std::size_t request_threads) {
  constexpr std::size_t kRequestThreadsEach = 4;
  return request_threads == 1 ? 0 : static_cast<int>((request_threads - 1) / kRequestThreadsEach + 1);
}

/// A signal can interrupt even a libzmq call that does not wait.
template <class Call>
auto retry_interrupted(const Call& call) {
  for (;;) {
    try {
      return call();
    } catch (const zmq::error_t& error) {
      if (error.num() != EINTR) throw;
    }
  }
}

/// Also enables IPv6 if the endpoint needs it.
std::string prepare_address(zmq::socket_t& socket, const std::string& endpoint) {
  socket.set(zmq::sockopt::ipv6, endpoint.starts_with('['));
  return "tcp://" + endpoint;
}

}  // namespace

zmq::context_t make_context(std::size_t request_threads) {
  defer_errors_of_paused_connections();
  return zmq::context_t(kIoThreads + client_threads(request_threads), kMaxSockets);
}

void use_client_threads(zmq::socket_t& socket, std::size_t request_threads, bool only_one) {
  const int count = client_threads(request_threads);
  if (count == 0) return;
  socket.set(zmq::sockopt::affinity, ((std::uint64_t{1} << (only_one ? 1 : count)) - 1) << kIoThreads);
}

zmq::socket_t make_socket(zmq::context_t& context, const SocketOptions& options) {
  zmq::socket_t socket(context, options.type);
  socket.set(zmq::sockopt::affinity, static_cast<std::uint64_t>(options.io_thread));
  socket.set(zmq::sockopt::maxmsgsize, static_cast<std::int64_t>(options.max_part_bytes));
  socket.set(zmq::sockopt::sndhwm, options.send_queue);
  socket.set(zmq::sockopt::rcvhwm, options.receive_queue);
  socket.set(zmq::sockopt::linger, static_cast<int>(options.linger.count()));
  socket.set(zmq::sockopt::backlog, kListenBacklog);
  socket.set(zmq::sockopt::handshake_ivl, static_cast<int>(kHandshakeTimeout.count()));
  socket.set(zmq::sockopt::tcp_maxrt, static_cast<int>(options.stall_timeout.count()));
  socket.set(zmq::sockopt::tcp_keepalive, 1);
  socket.set(zmq::sockopt::tcp_keepalive_idle, static_cast<int>(options.keepalive.count()));
  socket.set(zmq::sockopt::tcp_keepalive_intvl, static_cast<int>(options.keepalive.count()));
  return socket;
}

Result<void> bind_socket(zmq::socket_t& socket, const std::string& endpoint, std::string_view port_name) {
  try {
    socket.bind(prepare_address(socket, endpoint));
    return {};
  } catch (const zmq::error_t& error) {
    // libzmq takes a host that is not an address for the name of a network interface.
    return cannot_listen(endpoint, port_name, error.num() == ENODEV ? EADDRNOTAVAIL : error.num());
  }
}

void connect_socket(zmq::socket_t& socket, const std::string& endpoint) {
  socket.connect(prepare_address(socket, endpoint));
}

void start_monitor(zmq::socket_t& socket, int events, zmq::socket_t& reader) {
  static std::atomic<std::uint64_t> monitors{0};
  const std::string address = "inproc://monitor-" + std::to_string(++monitors);
  if (zmq_socket_monitor(socket.handle(), address.c_str(), events) != 0) throw zmq::error_t();
  reader.connect(address);
}

std::optional<MonitorEvent> monitor_event_of(const zmq::message_t& part) {
  if (!part.more()) return std::nullopt;
  MonitorEvent event;
  std::memcpy(&event.type, part.data(), sizeof event.type);
  std::memcpy(&event.value, part.data<char>() + sizeof event.type, sizeof event.value);
  return event;
}

SendResult send_part(zmq::socket_t& socket, zmq::message_t part, bool more) {
  const auto flags = zmq::send_flags::dontwait | (more ? zmq::send_flags::sndmore : zmq::send_flags::none);
  try {
    return retry_interrupted([&] { return socket.send(part, flags); }) ? SendResult::queued
                                                                       : SendResult::full;
  } catch (const zmq::error_t& error) {
    if (error.num() != EHOSTUNREACH) throw;
    return SendResult::unreachable;
  }
}

bool receive_part(zmq::socket_t& socket, zmq::message_t& part) {
  return retry_interrupted([&] { return socket.recv(part, zmq::recv_flags::dontwait); }).has_value();
}

int poll_events(zmq::socket_t& socket) {
  return retry_interrupted([&] { return socket.get(zmq::sockopt::events); });
}

}  // namespace dkv::runtime
