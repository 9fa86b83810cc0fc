#include "actors/keeper/pending_changes.hpp"

#include <algorithm>
#include <optional>
#include <set>

namespace dkv {

Result<void> PendingChanges::add(const Address& asker, TopologyChange change, TimePoint expires) {
  if (pending_.size() >= kMaxPending) return Error{Errc::overloaded, "too many topology changes are pending"};
  const bool known = std::any_of(pending_.begin(), pending_.end(),
                                 [&](const Pending& one) { return one.change.id == change.id; });
  if (known) return Error{Errc::bad_request, "a topology change with this id is already pending"};
  pending_.push_back({asker, std::move(change), expires});
  return {};
}

bool PendingChanges::changes_keepers() const {
  return std::any_of(pending_.begin(), pending_.end(), [](const Pending& one) {
    return one.change.layout && !one.change.layout->seats.empty();
  });
}

PendingChanges::Settled PendingChanges::expire(TimePoint now) {
  for (Pending& one : pending_) one.expired = now >= one.expires;
  Settled settled;
  std::erase_if(pending_, [&](const Pending& one) {
    if (!one.expired || one.proposed) return false;
    settled.push_back({one.asker, {one.change.id, ChangeOutcome::lost, nullptr, {}}});
    return true;
  });
  return settled;
}

bool PendingChanges::make_in(Topology& next, const Topology& from, Settled& refused) {
  bool any = false;
  std::set<ShardId> touched;
  bool layout_touched = false;
  bool placement_touched = false;
  std::deque<Pending> kept;
  for (Pending& one : pending_) {
    const auto& shards = one.change.shards;
    const bool is_free = std::none_of(shards.begin(), shards.end(),
                                      [&](const ShardEdit& edit) { return touched.contains(edit.next.id); });
    // What changes owners goes by the placement: neither goes with another.
    const bool is_of_placement = one.change.placement || one.change.owners;
    const bool fits =
        is_free && !(one.change.layout && layout_touched) && !(is_of_placement && placement_touched);
    // Round::may_finish() knows a change of keepers by its version, so that skips none.
    const bool moves_seats = one.change.layout && !one.change.layout->seats.empty();
    const bool would_skip = (moves_seats && next.version != from.version + 1) ||
                            (next.keepers != from.keepers && one.change.least_version > next.version);
    if (fits && !would_skip && !one.expired && fit(from, one.change) == Fit::fits) {
      const auto made = make_change(next, one.change);
      // After another one of this round it may be too late, which the next round shows.
      if (!made && !one.proposed && !any) {
        refused.push_back({one.asker, {one.change.id, ChangeOutcome::refused, nullptr, made.error()}});
        continue;
      }
      if (made) {
        for (const ShardEdit& edit : shards) touched.insert(edit.next.id);
        layout_touched = layout_touched || one.change.layout.has_value();
        placement_touched = placement_touched || is_of_placement;
        any = one.proposed = true;
      }
    }
    kept.push_back(std::move(one));
  }
  pending_ = std::move(kept);
  return any;
}

Fit PendingChanges::fit(const Topology& topology, const TopologyChange& change) const {
  const Fit fit = fit_of(topology, change);
  return fit == Fit::overtaken && !rules_.exact_change ? Fit::fits : fit;
}

PendingChanges::Settled PendingChanges::learn(const TopologyPtr& newest) { return decide(newest, false); }
PendingChanges::Settled PendingChanges::settle(const TopologyPtr& newest) { return decide(newest, true); }

PendingChanges::Settled PendingChanges::decide(const TopologyPtr& newest, bool by_own_round) {
  const auto outcome_of = [&](const Pending& one) -> std::optional<ChangeOutcome> {
    const Fit how = fit(*newest, one.change);
    if (how == Fit::made) return ChangeOutcome::chosen;
    if (how == Fit::fits && one.expired && by_own_round) return ChangeOutcome::lost;
    if (how == Fit::fits) return std::nullopt;
    if (!one.proposed) return ChangeOutcome::lost;
    if (!by_own_round) return std::nullopt;
    return ChangeOutcome::overtaken;
  };
  Settled settled;
  std::erase_if(pending_, [&](const Pending& one) {
    const auto outcome = outcome_of(one);
    if (outcome) settled.push_back({one.asker, {one.change.id, *outcome, newest, {}}});
    return outcome.has_value();
  });
  return settled;
}

}  // namespace dkv
