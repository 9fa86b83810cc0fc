// The reservation for the values that shards have read for one request. Each shard bounds only its own
// replies, so without this a request for several shards holds a largest value from each.
#pragma once

#include <cstddef>
#include <mutex>
#include <utility>
#include <vector>

#include "actors/flow/budget.hpp"
#include "messages/operation.hpp"

namespace dkv {

/// Thread-safe: the parts of a request share it.
class ReadCharge {
 public:
  ReadCharge(BudgetPtr budget, SenderId sender) : values_(std::move(budget), sender) {}

  /// If so, the shard answers refuse() and executes nothing. The budget is overdrawn by at most one reply for
  /// each request thread.
  bool is_exhausted() const { return values_.budget()->available() == 0; }
  Error refuse() const {
    values_.budget()->note_refusal();
    return {Errc::overloaded, "too many large values are being read; retry shortly"};
  }

  void add(const std::vector<OperationResult>& results) {
    std::size_t bytes = 0;
    for (const OperationResult& result : results) bytes += result.value.size();
    if (bytes == 0) return;
    const std::lock_guard lock(mutex_);
    values_.add(bytes);
  }

 private:
  std::mutex mutex_;  // guards the amount of values_
  Reservation values_;
};

}  // namespace dkv
