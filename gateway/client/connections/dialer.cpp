#include "gateway/client/connections/dialer.hpp"

#include <algorithm>
#include <atomic>
#include <cstring>
#include <string_view>
#include <utility>

#include "messages/limits.hpp"

namespace dkv::client {

namespace {

// A node that has vanished is noticed after this, by what TCP leaves unacknowledged. Not by ZeroMQ's
// heartbeats: their answers wait behind a large reply, and would end a slow connection in the midst of it.
constexpr int kVanishedMs = 3000;
// Some failures cause no event, such as a lack of file descriptors.
constexpr std::chrono::milliseconds kTryTimeout{3000};
// A node that cannot check a login yet (ZAP status 300) just falls silent, so the first handshake is short.
constexpr std::chrono::milliseconds kFirstHandshakeTimeout{1000};
// A handshake that ends later has timed out.
constexpr std::chrono::milliseconds kSlowestRejection{900};
constexpr std::int64_t kCurveOverheadBytes = 33;
constexpr std::uint32_t kZapDenied = 400;

// RFC 23: the signature and the major version, after which a peer sends the rest of its greeting.
constexpr std::string_view kGreetingStart{"\xff\0\0\0\0\0\0\0\x01\x7f\x03", 11};
constexpr std::size_t kMechanismOffset = 12;
constexpr std::size_t kMechanismBytes = 20;

constexpr int kFailureEvents = ZMQ_EVENT_CLOSED | ZMQ_EVENT_DISCONNECTED | ZMQ_EVENT_HANDSHAKE_FAILED_AUTH |
                               ZMQ_EVENT_HANDSHAKE_FAILED_NO_DETAIL | ZMQ_EVENT_HANDSHAKE_FAILED_PROTOCOL;

struct MonitorEvent {
  std::uint16_t kind = 0;  // 0: none
  std::uint32_t value = 0;
};

MonitorEvent first_event(zmq::socket_t& monitor) {
  MonitorEvent event;
  zmq::message_t frame;
  if (!monitor.recv(frame, zmq::recv_flags::dontwait)) return event;
  DKV_ASSERT(frame.size() == sizeof event.kind + sizeof event.value);
  std::memcpy(&event.kind, frame.data(), sizeof event.kind);
  std::memcpy(&event.value, frame.data<char>() + sizeof event.kind, sizeof event.value);
  return event;
}

zmq::socket_t make_dealer(zmq::context_t& context, int max_replies) {
  zmq::socket_t socket(context, zmq::socket_type::dealer);
  socket.set(zmq::sockopt::immediate, true);
  socket.set(zmq::sockopt::maxmsgsize, static_cast<std::int64_t>(kMaxMessageBytes));
  socket.set(zmq::sockopt::handshake_ivl, static_cast<int>(kTryTimeout.count()));
  socket.set(zmq::sockopt::tcp_maxrt, kVanishedMs);
  socket.set(zmq::sockopt::tcp_keepalive, 1);
  socket.set(zmq::sockopt::tcp_keepalive_idle, 1);
  socket.set(zmq::sockopt::tcp_keepalive_intvl, 1);
  socket.set(zmq::sockopt::tcp_keepalive_cnt, kVanishedMs / 1000);
  // So that nothing but the lack of a connection keeps it from sending. The flights are bounded elsewhere.
  socket.set(zmq::sockopt::sndhwm, 0);
  // A node's ROUTER must never find our queue full: it would have to drop the reply.
  socket.set(zmq::sockopt::rcvhwm, max_replies);
  return socket;
}

void use_curve(zmq::socket_t& socket, const KeyPair& own, const std::string& server_key) {
  socket.set(zmq::sockopt::curve_serverkey, server_key);
  socket.set(zmq::sockopt::curve_publickey, own.public_key);
  socket.set(zmq::sockopt::curve_secretkey, own.secret_key);
  socket.set(zmq::sockopt::maxmsgsize, static_cast<std::int64_t>(kMaxMessageBytes) + kCurveOverheadBytes);
}

}  // namespace

bool is_writable(const zmq::socket_t& socket) {
  while (true) {
    try {
      return (socket.get(zmq::sockopt::events) & ZMQ_POLLOUT) != 0;
    } catch (const zmq::error_t& error) {
      if (error.num() != EINTR) throw;
    }
  }
}

Dialer::Dialer(zmq::context_t& context, const std::string& endpoint, Destination& destination,
               int max_replies, CredentialsSource& credentials)
    : context_(context),
      endpoint_(endpoint),
      destination_(destination),
      max_replies_(max_replies),
      credentials_(credentials) {
  if (credentials_.get() == nullptr) credentials_.reload();
  if (credentials_.is_configured() && credentials_.get() == nullptr) {
    refusal_ = credentials_.problem();
  } else {
    start();
  }
}

Dialer::State Dialer::start() {
  generation_ = credentials_.generation();
  tries_ = 0;
  greeting_.reset();
  numeric_ = destination_.choose();
  if (!numeric_.empty()) return try_next();
  stop_monitor();
  socket_.close();
  return destination_.is_pending() ? State::dialing : State::failed;
}

Dialer::State Dialer::try_next() {
  const ClientCredentials* const own = credentials_.get();
  const std::size_t keys = own != nullptr ? own->server_keys.size() : 0;
  const std::size_t index = tries_++;
  if (index < keys + (credentials_.allows_open() ? 1 : 0)) {
    zmq::socket_t socket = make_dealer(context_, max_replies_);
    if (index < keys) use_curve(socket, own->key, own->server_keys[index]);
    if (index < keys && !is_patient_)
      socket.set(zmq::sockopt::handshake_ivl, static_cast<int>(kFirstHandshakeTimeout.count()));
    connect(std::move(socket));
  } else {
    greeting_.emplace();
    connect(zmq::socket_t(context_, zmq::socket_type::stream));
  }
  return State::dialing;
}

void Dialer::connect(zmq::socket_t socket) {
  static std::atomic<std::uint64_t> count = 0;
  const std::string address = "inproc://connect-monitor-" + std::to_string(++count);
  stop_monitor();
  socket_ = std::move(socket);
  socket_.set(zmq::sockopt::linger, 0);
  socket_.set(zmq::sockopt::reconnect_ivl, -1);
  socket_.set(zmq::sockopt::ipv6, numeric_.starts_with('['));
  monitor_ = zmq::socket_t(context_, zmq::socket_type::pair);
  try {
    monitor_.set(zmq::sockopt::linger, 0);
    if (zmq_socket_monitor(socket_.handle(), address.c_str(), kFailureEvents) != 0) throw zmq::error_t();
    monitor_.connect(address);
    socket_.connect("tcp://" + numeric_);
  } catch (const zmq::error_t&) {
    stop_monitor();  // no destructor runs if the constructor throws
    throw;
  }
  started_ = Clock::now();
}

/// Stops the events first: libzmq's I/O thread would block on a monitor without a reader.
void Dialer::stop_monitor() {
  if (!monitor_) return;
  zmq_socket_monitor(socket_.handle(), nullptr, 0);
  monitor_.close();
}

bool Dialer::is_connected() const { return socket_ && !greeting_ && is_writable(socket_); }

Dialer::State Dialer::advance(Time now) {
  if (!refusal_.empty()) return State::refused;
  try {
    if (numeric_.empty() || destination_.has_moved()) return start();
    const State state = step_at_address(now);
    if (state == State::connected) destination_.note_success();
    return state == State::failed && destination_.note_failure() ? start() : state;
  } catch (const zmq::error_t&) {  // a signal, or too many open files
    return State::failed;
  }
}

Time Dialer::due_at(Time now) const {
  if (!numeric_.empty()) return Time::max();
  return now + std::max<Clock::duration>((now - started_) / 2, std::chrono::milliseconds(1));
}

Dialer::State Dialer::step_at_address(Time now) {
  const State state = greeting_ ? read_greeting() : step(now);
  return state == State::dialing && now >= started_ + kTryTimeout ? State::failed : state;
}

Dialer::State Dialer::step(Time now) {
  if (is_connected()) return State::connected;
  const MonitorEvent event = first_event(monitor_);
  if (event.kind == 0) return State::dialing;
  if (event.kind == ZMQ_EVENT_CLOSED || event.kind == ZMQ_EVENT_DISCONNECTED) return State::failed;
  credentials_.reload();
  if (credentials_.generation() != generation_) return start();
  if (event.kind == ZMQ_EVENT_HANDSHAKE_FAILED_AUTH)
    return event.value == kZapDenied ? refuse(credentials_.why_login_fails(endpoint_)) : State::failed;
  if (now < started_ + (is_patient_ ? 2 : 1) * kSlowestRejection) return try_next();
  if (!credentials_.is_configured() || std::exchange(is_patient_, true)) return State::failed;
  return start();
}

Dialer::State Dialer::read_greeting() {
  const bool has_ended = first_event(monitor_).kind != 0;
  zmq::message_t peer;
  zmq::message_t bytes;
  while (greeting_->size() < kMechanismOffset + kMechanismBytes) {
    if (!socket_.recv(peer, zmq::recv_flags::dontwait) || !socket_.recv(bytes, zmq::recv_flags::dontwait))
      return has_ended ? State::failed : State::dialing;
    greeting_->append(bytes.to_string_view());
    // An empty message announces the connection, or its end.
    if (greeting_->empty() && socket_.send(peer, zmq::send_flags::sndmore | zmq::send_flags::dontwait))
      socket_.send(zmq::buffer(kGreetingStart), zmq::send_flags::dontwait);
  }
  const std::string_view mechanism = greeting_->c_str() + kMechanismOffset;
  is_unknown_server_ = mechanism == "CURVE" && credentials_.is_configured();
  if (mechanism == "CURVE") return refuse(credentials_.why_secure_port_fails(endpoint_));
  if (mechanism == "NULL" && !credentials_.allows_open())
    return refuse(credentials_.why_open_port_fails(endpoint_));
  return State::failed;
}

Dialer::State Dialer::refuse(std::string why) {
  refusal_ = std::move(why);
  return State::refused;
}

void Dialer::add_poll_items(std::vector<zmq::pollitem_t>& items) {
  if (!socket_) return;
  items.push_back({socket_.handle(), 0, static_cast<short>(greeting_ ? ZMQ_POLLIN : ZMQ_POLLOUT), 0});
  items.push_back({monitor_.handle(), 0, ZMQ_POLLIN, 0});
}

zmq::socket_t Dialer::take_socket() {
  stop_monitor();
  return std::move(socket_);
}

}  // namespace dkv::client
