#include "actors/runtime/zmq/socket/authenticator.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <poll.h>
#include <pthread.h>
#include <utility>

#include "actors/runtime/zmq/socket/counted_message.hpp"
#include "actors/runtime/zmq/socket/sockets.hpp"
#include "topology/access/access_control.hpp"

namespace dkv::runtime {

namespace {

constexpr const char* kZapEndpoint = "inproc://zeromq.zap.01";
constexpr const char* kZapAdmitted = "200";
/// libzmq tells the client nothing, and closes the connection when the handshake times out.
constexpr const char* kZapTryLater = "300";
constexpr const char* kZapRefused = "400";

// The parts of a ZAP request for CURVE.
constexpr std::size_t kZapVersionPart = 0;
constexpr std::size_t kZapRequestIdPart = 1;
constexpr std::size_t kZapDomainPart = 2;
constexpr std::size_t kZapAddressPart = 3;
constexpr std::size_t kZapKeyPart = 6;
constexpr std::size_t kZapKeyBytes = 32;

std::string to_z85(const std::string& key) {
  std::array<char, kCurveKeyBytes + 1> text{};
  zmq_z85_encode(text.data(), reinterpret_cast<const std::uint8_t*>(key.data()), key.size());
  return text.data();
}

/// property := name_size:uint8 name value_size:uint32be value. REQUIRES: both are shorter than 256 bytes.
std::string zmtp_property(const std::string& name, const std::string& value) {
  return static_cast<char>(name.size()) + name + std::string(3, '\0') + static_cast<char>(value.size()) +
         value;
}

/// Empty if no message has arrived.
std::vector<std::string> receive_strings(zmq::socket_t& socket) {
  std::vector<std::string> parts;
  for (zmq::message_t part; receive_part(socket, part);) {
    parts.push_back(part.to_string());
    if (!part.more()) break;
  }
  return parts;
}

}  // namespace

Authenticator::Authenticator(zmq::context_t& context, Shared& shared)
    : context_(context),
      shared_(shared),
      own_key_(shared.options.access->credentials()->keys.front()),
      socket_(context, zmq::socket_type::rep) {
  socket_.set(zmq::sockopt::linger, 0);
  socket_.bind(kZapEndpoint);
}

/// The shutdown ends the thread. It also keeps the monitor of a lingering socket from blocking.
Authenticator::~Authenticator() {
  context_.shutdown();
  if (thread_.joinable()) thread_.join();
}

PortGuard& Authenticator::guard(zmq::socket_t& socket, std::string port_name, PortGuard::Admits admits) {
  DKV_ASSERT(!thread_.joinable());
  return guards_.emplace_back(context_, shared_, socket, std::move(port_name), admits, own_key_.secret_key);
}

void Authenticator::start() {
  thread_ = std::thread([this] {
    ::pthread_setname_np(::pthread_self(), "zap");
    try {
      run();
    } catch (const zmq::error_t& error) {
      DKV_ASSERT(error.num() == ETERM);
    }
  });
}

void Authenticator::run() {
  std::vector<pollfd> descriptors{{socket_.get(zmq::sockopt::fd), POLLIN, 0}};
  for (const PortGuard& port : guards_) descriptors.push_back({port.descriptor(), POLLIN, 0});
  for (;;) {
    for (PortGuard& port : guards_) port.catch_up();
    if (const auto request = receive_strings(socket_); !request.empty()) {
      answer(request);
    } else {
      ::poll(descriptors.data(), descriptors.size(), -1);
    }
  }
}

void Authenticator::answer(const std::vector<std::string>& request) {
  // libzmq writes the request, and only guarded sockets send one.
  DKV_ASSERT(request.size() == kZapKeyPart + 1 && request[kZapKeyPart].size() == kZapKeyBytes);
  const auto port = std::ranges::find(guards_, request[kZapDomainPart], &PortGuard::name);
  DKV_ASSERT(port != guards_.end());
  const Verdict verdict = judge(*port, request[kZapAddressPart], to_z85(request[kZapKeyPart]));
  const std::array<std::string_view, 5> parts{request[kZapVersionPart], request[kZapRequestIdPart],
                                              verdict.status, "", verdict.user_id};
  for (const std::string_view part : parts) send_part(socket_, copied_message(part), true);
  send_part(socket_, copied_message(verdict.metadata));
}

Authenticator::Verdict Authenticator::judge(PortGuard& port, const std::string& address,
                                            const std::string& public_key) {
  AccessControl& access = *shared_.options.access;
  const auto caller = access.by_key(public_key);
  // Node keys come from a file, so this refusal is final even while the users are not current.
  if (port.admits() == PortGuard::Admits::nodes && !(caller && is_node(*caller))) {
    access.log_refusal(
        port.name(), address,
        caller ? "user " + (*caller)->name + " is not a node" : "its key is not in this node's node.key");
    return {kZapRefused};
  }
  if (!caller) {
    access.log_refusal(port.name(), address, caller.error().message);
    return {caller.error().code == Errc::unavailable ? kZapTryLater : kZapRefused};
  }
  return {kZapAdmitted, public_key, zmtp_property(kStampProperty, std::to_string(port.admit(public_key)))};
}

PortGuard* guard_port(Shared& shared, zmq::socket_t& socket, std::string port_name,
                      PortGuard::Admits admits) {
  const auto& access = shared.options.access;
  if (access == nullptr || access->mode() == SecurityMode::allow) return nullptr;
  DKV_ASSERT(shared.authenticator != nullptr);
  return &shared.authenticator->guard(socket, std::move(port_name), admits);
}

}  // namespace dkv::runtime
