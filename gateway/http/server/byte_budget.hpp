// Bytes that the connections of a server may hold at once between them, for one purpose. Who wants many
// takes a share first, and is refused when there is none: memory is bounded however many connections there
// are. Lock-free while nobody waits; the budget must outlive its shares.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <mutex>
#include <optional>
#include <utility>

namespace dkv::http {

/// A body, or an answer's, up to this size is not worth counting: heads may be as large.
inline constexpr std::size_t kSmallBytes = std::size_t{64} << 10;
/// How long a request waits for others to return their shares.
inline constexpr std::chrono::milliseconds kRoomTimeout{250};

class ByteBudget {
 public:
  /// Bytes taken, given back when it ends.
  class Share {
   public:
    Share() = default;
    Share(Share&& other) noexcept
        : budget_(std::exchange(other.budget_, nullptr)), bytes_(std::exchange(other.bytes_, 0)) {}
    Share& operator=(Share&& other) noexcept {
      std::swap(budget_, other.budget_);
      std::swap(bytes_, other.bytes_);
      other.release();
      return *this;
    }
    ~Share() { release(); }
    /// Returns false if fewer bytes are left. Requires an empty share, or one of `budget`.
    bool grow(ByteBudget& budget, std::size_t bytes) {
      auto more = budget.take(bytes);
      if (!more) return false;
      bytes_ = (budget_ != nullptr ? bytes_ : 0) + bytes;
      budget_ = std::exchange(more->budget_, nullptr);
      return true;
    }
    void release() {
      if (budget_) std::exchange(budget_, nullptr)->give_back(bytes_);
    }

   private:
    friend class ByteBudget;
    Share(ByteBudget& budget, std::size_t bytes) : budget_(&budget), bytes_(bytes) {}

    ByteBudget* budget_ = nullptr;
    std::size_t bytes_ = 0;
  };

  explicit ByteBudget(std::size_t bytes) : left_(bytes) {}
  /// Nothing when fewer bytes are left.
  std::optional<Share> take(std::size_t bytes) {
    auto left = left_.load();
    while (left >= bytes) {
      if (left_.compare_exchange_weak(left, left - bytes)) return Share(*this, bytes);
    }
    return std::nullopt;
  }
  /// The same, but others may have given back enough within `patience`.
  std::optional<Share> take_within(std::size_t bytes, std::chrono::milliseconds patience) {
    auto share = take(bytes);
    if (share) return share;
    std::unique_lock lock(mutex_);
    ++waiting_;
    given_back_.wait_for(lock, patience, [&] { return (share = take(bytes)).has_value(); });
    --waiting_;
    return share;
  }

 private:
  /// Whoever begins to wait now sees these bytes, or is seen here.
  void give_back(std::size_t bytes) {
    left_ += bytes;
    if (waiting_ == 0) return;
    const std::lock_guard lock(mutex_);
    given_back_.notify_all();
  }

  std::atomic<std::size_t> left_;
  std::atomic<std::size_t> waiting_{0};
  std::mutex mutex_;
  std::condition_variable given_back_;
};

}  // namespace dkv::http
