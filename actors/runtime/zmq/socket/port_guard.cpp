#include "actors/runtime/zmq/socket/port_guard.hpp"

#include <algorithm>
#include <charconv>
#include <fcntl.h>
#include <sys/socket.h>
#include <unistd.h>
#include <utility>
#include <vector>

#include "actors/runtime/zmq/socket/sockets.hpp"
#include "topology/access/access_control.hpp"

namespace dkv::runtime {

namespace {

std::string_view property_of(const zmq::message_t& part, const char* name) {
  const char* const value = zmq_msg_gets(part.handle(), name);
  return value == nullptr ? std::string_view() : value;
}

}  // namespace

std::string_view public_key_of(const zmq::message_t& part) { return property_of(part, "User-Id"); }

std::string_view peer_address_of(const zmq::message_t& part) { return property_of(part, "Peer-Address"); }

ConnectionId connection_of(const zmq::message_t& part) {
  ConnectionId connection{0, zmq_msg_get(part.handle(), ZMQ_SRCFD)};
  const std::string_view stamp = property_of(part, kStampProperty);
  std::from_chars(stamp.data(), stamp.data() + stamp.size(), connection.stamp);
  return connection;
}

PortGuard::PortGuard(zmq::context_t& context, Shared& shared, zmq::socket_t& socket, std::string name,
                     Admits admits, const std::string& secret_key)
    : shared_(shared),
      name_(std::move(name)),
      admits_(admits),
      monitor_(context, zmq::socket_type::pair),
      descriptor_(monitor_.get(zmq::sockopt::fd)),
      spare_(::fcntl(descriptor_, F_DUPFD_CLOEXEC, 0)) {
  if (spare_.get() < 0) throw zmq::error_t();
  socket.set(zmq::sockopt::curve_server, true);
  socket.set(zmq::sockopt::curve_secretkey, secret_key);
  socket.set(zmq::sockopt::zap_domain, name_);
  start_monitor(socket, ZMQ_EVENT_ACCEPTED | ZMQ_EVENT_DISCONNECTED | ZMQ_EVENT_HANDSHAKE_FAILED_PROTOCOL,
                monitor_);
}

void PortGuard::catch_up() {
  const std::lock_guard lock(mutex_);
  read_events();
}

void PortGuard::read_events() {
  for (zmq::message_t part; receive_part(monitor_, part);) {
    const auto event = monitor_event_of(part);
    if (!event) continue;
    if (event->type == ZMQ_EVENT_ACCEPTED) {
      open_[event->value] = ++accepted_;
    } else if (event->type == ZMQ_EVENT_DISCONNECTED) {
      open_.erase(event->value);
    } else {
      log_failed_handshake(event->value);
    }
  }
}

/// These fail before ZAP, and libzmq does not report the address.
void PortGuard::log_failed_handshake(std::uint32_t protocol_error) {
  const std::string refused = "refused a connection on the " + name_ + " port: ";
  if (protocol_error == ZMQ_PROTOCOL_ERROR_ZMTP_CRYPTOGRAPHIC) {
    wrong_key_.say(shared_,
                   refused + "the caller expects another node key (normal while node keys are rotated)");
  } else if (protocol_error == ZMQ_PROTOCOL_ERROR_ZMTP_MECHANISM_MISMATCH) {
    wrong_mechanism_.say(shared_,
                         refused + "the caller has no credentials (normal while a cluster is being secured)");
  }
}

bool PortGuard::is_open(ConnectionId connection) const {
  const std::lock_guard lock(mutex_);
  return contains(connection);
}

/// A later connection with the same descriptor was accepted after the stamp was made.
bool PortGuard::contains(ConnectionId connection) const {
  const auto found = open_.find(connection.descriptor);
  return found != open_.end() && found->second <= connection.stamp;
}

std::uint64_t PortGuard::admit(const std::string& public_key) {
  const std::lock_guard lock(mutex_);
  read_events();
  if (admits_ == Admits::nodes) last_stamps_[public_key] = accepted_;
  return accepted_;
}

void PortGuard::disconnect(ConnectionId connection) {
  const std::lock_guard lock(mutex_);
  read_events();
  shut_down(connection);
}

/// libzmq may close the descriptor at any time, and another thread may reuse it. A duplicate is known to be
/// the connection if the monitor has still not reported its end afterwards.
void PortGuard::shut_down(ConnectionId connection) {
  if (!contains(connection)) return;
  const bool is_duplicated = ::dup3(static_cast<int>(connection.descriptor), spare_.get(), O_CLOEXEC) >= 0;
  read_events();
  if (contains(connection)) {
    DKV_ASSERT(is_duplicated);
    ::shutdown(spare_.get(), SHUT_RDWR);
    open_.erase(connection.descriptor);
  }
  ::dup3(descriptor_, spare_.get(), O_CLOEXEC);
}

void PortGuard::disconnect_dropped_keys() {
  const std::lock_guard lock(mutex_);
  std::uint64_t stamp = 0;
  std::erase_if(last_stamps_, [&](const auto& key) {
    const auto caller = shared_.options.access->by_key(key.first);
    if (caller && is_node(*caller)) return false;
    stamp = std::max(stamp, key.second);
    return true;
  });
  if (stamp == 0) return;
  std::vector<ConnectionId> suspects;
  suspects.reserve(open_.size());
  for (const auto& one : open_) suspects.push_back({stamp, one.first});
  for (const ConnectionId connection : suspects) shut_down(connection);
}

}  // namespace dkv::runtime
