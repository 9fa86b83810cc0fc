#include "actors/runtime/zmq/watch_port.hpp"

#include "actors/runtime/zmq/authenticator.hpp"
#include "actors/runtime/zmq/sockets.hpp"
#include "messages/limits.hpp"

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
/// What the system has taken of a large value may be under way for so long before the answer to a heartbeat
/// comes.
constexpr int kWatcherTimeoutMs = 10'000;
constexpr int kHeartbeatMs = 500;
constexpr SocketOptions kWatchSocket{
    .type = zmq::socket_type::xpub,
    .max_part_bytes = kMaxPrefixBytes,
    .send_queue = kEventQueue,
    .receive_queue = 1'000,  // subscriptions are small, and come in bursts
    .io_thread = IoThread::watchers,
};
}  // namespace

WatchPort::WatchPort(zmq::context_t& context, Shared& shared)
    : shared_(shared), socket_(make_socket(context, kWatchSocket)) {
  // Without a time after which subscribers end the connection: they decide by themselves how long a value may
  // take.
  socket_.set(zmq::sockopt::heartbeat_ivl, kHeartbeatMs);
  socket_.set(zmq::sockopt::heartbeat_timeout, kWatcherTimeoutMs);
  if (PortGuard* port = guard_port(shared, socket_, "watch", PortGuard::Admits::users_and_nodes))
    guard_.emplace(socket_, *port, *shared.options.access);
}

Result<void> WatchPort::bind() { return bind_socket(socket_, shared_.self().watch, "watch"); }

/// On an open port, libzmq tells of the first subscriber to a topic, and when its last one has gone.
void WatchPort::drain(std::vector<Envelope>& arrived) {
  const Address watcher{shared_.options.self, Role::watcher, {}};
  const Address door{shared_.options.self, Role::client, {}};
  const WatchGuard::OnChange on_change = [&](std::string_view changed, bool wanted) {
    const std::string prefix(changed);
    if (wanted ? subscribe(prefix) : unsubscribe(prefix))
      arrived.push_back({door, watcher, WatchSubscription{prefix, wanted}});
  };
  zmq::message_t part;
  int taken = 0;
  for (; taken < kMostPerTurn && awaited_.receive(part); ++taken) {
    const std::string_view text = part.to_string_view();
    if (guard_) {
      guard_->take(part, on_change);
    } else if (is_subscription_change(text)) {
      if (const auto prefix = watched_prefix(text.substr(1))) on_change(*prefix, text[0] == 1);
    }
  }
  if (guard_) guard_->end_burst(taken < kMostPerTurn, on_change);
}

/// Whether it is a new one.
bool WatchPort::subscribe(const std::string& prefix) {
  if (++subscriptions_[prefix].topics > 1) return false;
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
  for (const WatchedEvent& event : broadcast.events) {
    count(event.key);
    if (counts_.empty()) continue;  // its last subscriber has just gone
    send(watch_topic(event.key), encode_watch_event(broadcast.shard, event, counts_));
  }
  if (tidy_at_ == kNever) tidy_at_ = boot_now() + kCountsInterval;
}

/// One event more, of all that it matches.
void WatchPort::count(std::string_view key) {
  counts_.clear();
  for (const auto& [length, number] : lengths_) {
    if (length > key.size()) return;
    const auto found = subscriptions_.find(key.substr(0, length));
    if (found == subscriptions_.end()) continue;
    found->second.is_new = true;
    counts_.emplace_back(length, ++found->second.events);
  }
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

void WatchPort::send(std::string_view topic, std::string body) {
  const bool is_large = body.size() >= kLargeEventBytes;
  if (is_large && !unread_->has_room(body.size(), shared_.options.queues.watch_bytes)) {
    ++shared_.counters.frames_unsent;
    return;
  }
  // XPUB never reports a full queue: it drops for that subscriber.
  if (send_part(socket_, copied_message(topic), true) == SendResult::queued)
    send_part(socket_, is_large ? counted_message(std::move(body), unread_) : copied_message(body));
  awaited_.touched();
}

}  // namespace dkv::runtime
