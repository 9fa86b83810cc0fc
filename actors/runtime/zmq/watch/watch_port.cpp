#include "actors/runtime/zmq/watch/watch_port.hpp"

#include <cstddef>
#include <netinet/in.h>
#include <sys/socket.h>

#include "actors/runtime/zmq/socket/authenticator.hpp"
#include "actors/runtime/zmq/socket/sockets.hpp"
#include "messages/limits.hpp"
#include "messages/watch_progress.hpp"
#include "topology/endpoint.hpp"

namespace dkv::runtime {

namespace {
/// Events that wait for one subscriber. Large ones also count against QueueLimits::watch_bytes.
constexpr int kEventQueue = 10'000;
constexpr std::size_t kLargeEventBytes = 10'000;
constexpr int kMostPerTurn = 256;
/// Who subscribes sends a topic, nothing larger.
constexpr std::size_t kMaxPrefixBytes = 1'024;
constexpr Duration kCountsInterval = 1s;
/// How soon a revoked subscriber is disconnected if nothing is published.
constexpr Duration kRecheckInterval = 1s;
// libzmq 4.3 aborts if it sends or answers a heartbeat on a connection that was reset while its receive queue
// was full. So TCP detects dead subscribers, and the queue is unlimited, for those that send heartbeats. A
// limit would save no memory: an XPUB moves all that arrives to an unlimited queue of its own.
constexpr SocketOptions kWatchSocket{
    .type = zmq::socket_type::xpub,
    .max_part_bytes = kMaxPrefixBytes,
    .send_queue = kEventQueue,
    .receive_queue = 0,
    .stall_timeout = 10s,
    .keepalive = 5s,
    .io_thread = IoThread::watchers,
};

/// The peer's address and port, as bytes. Empty if it has gone.
std::string socket_peer_of(int descriptor) {
  sockaddr_in6 peer{};
  socklen_t size = sizeof peer;
  if (::getpeername(descriptor, reinterpret_cast<sockaddr*>(&peer), &size) != 0) return {};
  return {reinterpret_cast<const char*>(&peer), std::min<std::size_t>(size, sizeof peer)};
}

/// The descriptor may have been reused before `peer` was read. If that was for another subscriber, it
/// reconnects.
void disconnect_sender(int descriptor, const std::string& peer, std::uint16_t own_port) {
  static_assert(offsetof(sockaddr_in, sin_port) == offsetof(sockaddr_in6, sin6_port));
  if (socket_peer_of(descriptor) != peer) return;
  sockaddr_in6 local{};
  socklen_t size = sizeof local;
  if (::getsockname(descriptor, reinterpret_cast<sockaddr*>(&local), &size) == 0 &&
      ntohs(local.sin6_port) == own_port)
    ::shutdown(descriptor, SHUT_RDWR);
}
}  // namespace

WatchPort::WatchPort(zmq::context_t& context, Shared& shared)
    : shared_(shared), socket_(make_socket(context, kWatchSocket)) {
  if (PortGuard* port = guard_port(shared, socket_, "watch", PortGuard::Admits::users_and_nodes)) {
    guard_.emplace(socket_, *port, *shared.options.access, budget_);
  } else {
    // A topic that was refused to its first subscriber may fit when the second one comes.
    socket_.set(zmq::sockopt::xpub_verbose, true);
  }
}

Result<void> WatchPort::bind() { return bind_socket(socket_, shared_.self().watch, "watch"); }

void WatchPort::drain(std::vector<Envelope>& arrived) {
  const Address watcher{shared_.options.self, Role::watcher, {}};
  const Address door{shared_.options.self, Role::client, {}};
  const WatchGuard::OnChange on_change = [&](std::string_view topic, bool wanted, SenderId sender) {
    if (topic == kWatchHeartbeatTopic) heartbeat_subscriptions_ += wanted ? 1 : -1;
    const auto changed = watched_prefix(topic);
    if (!changed) return;
    const std::string prefix(*changed);
    if (wanted ? subscribe(prefix, sender) : unsubscribe(prefix))
      arrived.push_back({door, watcher, WatchSubscription{prefix, wanted}});
  };
  zmq::message_t part;
  int taken = 0;
  for (; taken < kMostPerTurn && awaited_.receive(part); ++taken) {
    guard_ ? guard_->take(part, on_change) : take_unguarded(part, on_change);
  }
  if (guard_) guard_->end_burst(taken < kMostPerTurn, on_change);
}

/// On an open port, libzmq reports each subscription to a topic, and when its last subscriber has gone.
void WatchPort::take_unguarded(const zmq::message_t& message, const WatchGuard::OnChange& on_change) {
  const std::string_view text = message.to_string_view();
  if (!is_subscription_change(text)) return;
  const std::string topic(text.substr(1));
  if (text[0] == 0) {
    if (unguarded_topics_.erase(topic) != 0) on_change(topic, false, 0);
    return;
  }
  const auto known = unguarded_topics_.find(topic);
  if (known != unguarded_topics_.end() && !known->second->is_revoked()) return;
  const std::string_view address = peer_address_of(message);
  const SenderId sender = budget_.sender_named(address);
  const auto descriptor = static_cast<int>(connection_of(message).descriptor);
  auto claim = budget_.add(topic, sender, address, [this, descriptor, peer = socket_peer_of(descriptor)] {
    disconnect_sender(descriptor, peer, parse_endpoint(shared_.self().watch)->port);
  });
  if (claim && unguarded_topics_.insert_or_assign(topic, std::move(claim)).second)
    on_change(topic, true, sender);
}

/// Whether it is a new one.
bool WatchPort::subscribe(const std::string& prefix, SenderId sender) {
  if (++subscriptions_.try_emplace(prefix, Subscription{sender}).first->second.topics > 1) return false;
  ++lengths_[prefix.size()];
  return true;
}

/// Whether nobody subscribes to it any more.
bool WatchPort::unsubscribe(const std::string& prefix) {
  const auto subscription = subscriptions_.find(prefix);
  if (subscription == subscriptions_.end() || --subscription->second.topics > 0) return false;
  subscriptions_.erase(subscription);
  if (const auto length = lengths_.find(prefix.size()); --length->second == 0) lengths_.erase(length);
  return true;
}

void WatchPort::publish(const WatchBroadcast& broadcast) {
  if (guard_) guard_->recheck();
  if (broadcast.events.empty()) {
    // A gap. Any subscription may have lost events, and a jump of its count says so.
    for (auto& [prefix, subscription] : subscriptions_) {
      ++subscription.events;
      subscription.is_new = true;
    }
  }
  for (const WatchedEvent& event : broadcast.events) {
    const SenderId sender = count(event.key);
    if (counts_.empty()) continue;  // its last subscriber has just gone
    send(watch_topic(event.key), encode_watch_event(broadcast.shard, event, counts_), sender);
  }
  if (tidy_at_ == kNever) tidy_at_ = boot_now() + kCountsInterval;
}

void WatchPort::publish_heartbeat(std::string_view unreachable) {
  if (heartbeat_subscriptions_ == 0) return;
  send(std::string(kWatchHeartbeatTopic).append(unreachable), encode_watch_counts({}));
}

/// One event more, of all that it matches. Returns the sender of the longest of them.
SenderId WatchPort::count(std::string_view key) {
  SenderId sender = 0;
  counts_.clear();
  for (const auto& [length, number] : lengths_) {
    if (length > key.size()) break;
    const auto found = subscriptions_.find(key.substr(0, length));
    if (found == subscriptions_.end()) continue;
    found->second.is_new = true;
    counts_.emplace_back(length, ++found->second.events);
    sender = found->second.sender;
  }
  return sender;
}

void WatchPort::tidy(TimePoint now) {
  if (guard_) {
    guard_->recheck();
    recheck_at_ = guard_->has_subscribers() ? now + kRecheckInterval : kNever;
  }
  if (now < tidy_at_) return;
  tidy_at_ = kNever;
  for (auto& [prefix, subscription] : subscriptions_) {
    if (!std::exchange(subscription.is_new, false)) continue;
    send(watch_topic(prefix), encode_watch_counts({{prefix.size(), subscription.events}}));
  }
}

/// libzmq cannot take back what it has queued. So the bytes of the largest holder count only against itself,
/// and the port may hold twice its limit.
bool WatchPort::has_room(std::size_t bytes, SenderId sender) const {
  if (fits_queue(*unread_, bytes)) return true;
  const Budget::Holder largest = unread_->largest_holder();
  const std::uint64_t limit = unread_->limit();
  return sender != largest.sender && unread_->used() + std::min(bytes, limit / 2) <= limit + largest.amount;
}

void WatchPort::send(std::string_view topic, std::string body, SenderId sender) {
  const bool is_large = body.size() >= kLargeEventBytes;
  if (is_large && !has_room(body.size(), sender)) {
    unread_->note_refusal();
    ++shared_.counters.frames_unsent;
    return;
  }
  Reservation held = is_large ? Reservation(unread_, sender, body.size()) : Reservation();
  // XPUB never reports a full queue: it drops for that subscriber.
  if (send_part(socket_, copied_message(topic), true) == SendResult::queued)
    send_part(socket_,
              is_large ? counted_message(std::move(body), std::move(held), {}) : copied_message(body));
  awaited_.touched();
}

}  // namespace dkv::runtime
