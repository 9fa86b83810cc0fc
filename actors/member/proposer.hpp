// Sends a member's changes of its shard to the register, one at a time. Until the outcome arrives, callers
// must treat the change as both made and not made (R13).
#pragma once

#include <cstdint>
#include <optional>

#include "actors/member/shard_view.hpp"
#include "topology/change.hpp"

namespace dkv {

struct Proposal {
  /// README.md describes each kind.
  enum class Kind : std::uint8_t {
    begin,
    take_over,
    force,
    contest,
    outbid,
    hand_over,
    drop,
    admit,
    acquire_slots,
    resume_slots
  };

  Kind kind;
  std::uint64_t id;
  NodeId node;  // the replica to drop, admit or hand over to; otherwise the proposer
};

/// Whether a change is the handover of a stopping primary, which wants its shard back. Only those have even
/// ids. Older releases make odd ones, and compare ids only for equality.
constexpr bool is_loan(std::uint64_t change) { return change != 0 && change % 2 == 0; }

/// C5: how long a handover or a forced promotion waits for the keepers' promises. Both stop a shard that may
/// be healthy.
inline constexpr Duration kVoluntaryChangeLifetime = 2s;

struct ProposalOptions {
  bool lends = false;              // see is_loan()
  TimePoint expires = kNever;      // see ProposeChange
  bool has_other_history = false;  // than the register, so the new epoch counts as a cut
};

class Proposer {
 public:
  explicit Proposer(const ShardView& view) : view_(view) {}

  /// Proposes `next` as the successor of the shard state in the view, atomically with the edits already in
  /// `change`. Requires that nothing is pending.
  void propose(Proposal::Kind kind, NodeId node, ShardInfo next, Effects& out, TopologyChange change = {},
               const ProposalOptions& options = {});
  /// Clears and returns the pending proposal if it has this id.
  std::optional<Proposal> settle(std::uint64_t id);

  const std::optional<Proposal>& pending() const { return pending_; }
  bool is_pending(Proposal::Kind kind) const { return pending_ && pending_->kind == kind; }
  /// The pending proposal would depose a primary without its consent.
  bool is_taking_over() const {
    return is_pending(Proposal::Kind::take_over) || is_pending(Proposal::Kind::force);
  }

 private:
  const ShardView& view_;
  std::optional<Proposal> pending_;
  std::uint64_t proposals_ = 0;
};

}  // namespace dkv
