// A budget for what clients keep for long, such as watches and waits. A lone sender may use all of it. When
// another sender needs some, the largest holder's newest claims are revoked.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "actors/flow/budget.hpp"

namespace dkv {

/// Thread-safe. It must outlive its claims.
class RevocableBudget {
 public:
  /// Tells a claim's owner to end what it holds. It runs within another sender's claim(), on that thread and
  /// without a lock. On another thread, the claim may have been destroyed meanwhile.
  using OnRevoked = std::function<void()>;

  /// Counts against the budget until it is destroyed or revoked.
  class Claim {
   public:
    Claim(RevocableBudget& owner, std::pair<SenderId, std::uint64_t> key)
        : owner_(owner), key_(std::move(key)) {}
    ~Claim();
    Claim(const Claim&) = delete;
    Claim& operator=(const Claim&) = delete;

    bool is_revoked() const;

   private:
    RevocableBudget& owner_;
    const std::pair<SenderId, std::uint64_t> key_;
  };
  using ClaimPtr = std::unique_ptr<Claim>;

  /// What happens at the limit to a sender that holds everything.
  enum class IfAlone : std::uint8_t { refuse, overdraw };

  /// Requires that nothing else draws on `budget`.
  explicit RevocableBudget(BudgetPtr budget) : budget_(std::move(budget)) {}

  /// Null if the amount does not fit, and nobody holds more than `sender` then would.
  ClaimPtr claim(SenderId sender, std::uint64_t amount, OnRevoked on_revoked,
                 IfAlone if_alone = IfAlone::refuse);
  std::uint64_t used() const { return budget_->used(); }
  const BudgetPtr& budget() const { return budget_; }

 private:
  struct Entry {
    Reservation held;
    OnRevoked on_revoked;
  };

  bool make_room(Reservation& held, std::uint64_t amount, std::vector<OnRevoked>& revoked);

  const BudgetPtr budget_;
  std::mutex mutex_;                                             // guards the rest
  std::map<std::pair<SenderId, std::uint64_t>, Entry> entries_;  // by sender, oldest first
  std::uint64_t last_number_ = 0;
};

}  // namespace dkv
