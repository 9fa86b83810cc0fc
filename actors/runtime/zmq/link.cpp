#include "actors/runtime/zmq/link.hpp"

#include <algorithm>

namespace dkv::runtime {

namespace {

/// Bytes that wait for one node: some of the largest answers, one for each puller. Past it messages are
/// dropped, as for a node that is away.
constexpr std::size_t kMaxUnsentBytes = std::size_t{64} << 20;
/// Small ones, such as acks, have room beside them.
constexpr std::size_t kSmallBytes = 10'000;
constexpr std::size_t kRoomForSmallBytes = std::size_t{1} << 20;

/// The other node answers the call, and no more.
constexpr std::size_t kMostHeardBytes = 1'024;

/// The first messages wait so long for the connection, and no more of them than that.
constexpr Duration kOpensWithin = 1s;
constexpr std::size_t kMostWaiting = 64;
/// Of a node that does not answer. One that is back is found within a second.
constexpr Duration kFirstPause = 100ms;
constexpr Duration kLongestPause = 1s;
/// Much longer than the pauses of all who speak regularly.
constexpr Duration kClosesAfter = 10s;

}  // namespace

void Link::open(TimePoint now) {
  is_open_ = true;
  used_at_ = now;
  waits_until_ = now + kOpensWithin;
  reach(now);
}

bool Link::is_connected() const {
  const Connection* found = nodes_.find(connection_);
  return found != nullptr && found->is_greeted();
}

void Link::call_now(TimePoint now) {
  calls_again_at_ = used_at_ = now;
  is_open_ ? void(reach(now)) : open(now);
}

/// The connection, which may be on its way yet; nullptr: there is none, and it is too early to call again.
const Connection* Link::reach(TimePoint now) {
  const Connection* found = nodes_.find(connection_);
  if (found != nullptr && found->is_greeted()) {
    pause_ = {};
    waits_until_ = {};
  }
  if (now >= waits_until_) waiting_.clear();
  if (found != nullptr || now < calls_again_at_) return found;
  pause_ = std::clamp(2 * pause_, kFirstPause, kLongestPause);
  calls_again_at_ = now + pause_;
  connection_ = nodes_.connect(endpoint_, ZmtpPeer(kMostHeardBytes, SocketType::dealer));
  if (connection_ == 0) return nullptr;
  if (!introduction_.empty()) nodes_.send(connection_, introduction_);
  for (const std::string& message : waiting_) nodes_.send(connection_, message);
  return nodes_.find(connection_);
}

bool Link::send(std::string bytes, TimePoint now) {
  if (!is_open_) open(now);
  used_at_ = now;
  const Connection* const found = reach(now);
  if (calls(now)) {
    if (waiting_.size() == kMostWaiting) return false;
    waiting_.push_back(bytes);
    if (found == nullptr) return true;
  } else if (found == nullptr || !found->is_greeted()) {
    return false;
  }
  const std::size_t room = kMaxUnsentBytes + (bytes.size() < kSmallBytes ? kRoomForSmallBytes : 0);
  if (found->unsent() + bytes.size() > room) return false;
  nodes_.send(connection_, std::move(bytes));
  return true;
}

void Link::tidy(TimePoint now) {
  if (!is_open_) return;
  now < used_at_ + kClosesAfter ? void(reach(now)) : close();
}

void Link::close() {
  nodes_.close(connection_);
  is_open_ = false;
  waiting_.clear();
  // The other node's is closed too: when it speaks again it may be another process.
  greeting = {};
  pieces.clear();
  arriving.clear();
}

}  // namespace dkv::runtime
