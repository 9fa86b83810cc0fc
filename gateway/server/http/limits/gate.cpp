#include "gateway/server/http/limits/gate.hpp"

#include <algorithm>

namespace dkv::http {

void Gate::bind(Reservation& held, SenderId sender) const {
  if (held.budget() != budget_ || !held) held = Reservation(budget_, sender);
}

[[gnu::noinline]] bool Gate::reserve(Reservation& held, SenderId sender, std::size_t amount) const {
  bind(held, sender);
  const Demand demand = demand_;
  const bool is_open = demand == Demand::none || (demand == Demand::waiting && amount <= options_.passing);
  amount = std::min<std::size_t>(amount, budget_->limit());
  return amount <= held.amount() || (is_open && held.try_grow_to(amount));
}

Reservation Gate::reserve_in_turn(SenderId sender, std::size_t amount) const {
  Reservation held(budget_, sender);
  amount = std::min<std::size_t>(amount, budget_->limit());
  if (held.try_grow_to(amount)) return held;
  if (budget_->used() + amount <= budget_->limit() + options_.spare && budget_->held_by(sender) == 0)
    held.set(amount);
  return held;
}

[[gnu::noinline]] void Gate::count(Reservation& held, SenderId sender, std::size_t amount) const {
  bind(held, sender);
  held.set(amount);
}

}  // namespace dkv::http
