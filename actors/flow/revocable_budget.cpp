#include "actors/flow/revocable_budget.hpp"

#include <iterator>

namespace dkv {

RevocableBudget::Claim::~Claim() {
  const std::lock_guard lock(owner_.mutex_);
  owner_.entries_.erase(key_);
}

bool RevocableBudget::Claim::is_revoked() const {
  const std::lock_guard lock(owner_.mutex_);
  return !owner_.entries_.contains(key_);
}

RevocableBudget::ClaimPtr RevocableBudget::claim(SenderId sender, std::uint64_t amount, OnRevoked on_revoked,
                                                 IfAlone if_alone) {
  ClaimPtr granted;
  std::vector<OnRevoked> revoked;
  {
    const std::lock_guard lock(mutex_);
    Reservation held(budget_, sender);
    if (if_alone == IfAlone::overdraw && budget_->held_by(sender) == budget_->used()) held.set(amount);
    if (make_room(held, amount, revoked)) {
      const std::pair key(sender, ++last_number_);
      granted = std::make_unique<Claim>(*this, key);
      entries_.emplace(key, Entry{std::move(held), std::move(on_revoked)});
    }
  }
  for (const OnRevoked& notify : revoked) notify();
  return granted;
}

/// Requires the mutex.
bool RevocableBudget::make_room(Reservation& held, std::uint64_t amount, std::vector<OnRevoked>& revoked) {
  while (!held.try_grow_to(amount)) {
    budget_->note_refusal();
    const SenderId largest = budget_->who_gives_way(held.sender(), amount);
    if (largest == 0) return false;
    const auto newest = std::prev(entries_.upper_bound({largest, UINT64_MAX}));
    revoked.push_back(std::move(newest->second.on_revoked));
    entries_.erase(newest);
  }
  return true;
}

}  // namespace dkv
