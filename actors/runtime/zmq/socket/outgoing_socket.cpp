#include "actors/runtime/zmq/socket/outgoing_socket.hpp"

namespace dkv::runtime {

namespace {

constexpr int kConnectTimeoutMs = 2'000;
/// The connect and handshake timeouts together. The monitor reports nothing if socket(2) fails.
constexpr Duration kAttemptTimeout = 5s;
/// With reconnection off, libzmq discards a lost connection's queues. A DEALER needs that, so that sending
/// fails. A SUB still wants the messages it has received, so its reconnection is only postponed.
constexpr int kNeverReconnect = -1;
constexpr int kPostponedReconnectMs = 3'600'000;
constexpr int kStateEvents = ZMQ_EVENT_HANDSHAKE_SUCCEEDED | ZMQ_EVENT_HANDSHAKE_FAILED_AUTH |
                             ZMQ_EVENT_DISCONNECTED | ZMQ_EVENT_CLOSED;

}  // namespace

OutgoingSocket::OutgoingSocket(zmq::context_t& context, const SocketOptions& options, TimePoint now)
    : socket_(make_socket(context, options)), monitor_(context, zmq::socket_type::pair), opened_at_(now) {
  socket_.set(zmq::sockopt::connect_timeout, kConnectTimeoutMs);
  socket_.set(zmq::sockopt::reconnect_ivl,
              options.type == zmq::socket_type::sub ? kPostponedReconnectMs : kNeverReconnect);
}

std::unique_ptr<OutgoingSocket> OutgoingSocket::open(zmq::context_t& context, const SocketOptions& options,
                                                     const std::string& endpoint, const CurveKeys& keys,
                                                     const std::string& routing_id, TimePoint now) {
  try {
    std::unique_ptr<OutgoingSocket> outgoing(new OutgoingSocket(context, options, now));
    if (!keys.server_key.empty()) {
      outgoing->socket_.set(zmq::sockopt::curve_serverkey, keys.server_key);
      outgoing->socket_.set(zmq::sockopt::curve_publickey, keys.own.public_key);
      outgoing->socket_.set(zmq::sockopt::curve_secretkey, keys.own.secret_key);
    }
    if (!routing_id.empty()) outgoing->socket_.set(zmq::sockopt::routing_id, routing_id);
    start_monitor(outgoing->socket_, kStateEvents, outgoing->monitor_);
    connect_socket(outgoing->socket_, endpoint);
    return outgoing;
  } catch (const zmq::error_t&) {
    return nullptr;
  }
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
    const auto event = monitor_event_of(part);
    if (!event) continue;
    if (event->type == ZMQ_EVENT_HANDSHAKE_SUCCEEDED) {
      handshake_ = Handshake::succeeded;
    } else if (event->type == ZMQ_EVENT_HANDSHAKE_FAILED_AUTH) {
      handshake_ = Handshake::distrusted;
    } else if (event->type == ZMQ_EVENT_DISCONNECTED && state_ == State::connecting &&
               now < opened_at_ + kHandshakeTimeout) {
      handshake_ = Handshake::cut_short;
    }
    state_ = event->type == ZMQ_EVENT_HANDSHAKE_SUCCEEDED ? State::connected : State::closed;
  }
  if (state_ == State::connecting && now >= opened_at_ + kAttemptTimeout) state_ = State::closed;
  return state_;
}

}  // namespace dkv::runtime
