// The way to one other node: a DEALER socket that is there while the two have something to say to each other.
// In a cluster of many nodes most pairs have nothing.
//
// It opens for the first message, which waits until the other node has answered the call, for a short time.
// Afterwards nothing is kept for a node that is away: it will ask again for what it misses. It closes when
// neither has said anything for a while, so that both close theirs.
//
// The system ends the connection when what was sent is not acknowledged in time. So nobody needs to send
// anything only to see whether the other node is still there.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "actors/runtime/zmq/peer/dialer.hpp"
#include "actors/runtime/zmq/peer/greeting.hpp"
#include "actors/runtime/zmq/peer/pieces.hpp"
#include "actors/runtime/zmq/socket/counted_message.hpp"

namespace dkv::runtime {

/// Whether the connection with this routing id was made for another node than `self`. That happens when nodes
/// swap addresses and DNS lags behind.
bool is_misdirected(std::string_view routing_id, NodeId self);

/// The number of the process that made the connection with this routing id, or kNoProcess.
std::uint64_t process_in(std::string_view routing_id);

class Link {
 public:
  /// Returns the first messages of a connection. They must include a greeting that asks for an answer.
  using Opening = std::function<std::vector<std::string>()>;

  /// `endpoint`: the `peer` of the other node, `to`. `process`: this node's, see PeerAdmission.
  Link(Dialer dialer, NodeId to, std::string endpoint, std::uint64_t process, Opening opening)
      : dialer_(std::move(dialer)),
        to_(to),
        endpoint_(std::move(endpoint)),
        process_(process),
        opening_(std::move(opening)) {}

  const std::string& endpoint() const { return endpoint_; }
  bool is_open() const { return is_open_; }
  void open(TimePoint now);
  void close();
  /// A lost connection is noticed by the next flush(), tidy() or call_now().
  bool is_connected() const;
  bool is_connecting() const { return connection_ && !is_connected(); }
  /// Ready when tidy() would notice a change of the connection. Null without one.
  Awaited* state_changes() { return connection_ ? &connection_->state_changes() : nullptr; }
  /// Connects at once if there is no connection, whatever earlier calls came to.
  void call_now(TimePoint now);

  /// Queues a message until flush(). False when it is lost: the node is away, or does not read.
  bool send(std::string bytes, TimePoint now);
  /// Passes the queued messages to libzmq together. Returns how many of them were lost.
  std::size_t flush();
  /// The other node said something.
  void heard(TimePoint now) { used_at_ = heard_at_ = now; }
  TimePoint heard_at() const { return heard_at_; }
  /// Every second or so, and more often while it calls.
  void tidy(TimePoint now);
  /// It was opened only a moment ago, and the other node has not answered yet.
  bool calls(TimePoint now) const { return is_open_ && now < waits_until_; }

  std::string node_name{};
  Greeting greeting{};
  PieceSender pieces{};
  TimePoint arrival_began{};  // of the message in `arriving`
  PieceReceiver arriving{};

 private:
  void refresh(TimePoint now);
  void reach(TimePoint now);
  void connect(TimePoint now);
  void disconnect();
  zmq::message_t to_message(std::string bytes) const;

  Dialer dialer_;
  NodeId to_;
  std::string endpoint_;
  std::uint64_t process_;
  Opening opening_;
  std::unique_ptr<OutgoingSocket> connection_;
  std::vector<zmq::message_t> batch_;  // for connection_, until flush()
  BudgetPtr unsent_ = make_budget();
  bool is_open_ = false;
  TimePoint waits_until_{};           // for the first connection
  std::vector<std::string> waiting_;  // what was said until then: a call that fails loses it
  TimePoint calls_again_at_{};
  Duration pause_{};  // between calls that nobody answers
  TimePoint used_at_{};
  TimePoint heard_at_{};
};

}  // namespace dkv::runtime
