// Authorizes the subscriptions of a secured `watch` port.
//
// With ZMQ_XPUB_MANUAL a subscription takes effect only when we repeat it, and libzmq applies it to the pipe
// that it takes from a second queue. In libzmq 4.3 that can be the wrong pipe:
//
// - A message that is not a subscription has no entry in that queue, but consumes one. Until both queues are
//   empty again, nothing is applied: senders are disconnected instead, and subscribe again when they return.
// - In 4.3.4 the entry outlives a closed connection, and its address may belong to a new one. So a
//   subscription is applied only if its connection is still open after the message was received.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <zmq.hpp>

#include "actors/runtime/zmq/socket/port_guard.hpp"
#include "actors/runtime/zmq/watch/subscription_budget.hpp"

namespace dkv::runtime {

/// A message that an XPUB receives is 1 and a topic to subscribe, or 0 and a topic to cancel.
inline bool is_subscription_change(std::string_view message) {
  return !message.empty() && (message[0] == 0 || message[0] == 1);
}
/// The key prefix that a subscription's topic stands for. Nothing if the topic matches no event.
std::optional<std::string_view> watched_prefix(std::string_view topic);

class WatchGuard {
 public:
  /// Called once when a connection's subscription takes effect, and once when it ends.
  using OnChange = std::function<void(std::string_view topic, bool wanted, SenderId sender)>;

  /// Puts the XPUB `socket` into manual mode. The arguments must outlive this object.
  WatchGuard(zmq::socket_t& socket, PortGuard& port, AccessControl& access, SubscriptionBudget& budget);

  /// Takes each message of the socket, before any other call on the socket.
  void take(const zmq::message_t& message, const OnChange& on_change);
  /// After the messages of a turn. `is_drained`: the socket had no more.
  void end_burst(bool is_drained, const OnChange& on_change);

  /// Disconnects each subscriber whose rights to one of its topics have changed. Cheap if no user has.
  void recheck();
  bool has_subscribers() const { return !subscribers_.empty(); }

 private:
  struct Topic {
    RevocableBudget::ClaimPtr claim;
    bool is_in_effect = false;
  };
  struct Subscriber {
    std::string public_key;
    std::string address;
    SenderId sender;
    std::map<std::string, Topic, std::less<>> topics{};
  };

  void subscribe(ConnectionId connection, const zmq::message_t& message, std::string_view topic,
                 const OnChange& on_change);
  void cancel(ConnectionId connection, std::string_view topic, const OnChange& on_change);
  bool has_same_rights(const Subscriber& subscriber) const;
  void disconnect(ConnectionId connection);

  zmq::socket_t& socket_;
  PortGuard& port_;
  AccessControl& access_;
  SubscriptionBudget& budget_;
  std::map<ConnectionId, Subscriber> subscribers_;
  std::uint64_t checked_generation_ = 0;
  bool are_pipes_shifted_ = false;
  bool may_have_closed_ = false;  // some of subscribers_
};

}  // namespace dkv::runtime
