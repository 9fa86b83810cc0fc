#include "actors/runtime/zmq/watch/watch_guard.hpp"

#include <algorithm>
#include <utility>

#include "messages/authorizer.hpp"
#include "messages/watch.hpp"
#include "messages/watch_progress.hpp"
#include "topology/access/access_control.hpp"

namespace dkv::runtime {

std::optional<std::string_view> watched_prefix(std::string_view topic) {
  if (topic.empty()) return topic;
  if (topic.front() != kWatchTopic) return std::nullopt;
  return topic.substr(1);
}

WatchGuard::WatchGuard(zmq::socket_t& socket, PortGuard& port, AccessControl& access,
                       SubscriptionBudget& budget)
    : socket_(socket), port_(port), access_(access), budget_(budget) {
  socket_.set(zmq::sockopt::xpub_manual, true);
}

void WatchGuard::take(const zmq::message_t& message, const OnChange& on_change) {
  const std::string_view text = message.to_string_view();
  const ConnectionId connection = connection_of(message);
  if (!is_subscription_change(text)) {
    are_pipes_shifted_ = true;
    access_.log_refusal(port_.name(), peer_address_of(message), "its message is not a subscription");
  }
  if (are_pipes_shifted_) return disconnect(connection);
  port_.catch_up();
  // The cancellations that libzmq makes for a closed connection have no sender, and also end here.
  if (!port_.is_open(connection)) {
    may_have_closed_ = true;
    return;
  }
  const std::string_view topic = text.substr(1);
  text[0] == 1 ? subscribe(connection, message, topic, on_change) : cancel(connection, topic, on_change);
}

void WatchGuard::subscribe(ConnectionId connection, const zmq::message_t& message, std::string_view topic,
                           const OnChange& on_change) {
  const std::string_view public_key = public_key_of(message);
  const std::string_view address = peer_address_of(message);
  const auto caller = access_.by_key(public_key);
  if (!caller) {
    access_.log_refusal(port_.name(), address, caller.error().message);
    return disconnect(connection);
  }
  const SenderId sender = budget_.sender_named(*caller ? (*caller)->name : address);
  Subscriber& subscriber =
      subscribers_.try_emplace(connection, Subscriber{std::string(public_key), std::string(address), sender})
          .first->second;
  if (subscriber.topics.contains(topic)) return;
  // libzmq also keeps a subscription that has no effect.
  auto claim = budget_.add(topic, sender, address, [this, connection] { disconnect(connection); });
  if (!claim) return;
  Topic& added = subscriber.topics.emplace(topic, Topic{std::move(claim)}).first->second;
  if (topic != kWatchHeartbeatTopic) {
    const auto prefix = watched_prefix(topic);
    if (!prefix) return;
    if (const auto allowed = authorize_watch(*caller, *prefix); !allowed)
      return access_.log_refusal(port_.name(), address, allowed.error().message);
  }
  added.is_in_effect = true;
  socket_.set(zmq::sockopt::subscribe, topic);
  on_change(topic, true, sender);
}

void WatchGuard::cancel(ConnectionId connection, std::string_view topic, const OnChange& on_change) {
  const auto subscriber = subscribers_.find(connection);
  if (subscriber == subscribers_.end()) return;
  auto& topics = subscriber->second.topics;
  const auto found = topics.find(topic);
  if (found == topics.end()) return;
  if (found->second.is_in_effect) {
    socket_.set(zmq::sockopt::unsubscribe, topic);
    on_change(topic, false, subscriber->second.sender);
  }
  topics.erase(found);
  if (topics.empty()) subscribers_.erase(subscriber);
}

void WatchGuard::end_burst(bool is_drained, const OnChange& on_change) {
  if (is_drained) are_pipes_shifted_ = false;
  if (!std::exchange(may_have_closed_, false)) return;
  port_.catch_up();
  std::erase_if(subscribers_, [&](const auto& one) {
    if (port_.is_open(one.first)) return false;
    for (const auto& [topic, state] : one.second.topics) {
      if (state.is_in_effect) on_change(topic, false, one.second.sender);
    }
    return true;
  });
}

void WatchGuard::recheck() {
  const std::uint64_t generation = access_.generation();
  if (std::exchange(checked_generation_, generation) == generation) return;
  for (const auto& [connection, subscriber] : subscribers_) {
    if (!has_same_rights(subscriber)) disconnect(connection);
  }
}

/// A new grant counts too: only a new connection repeats the subscription that was refused.
bool WatchGuard::has_same_rights(const Subscriber& subscriber) const {
  const auto caller = access_.by_key(subscriber.public_key);
  if (!caller) {
    access_.log_refusal(port_.name(), subscriber.address, caller.error().message);
    return false;
  }
  return std::all_of(subscriber.topics.begin(), subscriber.topics.end(), [&](const auto& topic) {
    const auto prefix = watched_prefix(topic.first);
    return !prefix || authorize_watch(*caller, *prefix).has_value() == topic.second.is_in_effect;
  });
}

void WatchGuard::disconnect(ConnectionId connection) {
  port_.disconnect(connection);
  may_have_closed_ = true;
}

}  // namespace dkv::runtime
