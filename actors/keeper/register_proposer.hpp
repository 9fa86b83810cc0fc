// The registrar's proposer: runs one round at a time for the changes and reads of local actors. A failed
// round is followed, after a random pause, by one with a higher ballot, until every outcome is known (R12,
// R13).
#pragma once

#include <optional>
#include <set>
#include <vector>

#include "actors/keeper/answer_times.hpp"
#include "actors/keeper/pending_changes.hpp"
#include "actors/keeper/register_learner.hpp"

namespace dkv {

class RegisterProposer {
 public:
  /// All references must outlive it.
  RegisterProposer(NodeId self, const RegisterOptions& options, const RegisterLearner& learner,
                   SplitMix64& random);

  void start(TimePoint now);
  TimePoint wake_at() const;

  // Requests.

  void add_change(ProposeChange& message, const Address& from, Effects& out);
  void add_read(const ReadRegister& message, const Address& from, Effects& out);
  /// Schedules a round that no local actor has asked for.
  void want_repair(TimePoint now);
  /// Whether anybody waits for a round.
  bool is_needed() const {
    return !learner_.is_ready() || learner_.version_to_exceed() != 0 || !changes_.empty() || !reads_.empty();
  }
  void expire_changes(TimePoint now, Effects& out);
  /// Answers the changes that the learner's new topology decides.
  void on_learned(Effects& out);
  /// Answers the changes and reads that a full round of this node decides.
  void answer_requests(const TopologyPtr& chosen, Effects& out);

  // Ballots.

  /// Later ballots of this node are higher.
  void note_ballot(const Ballot& ballot);

  // The round. After begin_round() and after each proposal, call ask_keepers().

  /// Null between rounds.
  const Round* round() const { return round_ ? &*round_ : nullptr; }
  /// kNever during a round.
  TimePoint round_due_at() const;
  bool has_timed_out(TimePoint now) const { return round_ && now >= round_ends_at(); }
  bool must_ask_again(TimePoint now) const { return round_ && now >= ask_again_at_; }
  /// The nodes in `given_up` are not asked.
  void begin_round(const std::set<NodeId>& given_up, bool may_rebuild, TimePoint now);
  /// Sends the current phase's request to the keepers that have not answered it.
  void ask_keepers(TimePoint now, Effects& out);

  /// Returns false if there is no round, or the promise is invalid.
  bool take_promise(NodeId keeper, const peer::RegisterPromise& message, TimePoint now, Effects& out);
  /// Returns whether the proposal is now chosen.
  bool take_acceptance(NodeId keeper, const peer::RegisterAccepted& message, TimePoint now, Effects& out);
  /// Returns whether the round is now lost.
  bool take_refusal(NodeId keeper, const peer::RegisterNack& message, TimePoint now);

  /// Requires Round::may_propose() or Round::may_finish().
  void propose(TimePoint now, Effects& out);
  /// Proposes the first topology of a new or rebuilt register.
  void propose_first(Topology first, TimePoint now);
  /// Ends a round whose proposal is chosen, and returns it.
  Round finish_round();
  /// Ends a failed round. The next one follows a pause.
  void give_up_round(TimePoint now);
  /// Ends the round, if there is one. The next one needs no pause.
  void cancel_round();

  std::uint64_t rounds_begun() const { return rounds_begun_; }
  /// Failed rounds in a row.
  unsigned failures() const { return failures_; }
  const AnswerTimes& keeper_times() const { return keeper_times_; }

 private:
  struct Read {
    Address asker;
    std::uint64_t token;
    std::uint64_t rounds_before;  // only a later one is an answer
  };

  TimePoint round_ends_at() const;
  void begin_phase(TimePoint now);
  void ask_casting_voter(Effects& out) const;
  TopologyPtr with_changes(const TopologyPtr& from, TimePoint now, Effects& out);
  bool admit(Topology& next, const Topology& from, Effects& out) const;
  void settle(PendingChanges::Settled settled, Effects& out) const;

  NodeId self_;
  const RegisterOptions& options_;
  const RegisterLearner& learner_;
  SplitMix64& random_;

  std::vector<Read> reads_;
  PendingChanges changes_;

  std::optional<Round> round_;
  std::uint64_t rounds_begun_ = 0;
  std::uint64_t highest_counter_ = 0;  // of any ballot seen
  unsigned failures_ = 0;
  AnswerTimes keeper_times_;  // of each phase
  TimePoint round_began_at_{};
  TimePoint phase_began_at_{};
  Ballot rival_;  // for which a keeper has refused the latest round
  TimePoint refused_at_{};
  TimePoint ask_again_at_ = kNever;
  TimePoint next_round_at_{};
  TimePoint repair_at_ = kNever;  // a round that nobody asked for: something is half done, or a keeper is new
};

}  // namespace dkv
