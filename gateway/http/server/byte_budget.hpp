// Bytes that the connections of a server may hold at once between them, for one purpose. Who wants many takes
// a share first, or else waits in the RoomQueue: memory is bounded however many connections there are.
// Lock-free; the budget must outlive its shares.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <utility>

namespace dkv::http {

/// A body, or an answer's, up to this size is not worth counting: heads may be as large.
inline constexpr std::size_t kSmallBytes = std::size_t{64} << 10;

class ByteBudget {
 public:
  /// The state of the budget's queue.
  enum class Demand : std::uint8_t {
    none,
    waiting,  ///< only small amounts may pass the queue
    stalled,  ///< nothing may pass it, and slow transfers should give their shares back
  };

  /// Bytes taken, given back when it ends. It belongs to one budget at a time.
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

    explicit operator bool() const { return budget_ != nullptr; }
    /// Whether others have been waiting for its budget for a while.
    bool is_wanted() const { return budget_ != nullptr && budget_->demand_ == Demand::stalled; }

    /// Grows to at least `bytes`, or to the whole budget if that is less. Returns false if too few bytes are
    /// left, or if it is the turn of the queue.
    bool cover(ByteBudget& budget, std::size_t bytes) { return grow(budget, bytes, budget.is_open_to(bytes)); }
    /// The same, but ahead of the queue.
    bool cover_in_turn(ByteBudget& budget, std::size_t bytes) { return grow(budget, bytes, true); }
    /// For memory that is already in use. It may overdraw the budget.
    void resize(ByteBudget& budget, std::size_t bytes) {
      if (budget_ != &budget) release();
      budget.used_ += bytes - std::exchange(bytes_, bytes);
      budget_ = &budget;
    }
    void release() {
      if (budget_ != nullptr) std::exchange(budget_, nullptr)->used_ -= std::exchange(bytes_, 0);
    }

   private:
    bool grow(ByteBudget& budget, std::size_t bytes, bool may_take) {
      if (budget_ != &budget) release();
      bytes = std::min(bytes, budget.capacity_);
      if (bytes <= bytes_) return true;
      if (!may_take || !budget.take(bytes - bytes_)) return false;
      budget_ = &budget;
      bytes_ = bytes;
      return true;
    }

    ByteBudget* budget_ = nullptr;
    std::size_t bytes_ = 0;
  };

  /// Shares up to `passing_bytes` may pass a queue that is moving.
  explicit ByteBudget(std::size_t bytes, std::size_t passing_bytes = 0)
      : capacity_(bytes), passing_bytes_(passing_bytes) {}

  void set_demand(Demand demand) { demand_ = demand; }

 private:
  bool is_open_to(std::size_t bytes) const {
    const Demand demand = demand_;
    return demand == Demand::none || (demand == Demand::waiting && bytes <= passing_bytes_);
  }
  bool take(std::size_t bytes) {
    std::size_t used = used_;
    while (used + bytes <= capacity_) {
      if (used_.compare_exchange_weak(used, used + bytes)) return true;
    }
    return false;
  }

  const std::size_t capacity_;
  const std::size_t passing_bytes_;
  std::atomic<std::size_t> used_{0};
  std::atomic<Demand> demand_{Demand::none};
};

/// The share that a request must wait for.
struct Need {
  explicit operator bool() const { return budget != nullptr; }

  ByteBudget* budget = nullptr;  // null: none
  std::size_t bytes = 0;
};

}  // namespace dkv::http
