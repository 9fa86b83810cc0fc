// Limits the connections that watches and waiting requests keep. A lone sender may have all slots. When
// another needs one, the newest watch or wait of the largest holder ends.
#pragma once

#include <algorithm>
#include <cstddef>
#include <memory>
#include <utility>

#include "actors/flow/revocable_budget.hpp"

namespace dkv::http {

/// A watch counts against two limits. Only the first refuses a lone sender.
struct WatchSlot {
  RevocableBudget::ClaimPtr among_watches;
  RevocableBudget::ClaimPtr among_all;

  bool is_revoked() const { return among_watches->is_revoked() || among_all->is_revoked(); }
};

/// Thread-safe.
class WaitSlots {
 public:
  WaitSlots(std::size_t max_connections, std::size_t max_watches)
      : all_(make_budget(max_connections - max_connections / kSpareConnectionsShare)),
        watches_(make_budget(max_watches)) {}

  /// Call it before the first claim.
  void on_watch_revoked(RevocableBudget::OnRevoked notify) { on_watch_revoked_ = std::move(notify); }

  /// These two return null if the sender gets no slot.
  RevocableBudget::ClaimPtr claim_wait(SenderId sender, RevocableBudget::OnRevoked on_revoked) {
    return all_.claim(sender, 1, std::move(on_revoked));
  }
  std::shared_ptr<WatchSlot> claim_watch(SenderId sender) {
    auto slot = std::make_shared<WatchSlot>();
    slot->among_watches = watches_.claim(sender, 1, on_watch_revoked_);
    if (slot->among_watches)
      slot->among_all = all_.claim(sender, 1, on_watch_revoked_, RevocableBudget::IfAlone::overdraw);
    return slot->among_all ? slot : nullptr;
  }

  const BudgetPtr& budget_of_all() const { return all_.budget(); }
  const BudgetPtr& budget_of_watches() const { return watches_.budget(); }
  std::size_t watches() const { return watches_.used(); }
  std::size_t waits() const {
    const std::size_t all = all_.used();
    return all - std::min(all, watches());
  }

 private:
  /// One connection in so many is left to other requests.
  static constexpr std::size_t kSpareConnectionsShare = 10;

  RevocableBudget all_;
  RevocableBudget watches_;
  RevocableBudget::OnRevoked on_watch_revoked_;
};

}  // namespace dkv::http
