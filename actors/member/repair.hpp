// The damaged copy's side of a repair. It reports to the primary, waits until that has checked its own store
// (D2), leaves the in-sync set (D3), and then releases the copy to its node, which replaces the member.
// `distrikv verify --repair` takes the same steps for a copy without damage.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "actors/member/shard_view.hpp"

namespace dkv {

class Repair {
 public:
  explicit Repair(const ShardView& view) : view_(view) {}

  /// An operator wants the data of the primary of `epoch`. Errors: unavailable.
  Result<void> request(Epoch epoch, Effects& out);
  /// Call after the view has changed.
  void on_topology() const;
  /// The copy was salvaged, but the register trusts other folders. It must not replace them, so it is treated
  /// like one that cannot be opened.
  bool is_outdated_salvage() const {
    return !view_.is_eligible() && !view_.shard->folders.empty() && view_.health->is_salvaged();
  }
  void on_checked(NodeId from, const peer::SourceChecked& answer);
  /// Call before each lease grant, so that the primary never takes this copy for a sound one.
  void report(const Address& primary, TimePoint now, Effects& out);
  /// Call at the end of each turn, once there is a topology. `may_leave`: the member has nothing pending, and
  /// knows of no committed event that the primary lacks.
  void tick(bool may_leave, TimePoint now, Effects& out);
  TimePoint wake_at() const;

  bool is_wanted() const { return view_.health->is_damaged() || requested_in_.has_value(); }
  /// The member must revoke its lease instead of granting one.
  bool is_leaving() const { return is_leaving_; }
  /// The member must never lead again.
  bool is_released() const { return is_released_; }

  /// Adds the damage and what happens next. `has_successor`: this is the registered primary, and a replica
  /// without known damage can replace it.
  void explain(bool has_successor, TimePoint now, MemberStatus& status) const;

 private:
  void follow_node();
  void review_request(TimePoint now, Effects& out);
  void release(Effects& out);
  std::string next_step(bool has_successor) const;

  const ShardView& view_;
  std::optional<Epoch> requested_in_;
  std::string cancellation_;  // of the last request, for the status
  TimePoint cancellation_shown_until_{};
  bool is_damage_logged_ = false;
  bool is_node_asked_ = false;
  std::optional<std::string> obstacle_;  // see CopyHealth
  std::uint64_t attempt_ = 0;            // each needs a new scrub of the primary
  TimePoint report_at_{};
  Epoch checked_in_;  // the epoch whose primary has passed its scrub
  Epoch refused_in_;  // the epoch whose primary is damaged
  bool is_leaving_ = false;
  bool is_released_ = false;
};

}  // namespace dkv
