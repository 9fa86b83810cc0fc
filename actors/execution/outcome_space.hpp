// Counts the disk space that each sender's outcomes take, and tells when a sender must wait for its own to
// expire. See "Space for outcomes" in README.md.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <span>

#include "actors/execution/inherited_outcomes.hpp"
#include "actors/execution/primary_state.hpp"
#include "actors/flow/budget.hpp"
#include "messages/once.hpp"
#include "messages/rpc.hpp"

namespace dkv {

/// Shared by the primaries of a node. They have no limits of their own, since the free space changes.
struct OutcomeBudgets {
  BudgetPtr senders = make_budget();
  BudgetPtr groups = make_budget();  // of a large holder's keys
  BudgetPtr inherited =
      make_budget();  // from before a restart or a failover; they count for the largest holder
};

class OutcomeSpace {
 public:
  static constexpr const char* kRefusal =
      "the stored results of this sender's idempotent writes are filling the disk; retry when older ones "
      "have "
      "expired, which takes about ten minutes";

  /// `state` must outlive it. An outcome is kept for `retention`.
  OutcomeSpace(PrimaryState& state, OutcomeBudgets budgets, Duration retention);

  /// Call it before the outcome of these operations is written.
  void add(SenderId sender, OnceId id, std::span<const Operation> operations,
           std::span<const OperationResult> results, TimePoint now);
  /// Whether the request would add outcomes for which its sender has no space. Never true of a retry.
  bool refuses(SenderId sender, const rpc::Request& request, TimePoint now) const {
    return request.client_id != 0 && budgets_.groups->used() != 0 && lacks_space(sender, request, now);
  }
  /// Counts inherited outcomes, and forgets expired ones. Call it each turn while the primary serves.
  void tick(TimePoint now) {
    if (now >= updates_at_) update(now);
  }
  TimePoint wake_at() const { return is_counting_ ? updates_at_ : kNever; }

 private:
  /// The outcomes that were written in one part of the retention time.
  struct Period {
    TimePoint ends_at;
    std::map<SenderId, Reservation> senders{};
    std::map<SenderId, Reservation> groups{};
  };

  void update(TimePoint now);
  std::uint64_t sender_limit() const;
  bool lacks_space(SenderId sender, const rpc::Request& request, TimePoint now) const;
  bool is_exempt(const rpc::Request& request, TimePoint now) const;

  PrimaryState& state_;
  OutcomeBudgets budgets_;
  Duration retention_;
  std::deque<Period> periods_;
  std::optional<InheritedOutcomes> inherited_;
  TimePoint inherited_until_ = kNever;  // until the first tick
  TimePoint updates_at_{};
  bool is_counting_ = false;
};

}  // namespace dkv
