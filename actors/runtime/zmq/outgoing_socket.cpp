#include "actors/runtime/zmq/outgoing_socket.hpp"

#include <atomic>
#include <cstring>

namespace dkv::runtime {

namespace {

constexpr int kConnectTimeoutMs = 2'000;
/// The connect and handshake timeouts together. The monitor reports nothing if socket(2) fails.
constexpr Duration kAttemptTimeout = 5s;
/// With reconnection off, libzmq discards a lost connection's queues. A DEALER needs that, so that sending
/// fails. A SUB still wants the messages it has received, so its reconnection is only postponed.
constexpr int kNeverReconnect = -1;
constexpr int kPostponedReconnectMs = 3'600'000;

}  // namespace

OutgoingSocket::OutgoingSocket(zmq::context_t& context, const SocketOptions& options, TimePoint now)
    : socket_(make_socket(context, options)),
      monitor_(context, zmq::socket_type::pair),
      deadline_(now + kAttemptTimeout) {
  socket_.set(zmq::sockopt::connect_timeout, kConnectTimeoutMs);
  socket_.set(zmq::sockopt::reconnect_ivl,
              options.type == zmq::socket_type::sub ? kPostponedReconnectMs : kNeverReconnect);
}

std::unique_ptr<OutgoingSocket> OutgoingSocket::open(zmq::context_t& context, const SocketOptions& options,
                                                     const std::string& endpoint, TimePoint now) {
  try {
    std::unique_ptr<OutgoingSocket> outgoing(new OutgoingSocket(context, options, now));
    outgoing->start_monitor();
    connect_socket(outgoing->socket_, endpoint);
    return outgoing;
  } catch (const zmq::error_t&) {
    return nullptr;
  }
}

/// zmq::monitor_t hides its socket, which a thread needs in order to wait for it among others.
void OutgoingSocket::start_monitor() {
  static std::atomic<std::uint64_t> monitors{0};
  const std::string address = "inproc://monitor-" + std::to_string(++monitors);
  constexpr int kEvents = ZMQ_EVENT_HANDSHAKE_SUCCEEDED | ZMQ_EVENT_DISCONNECTED | ZMQ_EVENT_CLOSED;
  if (zmq_socket_monitor(socket_.handle(), address.c_str(), kEvents) != 0) throw zmq::error_t();
  monitor_.connect(address);
}

OutgoingSocket::~OutgoingSocket() {
  // Stop the monitor first: an event without a reader would block libzmq's I/O thread.
  zmq_socket_monitor(socket_.handle(), nullptr, 0);
  const int no_linger = 0;
  if (refresh(TimePoint{}) != State::connected)
    zmq_setsockopt(socket_.handle(), ZMQ_LINGER, &no_linger, sizeof no_linger);
}

OutgoingSocket::State OutgoingSocket::refresh(TimePoint now) {
  for (zmq::message_t part; state_changes_.receive(part);) {
    if (!part.more()) continue;  // the second part of an event is the endpoint
    std::uint16_t event = 0;
    std::memcpy(&event, part.data(), sizeof event);
    state_ = event == ZMQ_EVENT_HANDSHAKE_SUCCEEDED ? State::connected : State::closed;
  }
  if (state_ == State::connecting && now >= deadline_) state_ = State::closed;
  return state_;
}

}  // namespace dkv::runtime
