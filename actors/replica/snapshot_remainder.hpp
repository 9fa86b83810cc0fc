// Reads ahead in a snapshot that has paused for lack of room, to learn how much of it remains. It writes
// nothing.
#pragma once

#include <cstdint>
#include <string>

#include "actors/runtime/time.hpp"
#include "messages/peer/peer.hpp"

namespace dkv {

class SnapshotRemainder {
 public:
  /// Starts with the chunk that did not fit. It asks for the next one at `start`.
  SnapshotRemainder(const peer::SnapshotReply& first, TimePoint start) { count(first, start); }

  TimePoint due_at() const { return is_complete() ? kNever : due_at_; }
  /// The next request, or the unanswered one again. A new one takes its number from `next_request`.
  peer::SnapshotRequest ask(ShardId shard, std::uint64_t process, std::uint64_t& next_request, TimePoint now);
  bool awaits(std::uint64_t request) const { return request_ != 0 && request == request_; }
  /// Takes a successful reply. The next request is due at `next`.
  void count(const peer::SnapshotReply& reply, TimePoint next);
  bool is_complete() const { return next_key_.empty(); }
  /// Of the records so far.
  std::uint64_t bytes() const { return bytes_; }

 private:
  std::string next_key_;
  TimePoint due_at_;
  std::uint64_t request_ = 0;  // the unanswered one, or 0
  std::uint64_t bytes_ = 0;
};

}  // namespace dkv
