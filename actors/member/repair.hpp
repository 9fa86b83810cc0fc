// The damaged copy's side of a repair. It reports to the primary, waits until that has checked its own store
// (D2), leaves the in-sync set (D3), and then releases the copy to its node, which replaces the member.
// A copy without damage takes the same steps if it needs a snapshot (D7), or for `distrikv verify --repair`.
// last_copy.hpp decides what happens to the old files.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "actors/member/last_copy.hpp"
#include "actors/member/shard_view.hpp"
#include "messages/admin/epoch_comparison.hpp"
#include "messages/condition.hpp"

namespace dkv {

class ReplicaActor;

class Repair {
 public:
  explicit Repair(const ShardView& view) : view_(view) {}

  /// An operator wants the data of the primary of `epoch`. `overwrites`: even without room to keep the old
  /// files. Errors: unavailable.
  Result<void> request(Epoch epoch, bool overwrites, Effects& out);
  /// Call after the view has changed.
  void on_topology() const;
  /// The copy was salvaged, but the register trusts other folders. It must not replace them, so it is treated
  /// like one that cannot be opened.
  bool is_outdated_salvage() const {
    return !view_.is_eligible() && !view_.shard->folders.empty() && view_.health->is_salvaged();
  }
  void on_checked(NodeId from, const peer::SourceChecked& answer);
  /// Ignores the answers to surveys.
  void on_copy_state(NodeId from, const peer::CopyState& state);
  /// Call before each lease grant, so that the primary never takes this copy for a sound one.
  void on_heartbeat(const Address& primary, TimePoint now, Effects& out);
  /// Call before tick(). `replica` is null if the member has another role.
  void observe(const ReplicaActor* replica, TimePoint now);
  /// Call at the end of each turn, once there is a topology. `may_leave`: the member has nothing pending, and
  /// knows of no committed event that the primary lacks.
  void tick(bool may_leave, TimePoint now, Effects& out);
  TimePoint wake_at() const;

  bool is_wanted() const {
    return view_.health->is_damaged() || requested_in_.has_value() || need_ != Need::none;
  }
  /// The epoch whose primary may overwrite the copy with a snapshot, or 0.
  Epoch overwrite_epoch() const { return overwrite_in_; }
  /// The member must revoke its lease instead of granting one.
  bool is_leaving() const { return is_leaving_; }
  /// D8: this copy is out of sync, but complete, and stays for now. So an older one may rely on it.
  bool keeps_outdated_copy(const ReplicaActor& replica) const;
  /// The member must never lead again.
  bool is_released() const { return is_released_; }

  /// Adds the damage and what happens next. `has_successor`: this is the registered primary, and a replica
  /// without known damage can replace it.
  void explain(bool has_successor, TimePoint now, MemberStatus& status) const;

 private:
  enum class Need : std::uint8_t {
    none,
    snapshot,  // over a complete copy
    room,      // which the files of the previous copy take
  };

  bool is_history_cut() const;
  bool lacks_room() const;
  bool may_rely_on(NodeId node) const;
  Replacement replacement() const;
  void restart_checks();
  void report(const Address& primary, TimePoint now, Effects& out);
  void follow_node();
  void withdraw_from_node();
  void review_request(TimePoint now, Effects& out);
  void dispose(Disposal disposal, Effects& out);
  Explanation explain_obstacle() const;
  /// Notes in `parts` what blocks the repair.
  Explanation with_next_step(std::string what, bool has_successor, CopyProblem& parts) const;

  const ShardView& view_;
  std::optional<Epoch> requested_in_;
  std::optional<Epoch> ordered_in_;  // see Replacement::is_ordered
  Need need_ = Need::none;
  TimePoint needed_since_{};
  TimePoint heartbeat_at_{};
  Epoch overwrite_in_;
  Explanation cancellation_;  // of the last request, for the status
  TimePoint cancellation_shown_until_{};
  bool is_cancelled_for_room_ = false;
  bool is_damage_logged_ = false;
  bool is_node_asked_ = false;
  std::optional<CopyHealth::Obstacle> obstacle_;
  std::uint64_t attempt_ = 0;  // each needs a new scrub of the primary
  TimePoint report_at_{};
  Epoch checked_in_;  // the epoch whose primary has passed its scrub
  Epoch refused_in_;  // the epoch whose primary is damaged
  std::map<NodeId, Epoch> checked_replicas_;
  EpochRanges epochs_;                          // of this copy, while it needs a snapshot
  Seq commit_;                                  // likewise
  std::map<NodeId, EpochRanges> other_epochs_;  // of the complete copies that are out of sync
  bool is_leaving_ = false;
  bool is_released_ = false;
};

}  // namespace dkv
