// The `watch` port: an XPUB on which clients watch keys by their prefix, with nothing but a SUB socket.
// It belongs to the watcher's thread, so that it costs no shard anything. A subscriber that does not read
// loses events, and notices: each event says how many there have been for each subscription that it matches.
// The format is in messages/README.md.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>
#include <zmq.hpp>

#include "actors/runtime/zmq/awaited.hpp"
#include "actors/runtime/zmq/shared.hpp"
#include "actors/runtime/zmq/socket/counted_message.hpp"
#include "actors/runtime/zmq/watch/watch_guard.hpp"

namespace dkv::runtime {

class WatchPort {
 public:
  WatchPort(zmq::context_t& context, Shared& shared);

  Result<void> bind();
  Awaited& awaited() { return awaited_; }

  /// One burst of subscriptions, for the node's watcher.
  void drain(std::vector<Envelope>& arrived);
  void publish(const WatchBroadcast& broadcast);
  /// Only if somebody has subscribed to its topic, so that older subscribers see nothing new.
  void publish_heartbeat(std::string_view unreachable);

  /// When tidy() is due.
  TimePoint tidy_at() const { return std::min(tidy_at_, recheck_at_); }
  /// Says again how many events there have been, where some have come since: the last of them may be lost.
  void tidy(TimePoint now);

 private:
  struct Subscription {
    SenderId sender = 0;       // the first subscriber, who is charged for unread events
    int topics = 0;            // that mean it ("" and "k" do), per subscriber if guarded
    std::uint64_t events = 0;  // published
    bool is_new = false;       // some since they were counted out
  };

  void take_unguarded(const zmq::message_t& message, const WatchGuard::OnChange& on_change);
  bool subscribe(const std::string& prefix, SenderId sender);
  bool unsubscribe(const std::string& prefix);
  SenderId count(std::string_view key);
  bool has_room(std::size_t bytes, SenderId sender) const;
  void send(std::string_view topic, std::string body, SenderId sender = 0);

  Shared& shared_;
  zmq::socket_t socket_;
  Awaited awaited_{socket_};
  SubscriptionBudget budget_{shared_};
  std::map<std::string, RevocableBudget::ClaimPtr>
      unguarded_topics_;  // that budget_ has accepted on an open port
  std::optional<WatchGuard> guard_;                                 // unless the port is open
  std::map<std::string, Subscription, std::less<>> subscriptions_;  // by prefix
  std::map<std::size_t, std::size_t> lengths_;                      // of their prefixes: how many have it
  std::vector<std::pair<std::size_t, std::uint64_t>> counts_;       // of one event; kept for its memory
  const BudgetPtr unread_ = shared_.options.budgets[MemoryUse::watch_events];
  int heartbeat_subscriptions_ = 0;
  TimePoint tidy_at_ = kNever;
  TimePoint recheck_at_ = kNever;
};

}  // namespace dkv::runtime
