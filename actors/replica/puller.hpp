// A replica's one open request for events from the primary's log. An unanswered pull is repeated unchanged
// with a growing timeout, so that a slow answer still counts.
#pragma once

#include <algorithm>
#include <cstdint>

#include "actors/replica/replica_state.hpp"

namespace dkv {

class Puller {
 public:
  explicit Puller(ReplicaState& state) : state_(state) {}

  void want(bool is_wanted = true) { is_wanted_ = is_wanted; }
  /// The next pull is sent at `time` at the earliest.
  void schedule(TimePoint time) { due_at_ = time; }
  /// kNever if no pull is wanted or open.
  TimePoint due_at() const { return is_wanted_ || is_open() ? due_at_ : kNever; }

  /// Asks for the events after `head`, whose epoch has this name.
  void send(Position head, std::uint64_t name, TimePoint now, Effects& out) {
    if (is_open() && from_ == head) {
      timeout_ = std::min<Duration>(2 * timeout_, kLastTimeout);
    } else {
      request_ = state_.next_request++;
      from_ = head;
      asked_at_ = now;
      timeout_ = kFirstTimeout;
    }
    is_wanted_ = false;
    due_at_ = now + timeout_;
    out.send(state_.primary, peer::PullRequest{state_.self.shard, state_.options.process, request_, head,
                                               kMaxPullBytes, name});
  }
  /// R5: it answers this process's open pull.
  bool awaits(const peer::PullReply& reply) const {
    return is_open() && reply.process == state_.options.process && reply.request == request_;
  }
  /// No reply is awaited any more.
  void close() { request_ = 0; }
  /// The position that the last pull named.
  Position from() const { return from_; }
  /// When that pull was first sent.
  TimePoint asked_at() const { return asked_at_; }

 private:
  static constexpr Duration kFirstTimeout = 300ms;
  static constexpr Duration kLastTimeout = 2s;

  bool is_open() const { return request_ != 0; }

  ReplicaState& state_;
  bool is_wanted_ = false;
  std::uint64_t request_ = 0;
  Position from_;
  TimePoint asked_at_{};
  Duration timeout_{};
  TimePoint due_at_{};
};

}  // namespace dkv
