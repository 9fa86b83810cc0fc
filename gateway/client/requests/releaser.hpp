// Decides which of a client's automatic idempotency numbers may be released (R27), and when to tell a shard.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <set>

#include "gateway/client/requests/batch.hpp"
#include "messages/ids.hpp"

namespace dkv::client {

class Releaser {
 public:
  /// A waiting put outlasts younger batches.
  void on_wait(const Batch& batch) { waiting_.insert(batch.once.number); }

  /// A request of a batch that got no reply may still arrive, so the batch's outcomes must stay.
  void on_end(const Batch& batch) {
    if (batch.wait) waiting_.erase(batch.once.number);
    const bool is_in_doubt =
        batch.replies != batch.flights.size() ||
        std::find(batch.unanswered.begin(), batch.unanswered.end(), true) != batch.unanswered.end();
    if (is_in_doubt) first_ = std::max(first_, batch.once.number + batch.operations.size());
  }

  /// Counts operations that were sent to the shard. Returns whether a release should follow them.
  bool is_due_after(ShardId shard, std::size_t operations) {
    std::size_t& sent = sent_[shard];
    sent += operations;
    if (sent < kOperationsPerRelease) return false;
    sent = 0;
    return true;
  }

  /// All batches with numbers below `end` have ended, except for waiting puts.
  Release releasable(std::uint64_t client_id, std::uint64_t end) const {
    if (!waiting_.empty()) end = std::min(end, *waiting_.begin());
    return {client_id, first_, std::max(first_, end)};
  }

 private:
  // A release costs about as much as ten operations of a batch.
  static constexpr std::size_t kOperationsPerRelease = 512;

  std::uint64_t first_ = 1;
  std::map<ShardId, std::size_t> sent_;  // operations since its last release
  std::set<std::uint64_t> waiting_;      // the numbers of waiting puts
};

}  // namespace dkv::client
