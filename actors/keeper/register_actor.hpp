// The registrar: this node's proposer to the register and its learner (the roles are Paxos's). One on every
// node, whether it has a keeper or not. It
//
// - begins with a full round of its own (R11), which is also how a new cluster's register begins, and tells
//   its listeners nothing before that is through;
// - makes the changes that local actors propose: as many as fit go into one round; a round that fails is
//   followed, after a random pause, by one with a higher ballot, until every outcome is known (R12, R13);
// - tells the other nodes what it has got chosen, and polls the keepers every second, so that a node that
//   missed it knows a second later;
// - admits a keeper whose folder is new, and finishes what a proposer left half done;
// - asks every node what it remembers when too few keepers have their folders: then the register begins
//   anew from the newest state that anybody knows (R21), once an operator agrees (R28).
//
// It waits for nothing and lives on "main". Why this is safe: README.md.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <vector>

#include "actors/keeper/answer_times.hpp"
#include "actors/keeper/pending_changes.hpp"
#include "actors/keeper/poll.hpp"
#include "actors/keeper/round.hpp"
#include "actors/keeper/rules.hpp"
#include "actors/runtime/actor.hpp"
#include "actors/runtime/jitter.hpp"

namespace dkv {

struct RegisterOptions {
  std::uint64_t process = 0;  // different in every run: makes its ballots its own
  RegisterRules rules;
  std::vector<Address> listeners;  // local: get TopologyChanged and RegisterReach; others ask by Listen
  /// A cluster that this node bootstraps has the newest topology format that all its nodes read.
  bool starts_with_transactions = false;
  bool expects_cluster = false;  // this node never bootstraps one
};

class RegisterActor final : public Actor {
 public:
  /// `file`: the cluster's first topology, as its TOML file gives it; or a later one that this node was told.
  RegisterActor(Address self, TopologyPtr file, RegisterOptions options);

  void on_start(TimePoint now, Effects& out) override;
  void on_message(Envelope&& envelope, TimePoint now, Effects& out) override;
  void on_turn_end(TimePoint now, Effects& out) override;
  TimePoint wake_at() const override;

  /// For tests.
  const Balloted& known() const { return known_; }
  bool is_ready() const { return ready_; }
  bool is_isolated() const { return isolated_; }
  std::uint64_t rounds_begun() const { return rounds_begun_; }

 private:
  /// One poll may be lost; a third without answers in a row is isolation.
  static constexpr Duration kIsolatedAfter = 2500ms;
  /// The request of a poll that asks for a node's release. Ordinary polls never count this far.
  static constexpr std::uint64_t kReleasePoll = std::uint64_t{1} << 58;

  void handle(ProposeChange& message, const Address& from, TimePoint now, Effects& out);
  void handle(ReadRegister& message, const Address& from, TimePoint now, Effects& out);
  void handle(Listen& message, const Address& from, TimePoint now, Effects& out);
  void handle(StatusQuery& message, const Address& from, TimePoint now, Effects& out);
  void handle(BeginRegisterAnew& message, const Address& from, TimePoint now, Effects& out);
  void handle(ChangeLayout& message, const Address& from, TimePoint now, Effects& out);
  void handle(peer::RegisterPromise& message, const Address& from, TimePoint now, Effects& out);
  void handle(peer::RegisterAccepted& message, const Address& from, TimePoint now, Effects& out);
  void handle(peer::RegisterNack& message, const Address& from, TimePoint now, Effects& out);
  void handle(peer::RegisterState& message, const Address& from, TimePoint now, Effects& out);
  void handle(peer::RegisterChosen& message, const Address& from, TimePoint now, Effects& out);
  template <class Other>
  void handle(Other&, const Address&, TimePoint, Effects&) {}

  // Rounds.
  bool is_needed() const { return !ready_ || !changes_.empty() || !reads_.empty(); }
  TimePoint round_due_at() const;
  TimePoint round_ends_at() const;
  void begin_round(TimePoint now, Effects& out);
  void begin_phase(TimePoint now, Effects& out);
  void expire_changes(TimePoint now, Effects& out);
  void ask_again(TimePoint now, Effects& out);
  void ask_casting_voter(Effects& out);
  bool is_known(const Topology& topology) const {
    return known_.topology && known_.topology->change == topology.change;
  }
  void tend_round(TimePoint now, Effects& out);
  void propose(TimePoint now, Effects& out);
  bool admit(Topology& next, const Topology& from, Effects& out) const;
  void finish_round(Effects& out);
  void give_up_round(TimePoint now, Effects& out);

  // Learning: register_learning.cpp.
  void learn(const Balloted& chosen, Effects& out);
  void push(const Balloted& chosen, const Topology& before, Effects& out);
  TopologyPtr with_addresses() const;
  void announce(Effects& out);
  void settle(PendingChanges::Settled settled, Effects& out);
  Result<TopologyPtr> read(const Ballot& ballot, const std::string& bytes);
  Result<void> take_vote(const peer::RegisterState& message, NodeId keeper);
  bool take_in(const peer::RegisterState& message, const Address& from, TimePoint now, Effects& out);
  void begin_poll(TimePoint now, Effects& out);
  void judge_poll(TimePoint now, Effects& out);
  void want_repair(TimePoint now);
  void heard(NodeId keeper, const peer::KeeperIdentity& identity, TimePoint now);
  Duration longest_silence(NodeId keeper) const;
  bool reaches(NodeId keeper, TimePoint now) const;
  void watch_reach(TimePoint now, Effects& out);

  // Bootstrap and lost folders (R21, R28): register_rebuild.cpp.
  bool is_remembered_by_all() const { return !options_.rules.ask_all_nodes || unasked(recalled_).empty(); }
  std::vector<NodeId> unasked(const std::set<NodeId>& told) const;
  std::vector<NodeId> of_unknown_release() const;
  unsigned stuck_rounds() const;
  bool may_begin_anew() const;
  Topology begun_anew(Effects& out) const;
  const Topology& remembered() const;
  bool needs_operator() const;
  std::vector<NodeId> lost_majority(TimePoint now) const;
  std::string problem(TimePoint now) const;
  bool overrules(const Topology& older, TimePoint now);
  void allow_rebuild(TimePoint now);
  std::string names_of(const std::vector<NodeId>& nodes) const;

  void give_up_silent(Effects& out);
  void recall(bool asks_all, Effects& out);
  std::string awaited() const;

  Address keeper_at(NodeId node) const { return {node, Role::keeper, {}}; }
  std::size_t majority() const { return majority_of(seats_->keepers.size(), options_.rules); }

  Address self_;
  TopologyPtr file_;
  TopologyPtr seats_;  // whose keepers are asked, and whose nodes: the newest topology that is known
  RegisterOptions options_;
  SplitMix64 random_;

  Balloted read_;   // the last that a message had in it
  Balloted known_;  // the newest that is known to be chosen
  /// Nodes without a keeper's seat that have told what they remember, since a round was last through.
  std::set<NodeId> recalled_;
  std::map<NodeId, std::uint64_t> unread_formats_;  // the questions that each echoed before a bootstrap
  bool seeks_all_ = true;      // R21: no majority of the keepers has its folders
  std::set<NodeId> answered_;  // what an operator wants to know who is there
  std::set<NodeId> given_up_;  // by an operator: they are not waited for
  TimePoint gives_up_at_ = kNever;
  TopologyPtr promised_;                        // the newest that the last round found, if it failed
  std::optional<TimePoint> may_rebuild_until_;  // R28 is waived
  bool refuses_bootstrap_ = false;              // the last round found all nodes empty
  struct {
    TopologyPtr topology;
    unsigned rounds = 0;
  } stuck_;  // see stuck_rounds()
  bool ready_ = false;
  bool isolated_ = true;
  struct Heard {
    TimePoint at;
    peer::KeeperIdentity identity;
  };
  std::map<NodeId, Heard> heard_;
  TimePoint started_{};

  struct Read {
    Address asker;
    std::uint64_t token;
    std::uint64_t rounds_before;  // only a later one is an answer
  };
  std::vector<Read> reads_;
  PendingChanges changes_;

  std::optional<Round> round_;
  std::uint64_t rounds_begun_ = 0;
  std::uint64_t highest_counter_ = 0;  // of any ballot seen
  unsigned failures_ = 0;              // of rounds, in a row
  AnswerTimes keeper_times_;           // of each phase
  TimePoint round_began_at_{};
  TimePoint phase_began_at_{};
  Ballot rival_;  // for which a keeper has refused the latest round
  TimePoint refused_at_{};
  TimePoint ask_again_at_ = kNever;
  TimePoint next_round_at_{};
  TimePoint repair_at_ = kNever;  // a round that nobody asked for: something is half done, or a keeper is new

  Poll poll_;
  TimePoint next_poll_at_{};
  TimePoint recalls_all_at_{};
  unsigned unclear_polls_ = 0;  // in a row
  bool said_waiting_ = false;
  std::string logged_problem_;
};

}  // namespace dkv
