// Counts the values that shards have read for a request, against a total that many requests share. Each shard
// bounds only its own replies, so without this a request for several shards holds a largest value from each.
#pragma once

#include <atomic>
#include <cstddef>
#include <memory>
#include <utility>
#include <vector>

#include "messages/operation.hpp"

namespace dkv {

/// One request's part of the total, until the charge is destroyed. Thread-safe: the parts of a request
/// share it.
class ReadCharge {
 public:
  using Total = std::atomic<std::size_t>;

  ReadCharge(std::shared_ptr<Total> total, std::size_t max_bytes)
      : total_(std::move(total)), max_bytes_(max_bytes) {}
  ~ReadCharge() { *total_ -= bytes_; }
  ReadCharge(const ReadCharge&) = delete;
  ReadCharge& operator=(const ReadCharge&) = delete;

  /// If so, the shard answers refusal() and executes nothing. The total exceeds its limit by at most one
  /// reply for each request thread.
  bool is_exhausted() const { return *total_ >= max_bytes_; }
  static Error refusal() { return {Errc::overloaded, "too many large values are being read; retry shortly"}; }

  void add(const std::vector<OperationResult>& results) {
    std::size_t bytes = 0;
    for (const OperationResult& result : results) bytes += result.value.size();
    if (bytes == 0) return;
    bytes_ += bytes;
    *total_ += bytes;
  }

 private:
  const std::shared_ptr<Total> total_;
  const std::size_t max_bytes_;
  Total bytes_ = 0;
};

}  // namespace dkv
