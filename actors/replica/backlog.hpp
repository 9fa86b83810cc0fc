// Reads ahead in the primary's log for a replica that has no room to store it, and estimates how much those
// events would grow or shrink the replica. It writes nothing.
#pragma once

#include <algorithm>
#include <optional>
#include <unordered_map>
#include <utility>

#include "actors/store/shard_copy.hpp"

namespace dkv {

class Backlog {
 public:
  /// Starts after the event `head`, at the time `start`. Its table of keys stays within `memory`.
  Backlog(Position head, TimePoint start, BudgetPtr memory)
      : read_upto_(head), due_at_(start), memory_(std::move(memory)) {}

  TimePoint due_at() const { return due_at_; }
  /// The next request, or the unanswered one again. A new one takes its number from `next_request`.
  peer::PullRequest ask(ShardId shard, std::uint64_t process, std::uint64_t& next_request, TimePoint now);
  bool awaits(std::uint64_t request) const { return request_ != 0 && request == request_; }
  /// Counts the committed events of a successful reply. `copy` gives the sizes of the records they replace.
  void take(const peer::PullReply& reply, ShardCopy& copy, TimePoint now);
  /// All committed events are counted, and they free enough that a snapshot fits where the replica is now.
  bool shrinks_copy(const ShardMeasures& sizes, bool compresses) const;
  /// What the events up to last() add to the replica, or 0. Nothing until all committed events are counted.
  std::optional<std::uint64_t> growth() const {
    if (!is_complete_) return std::nullopt;
    return static_cast<std::uint64_t>(std::max<std::int64_t>(growth_bytes_, 0));
  }
  Seq last() const { return read_upto_.seq; }

 private:
  void count(const Event& event, ShardCopy& copy);

  Position read_upto_;
  TimePoint due_at_;
  Reservation memory_;
  DiskWait disk_;
  std::uint64_t request_ = 0;  // the unanswered one, or 0
  bool is_complete_ = false;
  std::int64_t growth_bytes_ = 0;
  std::unordered_map<std::size_t, std::int64_t> growth_by_key_;  // by the key's hash; no zeros
};

}  // namespace dkv
