// Decides when the registrar may bootstrap a register, or rebuild one whose keepers are lost, and from which
// topology. It asks every node what it remembers (R21), and holds the operator's consent (R28). It runs no
// rounds itself.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "actors/keeper/keeper_contacts.hpp"
#include "actors/keeper/register_learner.hpp"

namespace dkv {

class RegisterRebuilder {
 public:
  /// All references must outlive it.
  RegisterRebuilder(const RegisterOptions& options, const RegisterLearner& learner,
                    const KeeperContacts& contacts)
      : options_(options), learner_(learner), contacts_(contacts) {}

  // Rounds.

  bool may_begin_anew(const Round& round) const;
  /// The topology to propose. Requires may_begin_anew().
  Topology first_topology(const Round& round, Effects& out) const;
  void on_round_chosen();
  /// `failures`: the failed rounds in a row before this one.
  void on_round_failed(const Round& round, unsigned failures, TimePoint now, Effects& out);
  /// The learner has a newer version.
  void on_learned();

  // Questions to all nodes.

  /// Call with each poll. If necessary, asks the nodes without a seat what they remember.
  void recall(bool is_isolated, TimePoint now, Effects& out);
  /// The learner has seen what this node without a seat remembers.
  void on_recalled(NodeId node);

  // Lost folders.

  /// The keepers that answer from folders whose votes do not count. None, if the others are a majority.
  std::vector<NodeId> lost_majority(TimePoint now) const;
  /// What an operator must resolve.
  std::optional<NodeCondition> problem(TimePoint now) const;
  /// Answers `rebuild-keepers`. Returns whether the command gives consent.
  bool answer_command(const ChangeLayout& message, const Address& from, TimePoint now, Effects& out) const;
  /// Waives R28 for a limited time.
  void allow(TimePoint now);
  bool is_allowed() const { return may_rebuild_until_.has_value(); }
  void expire_consent(TimePoint now);

  // Missing nodes that an operator gives up.

  /// Asks all nodes to answer by gives_up_at(). `patience` is the extra time for slow ones.
  void begin_roll_call(Duration patience, TimePoint now, Effects& out);
  void on_answer(NodeId node) { answered_.insert(node); }
  TimePoint gives_up_at() const { return gives_up_at_; }
  /// Ends the roll call. Returns the new seats, or null if no node has answered.
  TopologyPtr give_up_silent(Effects& out);
  const std::set<NodeId>& given_up() const { return given_up_; }

 private:
  const Topology& remembered() const;
  bool is_remembered_by_all() const { return !options_.rules.ask_all_nodes || unasked(recalled_).empty(); }
  bool needs_operator(const Round& round) const;
  unsigned stuck_rounds(const Round& round) const;
  std::vector<NodeId> unasked(const std::set<NodeId>& told) const;
  std::string awaited(const Round& round) const;
  std::string names_of(const std::vector<NodeId>& nodes) const;

  const RegisterOptions& options_;
  const RegisterLearner& learner_;
  const KeeperContacts& contacts_;

  bool seeks_all_ = true;      // R21: no majority of the keepers has its folders
  std::set<NodeId> recalled_;  // since the last successful round
  TimePoint recalls_all_at_{};

  TopologyPtr promised_;  // the newest that the last round found, if it failed
  struct {
    TopologyPtr topology;
    unsigned rounds = 0;
  } stuck_;                         // see stuck_rounds()
  bool refuses_bootstrap_ = false;  // the last round found all nodes empty
  std::optional<TimePoint> may_rebuild_until_;

  std::set<NodeId> answered_;  // since the roll call began
  std::set<NodeId> given_up_;
  TimePoint gives_up_at_ = kNever;

  bool said_waiting_ = false;
};

}  // namespace dkv
