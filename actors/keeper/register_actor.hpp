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
// The actor routes messages and events between its parts, which only read each other's state.
// It waits for nothing and lives on "main". Why this is safe: README.md.
#pragma once

#include "actors/keeper/address_update.hpp"
#include "actors/keeper/keeper_contacts.hpp"
#include "actors/keeper/register_learner.hpp"
#include "actors/keeper/register_proposer.hpp"
#include "actors/keeper/register_rebuilder.hpp"

namespace dkv {

class RegisterActor final : public Actor {
 public:
  /// `file`: the cluster's first topology, as its TOML file gives it; or a later one that this node was told.
  RegisterActor(Address self, TopologyPtr file, RegisterOptions options);
  RegisterActor(const RegisterActor&) = delete;
  RegisterActor& operator=(const RegisterActor&) = delete;

  void on_start(TimePoint now, Effects& out) override;
  void on_message(Envelope&& envelope, TimePoint now, Effects& out) override;
  void on_turn_end(TimePoint now, Effects& out) override;
  TimePoint wake_at() const override;

  /// For tests.
  const Balloted& known() const { return learner_.known(); }
  bool is_ready() const { return learner_.is_ready(); }
  bool is_isolated() const { return reach_.isolated; }
  std::uint64_t rounds_begun() const { return proposer_.rounds_begun(); }

 private:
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

  void tend_round(TimePoint now, Effects& out);
  bool may_propose_after(const TopologyPtr& newest) const;
  void begin_anew_if_allowed(TimePoint now, Effects& out);
  void give_up_round(TimePoint now, Effects& out);

  void learn(const Balloted& chosen, Effects& out);
  void note_history(const Balloted& accepted, Effects& out);
  bool take_in(const peer::RegisterState& message, const Address& from, TimePoint now, Effects& out);
  KeeperContacts::Folders reached_keepers(TimePoint now) const;
  void watch_reach(TimePoint now, Effects& out);

  void give_up_silent(Effects& out);

  Address self_;
  RegisterOptions options_;
  SplitMix64 random_;
  RegisterLearner learner_;
  RegisterProposer proposer_;
  KeeperContacts contacts_{proposer_};
  RegisterRebuilder rebuilder_{options_, learner_, contacts_};
  AddressUpdate addresses_{options_, learner_, random_};
  RegisterReach reach_;  // as the listeners were told
};

}  // namespace dkv
