#include "actors/flow/budget.hpp"

namespace dkv {

BudgetPtr make_budget(std::uint64_t limit) { return std::make_shared<Budget>(limit); }

std::uint64_t Budget::held_by(SenderId sender) const {
  const std::lock_guard lock(mutex_);
  const auto found = holdings_.find(sender);
  return found == holdings_.end() ? 0 : found->second;
}

Budget::Holder Budget::largest_holder() const {
  const std::lock_guard lock(mutex_);
  Holder largest;
  for (const auto& [sender, amount] : holdings_) {
    if (amount > largest.amount) largest = {sender, amount};
  }
  return largest;
}

SenderId Budget::who_gives_way(SenderId sender, std::uint64_t amount) const {
  const Holder largest = largest_holder();
  return largest.sender != sender && largest.amount > held_by(sender) + amount ? largest.sender : 0;
}

void Budget::change_holding(SenderId sender, std::uint64_t change) {
  const std::lock_guard lock(mutex_);
  const auto holding = holdings_.try_emplace(sender).first;
  holding->second += change;
  if (holding->second == 0) holdings_.erase(holding);
}

bool Reservation::try_grow_to(std::uint64_t amount) {
  if (amount <= amount_) return true;
  const std::uint64_t more = amount - amount_;
  const std::uint64_t limit = budget_->limit();
  std::uint64_t used = budget_->used();
  while (used + more <= limit || (used == amount_ && limit != 0)) {
    if (!budget_->used_.compare_exchange_weak(used, used + more)) continue;
    amount_ = amount;
    if (sender_ != 0) budget_->change_holding(sender_, more);
    return true;
  }
  return false;
}

}  // namespace dkv
