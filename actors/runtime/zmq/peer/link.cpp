#include "actors/runtime/zmq/peer/link.hpp"

#include <algorithm>
#include <atomic>
#include <charconv>
#include <cstdint>

#include "actors/runtime/zmq/peer/peer_admission.hpp"
#include "actors/runtime/zmq/shared.hpp"
#include "messages/codec/little_endian.hpp"

namespace dkv::runtime {

namespace {

/// Bytes that wait for one node: some of the largest answers, one for each puller. Past it messages are
/// dropped, as for a node that is away.
constexpr std::size_t kMaxUnsentBytes = std::size_t{64} << 20;
/// Small ones, such as acks, have room beside them.
constexpr std::size_t kSmallBytes = 10'000;
constexpr std::size_t kRoomForSmallBytes = std::size_t{1} << 20;

constexpr SocketOptions kLinkSocket{
    .type = zmq::socket_type::dealer,
    .max_part_bytes = 1'024,  // only the handshake comes back
    .send_queue = 16'384,
    .receive_queue = 1,
    .stall_timeout = 2s,
    .linger = 200ms,  // the replicas of a stopping node announce that they leave
};

/// The first messages wait so long for the connection, and no more of them than that.
constexpr Duration kOpensWithin = 1s;
constexpr std::size_t kMostWaiting = 64;
/// Of a node that does not answer. One that is back is found within a second.
constexpr Duration kFirstPause = 100ms;
constexpr Duration kLongestPause = 1s;
/// Much longer than the pauses of all who speak regularly.
constexpr Duration kClosesAfter = 10s;

/// A link's routing id is this, the other node's id in decimal, a space, the process number, and the
/// connection's number. Both numbers have 8 bytes, little-endian.
constexpr std::string_view kAddresseePrefix = "dkv-to ";

std::string new_routing_id(NodeId to, std::uint64_t process) {
  static std::atomic<std::uint64_t> connections = 0;
  std::string id = std::string(kAddresseePrefix) + std::to_string(to.value) + ' ';
  append_little_endian(id, process);
  append_little_endian(id, connections++);
  return id;
}

}  // namespace

bool is_misdirected(std::string_view routing_id, NodeId self) {
  if (!routing_id.starts_with(kAddresseePrefix)) return false;
  NodeId to;
  std::from_chars(routing_id.data() + kAddresseePrefix.size(), routing_id.data() + routing_id.size(),
                  to.value);
  return to != self;
}

std::uint64_t process_in(std::string_view routing_id) {
  if (!routing_id.starts_with(kAddresseePrefix)) return kNoProcess;
  const std::size_t numbers = routing_id.find(' ', kAddresseePrefix.size()) + 1;
  if (numbers == 0 || routing_id.size() != numbers + 2 * sizeof(std::uint64_t)) return kNoProcess;
  return get_little_endian<std::uint64_t>(routing_id, numbers);
}

void Link::open(TimePoint now) {
  is_open_ = true;
  used_at_ = now;
  waits_until_ = now + kOpensWithin;
  reach(now);
}

bool Link::is_connected() const {
  return connection_ && connection_->state() == OutgoingSocket::State::connected;
}

void Link::call_now(TimePoint now) {
  calls_again_at_ = used_at_ = now;
  is_open_ ? reach(now) : open(now);
}

void Link::refresh(TimePoint now) {
  if (now >= waits_until_) waiting_.clear();
  if (connection_ && connection_->refresh(now) == OutgoingSocket::State::closed) {
    const bool has_candidate = dialer_.try_next(*connection_);
    disconnect();
    if (has_candidate) {
      if (calls(now)) waits_until_ = now + kOpensWithin;
      connect(now);
    }
  }
  if (is_connected()) {
    pause_ = {};
    waits_until_ = {};
    waiting_.clear();
  }
}

/// Starts to connect if there is no connection, unless the last attempt was too recent.
void Link::reach(TimePoint now) {
  refresh(now);
  if (connection_ || now < calls_again_at_) return;
  pause_ = std::clamp(2 * pause_, kFirstPause, kLongestPause);
  calls_again_at_ = now + pause_;
  connect(now);
}

void Link::connect(TimePoint now) {
  connection_ = dialer_.dial(kLinkSocket, endpoint_, now, new_routing_id(to_, process_));
  if (!connection_) return;
  for (std::string& message : opening_()) send_part(connection_->socket(), to_message(std::move(message)));
  greeting.asked(now);
  for (const std::string& message : waiting_) send_part(connection_->socket(), to_message(message));
}

void Link::disconnect() {
  connection_.reset();
  batch_.clear();
}

zmq::message_t Link::to_message(std::string bytes) const {
  return bytes.size() < kMinCountedBytes ? copied_message(bytes) : counted_message(std::move(bytes), unsent_);
}

bool Link::send(std::string bytes, TimePoint now) {
  if (!is_open_) open(now);
  used_at_ = now;
  if (!is_connected()) reach(now);
  if (calls(now)) {
    if (waiting_.size() == kMostWaiting) return false;
    waiting_.push_back(bytes);
    if (!connection_) return true;
  } else if (!is_connected()) {
    return false;
  }
  const std::size_t room = kMaxUnsentBytes + (bytes.size() < kSmallBytes ? kRoomForSmallBytes : 0);
  if (unsent_->used() + bytes.size() > room) return false;
  batch_.push_back(to_message(std::move(bytes)));
  return true;
}

std::size_t Link::flush() {
  std::size_t lost = 0;
  for (zmq::message_t& message : batch_) {
    if (send_part(connection_->socket(), std::move(message)) != SendResult::queued) ++lost;
  }
  batch_.clear();
  if (lost > 0) reach(boot_now());
  return lost;
}

void Link::tidy(TimePoint now) {
  if (!is_open_) return;
  if (connection_ && !dialer_.may_keep(*connection_)) disconnect();
  now < used_at_ + kClosesAfter ? reach(now) : close();
}

void Link::close() {
  flush();
  connection_.reset();
  is_open_ = false;
  waiting_.clear();
  // The other node's is closed too: when it speaks again it may be another process.
  greeting = {};
  pieces.clear();
  arriving.clear();
}

}  // namespace dkv::runtime
