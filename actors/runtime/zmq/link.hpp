// The way to one other node: a connection that is there while the two have something to say to each other. In
// a cluster of many nodes most pairs have nothing.
//
// It opens for the first message, which waits until the other node has answered the call, for a short time.
// Afterwards nothing is kept for a node that is away: it will ask again for what it misses. It closes when
// neither has said anything for a while, so that both close theirs.
//
// The system ends the connection when what was sent is not acknowledged in time. So nobody needs to send
// anything only to see whether the other node is still there.
#pragma once

#include <string>
#include <vector>

#include "actors/runtime/zmq/connections.hpp"
#include "actors/runtime/zmq/greeting.hpp"
#include "actors/runtime/zmq/pieces.hpp"

namespace dkv::runtime {

class Link {
 public:
  /// `endpoint`: the other node's `peer`.
  /// `introduction` must outlive the link. Unless empty, it is the first message on each connection.
  Link(Connections& nodes, std::string endpoint, const std::string& introduction)
      : nodes_(nodes), endpoint_(std::move(endpoint)), introduction_(introduction) {}

  const std::string& endpoint() const { return endpoint_; }
  bool is_open() const { return is_open_; }
  void open(TimePoint now);
  void close();
  bool is_connected() const;
  /// Connects at once if there is no connection, whatever earlier calls came to.
  void call_now(TimePoint now);

  /// Never waits. False when it is lost: the node is away, or does not read.
  bool send(std::string bytes, TimePoint now);
  /// The other node said something.
  void heard(TimePoint now) { used_at_ = now; }
  /// Every second or so, and more often while it calls.
  void tidy(TimePoint now);
  /// It was opened only a moment ago, and the other node has not answered yet.
  bool calls(TimePoint now) const { return is_open_ && now < waits_until_; }

  Greeting greeting{};
  PieceSender pieces{};
  PieceReceiver arriving{};

 private:
  const Connection* reach(TimePoint now);

  Connections& nodes_;
  std::string endpoint_;
  const std::string& introduction_;
  Connections::Number connection_ = 0;
  bool is_open_ = false;
  TimePoint waits_until_{};           // for the first connection
  std::vector<std::string> waiting_;  // what was said until then: a call that fails loses it
  TimePoint calls_again_at_{};
  Duration pause_{};  // between calls that nobody answers
  TimePoint used_at_{};
};

}  // namespace dkv::runtime
