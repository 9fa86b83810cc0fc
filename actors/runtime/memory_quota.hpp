// Memory that several holders take from one limit. It only counts: each holder decides what to do without
// room.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <memory>
#include <utility>

namespace dkv {

/// At first there is no limit. Thread-safe.
class MemoryQuota {
 public:
  void set_limit(std::uint64_t bytes) { limit_ = bytes; }
  std::uint64_t limit() const { return limit_; }
  /// May exceed the limit.
  std::uint64_t used() const { return used_; }
  std::uint64_t room() const {
    const std::uint64_t bytes = limit();
    return bytes == UINT64_MAX ? bytes : bytes - std::min(bytes, used());
  }

 private:
  friend class MemoryCharge;
  std::atomic<std::uint64_t> limit_{UINT64_MAX};
  std::atomic<std::uint64_t> used_{0};
};

/// What one holder has taken, until this is destroyed. Not thread-safe.
class MemoryCharge {
 public:
  /// The first `exempt` bytes do not count against the quota.
  explicit MemoryCharge(std::shared_ptr<MemoryQuota> quota, std::uint64_t exempt = 0)
      : quota_(std::move(quota)), exempt_(exempt) {}
  ~MemoryCharge() { set(0); }
  MemoryCharge(MemoryCharge&& other) noexcept
      : quota_(std::move(other.quota_)), exempt_(other.exempt_), bytes_(std::exchange(other.bytes_, 0)) {}

  void set(std::uint64_t bytes) {
    const std::uint64_t before = std::exchange(bytes_, bytes);
    if (bytes != before) quota_->used_ += std::max(bytes, exempt_) - std::max(before, exempt_);  // may wrap
  }
  void add(std::uint64_t bytes) { set(bytes_ + bytes); }
  void remove(std::uint64_t bytes) { set(bytes_ - bytes); }
  std::uint64_t bytes() const { return bytes_; }
  const MemoryQuota& quota() const { return *quota_; }

 private:
  std::shared_ptr<MemoryQuota> quota_;
  std::uint64_t exempt_;
  std::uint64_t bytes_ = 0;
};

}  // namespace dkv
