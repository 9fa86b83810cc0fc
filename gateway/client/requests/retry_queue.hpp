// Shares that wait to be sent again. The pause doubles with each setback of a batch, and varies, so that the
// clients of a recovering shard do not return in step.
#pragma once

#include <map>
#include <string>

#include "gateway/client/requests/flight_table.hpp"
#include "gateway/client/requests/pending_batches.hpp"

namespace dkv::client {

class RetryQueue {
 public:
  enum class When : std::uint8_t {
    at_once,
    after_pause,
    /// After a pause too, for a write that has certainly not been executed. It is not sent just before the
    /// batch's end, where a missing reply would make its outcome unknown.
    after_refusal,
  };

  RetryQueue(PendingBatches& batches, std::uint64_t seed) : batches_(batches), random_(seed) {}

  /// For a paced batch even `at_once` takes a moment, so that its shares take turns.
  void add(Batch& batch, const Share& share, When when);
  /// Adds the unfinished operations of the flight, with `problem` as their last failure. Requires that the
  /// flight was not executed, or is repeatable.
  void add_all(const Flight& flight, const std::string& problem, When when);

  Time next_due() const { return shares_.empty() ? Time::max() : shares_.begin()->first; }
  /// Requires a share. Its batch may have completed.
  Share take_next() { return shares_.extract(shares_.begin()).mapped(); }

 private:
  std::chrono::milliseconds pause(std::uint32_t setbacks);

  PendingBatches& batches_;
  std::uint64_t random_;
  std::multimap<Time, Share> shares_;
};

}  // namespace dkv::client
