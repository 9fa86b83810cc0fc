// Who holds the server's connections. A lone sender may have the whole limit. Beyond it there are a few spare
// slots, which only senders with few connections get.
#pragma once

#include <cstddef>

#include "actors/flow/budget.hpp"

namespace dkv::http {

/// Thread-safe.
struct ConnectionSlots {
  /// The spare slots take descriptors that the node keeps for itself, as spools do.
  static constexpr std::size_t kConnectionsPerSpare = 32;

  explicit ConnectionSlots(std::size_t limit)
      : all(make_budget()), spare(make_budget(limit / kConnectionsPerSpare)) {}

  const BudgetPtr all;  // by sender
  const BudgetPtr spare;
};

/// That of one connection.
class ConnectionSlot {
 public:
  explicit ConnectionSlot(const ConnectionSlots& slots) : held_(slots.all), spare_(slots.spare) {}

  void set_sender(SenderId sender) { held_ = Reservation(held_.budget(), sender, 1); }
  /// Whether its sender has few connections. Takes a lock.
  bool is_light() const { return held_.budget()->held_by(held_.sender()) <= spare_.budget()->limit(); }

  bool is_spare() const { return static_cast<bool>(spare_); }
  /// Returns false if none is free.
  bool take_spare() { return spare_.try_grow_to(1); }
  void release_spare() { spare_.release(); }

 private:
  Reservation held_;
  Reservation spare_;
};

}  // namespace dkv::http
