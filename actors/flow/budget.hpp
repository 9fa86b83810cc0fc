// A limited amount that many holders draw on: bytes, or a count. A budget only counts. It reads no clock and
// wakes nobody, so actors that use one stay deterministic. See README.md.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <utility>

#include "actors/flow/sender.hpp"

namespace dkv {

/// Thread-safe. The total is lock-free; only the holdings of senders other than 0 take a lock.
class Budget {
 public:
  static constexpr std::uint64_t kUnlimited = UINT64_MAX;

  struct Holder {
    SenderId sender = 0;
    std::uint64_t amount = 0;
  };

  explicit Budget(std::uint64_t limit) : limit_(limit) {}

  /// Existing reservations stay.
  void set_limit(std::uint64_t limit) { limit_ = limit; }
  std::uint64_t limit() const { return limit_; }
  /// May exceed the limit.
  std::uint64_t used() const { return used_; }
  std::uint64_t available() const {
    const std::uint64_t all = limit();
    return all == kUnlimited ? all : all - std::min(all, used());
  }

  std::uint64_t held_by(SenderId sender) const;
  /// Of equal holders, the lowest id. Zeros if no sender holds anything. It visits every holder.
  Holder largest_holder() const;
  /// Who must give way so that `sender` gets `amount` more: the largest holder, if it holds more than
  /// `sender` then would. Otherwise 0.
  SenderId who_gives_way(SenderId sender, std::uint64_t amount) const;

  // For the node's status and metrics. Whoever queues or refuses requests for this budget reports them here.

  void add_waiting(std::int64_t change) { waiting_ += static_cast<std::uint64_t>(change); }
  std::uint64_t waiting() const { return waiting_; }
  /// A request was refused or ended, because the budget was used up.
  void note_refusal() { ++refusals_; }
  std::uint64_t refusals() const { return refusals_; }

 private:
  friend class Reservation;

  /// A negative change wraps around.
  void change_holding(SenderId sender, std::uint64_t change);

  std::atomic<std::uint64_t> limit_;
  std::atomic<std::uint64_t> used_ = 0;
  std::atomic<std::uint64_t> waiting_ = 0;
  std::atomic<std::uint64_t> refusals_ = 0;
  mutable std::mutex mutex_;                    // guards holdings_
  std::map<SenderId, std::uint64_t> holdings_;  // none is 0
};

using BudgetPtr = std::shared_ptr<Budget>;
BudgetPtr make_budget(std::uint64_t limit = Budget::kUnlimited);

/// What one sender holds of one budget, until this is destroyed. It keeps the budget alive. Not thread-safe.
class Reservation {
 public:
  /// Has no budget, and cannot grow. The same holds after a move.
  Reservation() = default;
  /// Takes `amount` as set() does.
  explicit Reservation(BudgetPtr budget, SenderId sender = 0, std::uint64_t amount = 0)
      : budget_(std::move(budget)), sender_(sender) {
    set(amount);
  }
  Reservation(Reservation&& other) noexcept
      : budget_(std::move(other.budget_)), sender_(other.sender_), amount_(std::exchange(other.amount_, 0)) {}
  Reservation& operator=(Reservation&& other) noexcept {
    release();
    budget_ = std::move(other.budget_);
    sender_ = other.sender_;
    amount_ = std::exchange(other.amount_, 0);
    return *this;
  }
  ~Reservation() { release(); }

  /// Whether it holds anything.
  explicit operator bool() const { return amount_ != 0; }
  std::uint64_t amount() const { return amount_; }
  SenderId sender() const { return sender_; }
  const BudgetPtr& budget() const { return budget_; }

  /// Grows to at least `amount`, or returns false and changes nothing. The only reservation of a budget may
  /// exceed a limit above 0, so that the largest request can always run.
  [[nodiscard]] bool try_grow_to(std::uint64_t amount);
  /// For what is already in use. It may overdraw the budget.
  void set(std::uint64_t amount) {
    if (amount == amount_) return;
    const std::uint64_t change = amount - std::exchange(amount_, amount);  // may wrap around
    budget_->used_ += change;
    if (sender_ != 0) budget_->change_holding(sender_, change);
  }
  void add(std::uint64_t amount) { set(amount_ + amount); }
  void remove(std::uint64_t amount) { set(amount_ - amount); }
  /// It keeps its budget and sender, and may grow again.
  void release() {
    if (amount_ != 0 && budget_) set(0);  // GCC cannot tell that the first implies the second
  }

 private:
  BudgetPtr budget_;
  SenderId sender_ = 0;
  std::uint64_t amount_ = 0;
};

}  // namespace dkv
