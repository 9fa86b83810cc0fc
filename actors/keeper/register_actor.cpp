#include "actors/keeper/register_actor.hpp"

#include <algorithm>

namespace dkv {

RegisterActor::RegisterActor(Address self, TopologyPtr file, RegisterOptions options)
    : self_(self),
      options_(std::move(options)),
      random_(options_.process ^ std::uint64_t{self.node.value} << 32),
      learner_(self.node, std::move(file), options_, random_),
      proposer_(self.node, options_, learner_, random_) {}

void RegisterActor::on_start(TimePoint now, Effects&) {
  learner_.start(now);
  proposer_.start(now);
  contacts_.start(now);
}

void RegisterActor::on_message(Envelope&& envelope, TimePoint now, Effects& out) {
  std::visit([&](auto& message) { handle(message, envelope.from, now, out); }, envelope.message);
}

void RegisterActor::on_turn_end(TimePoint now, Effects& out) {
  if (now >= rebuilder_.gives_up_at()) give_up_silent(out);
  rebuilder_.expire_consent(now);
  proposer_.expire_changes(now, out);
  tend_round(now, out);
  if (now >= learner_.next_poll_at()) {
    if (learner_.judge_poll()) proposer_.want_repair(now);
    learner_.begin_poll(now, out);
    rebuilder_.recall(reach_.isolated, now, out);
    addresses_.ask_nodes(out);
  }
  watch_reach(now, out);
}

TimePoint RegisterActor::wake_at() const {
  return std::min({proposer_.wake_at(), learner_.next_poll_at(), rebuilder_.gives_up_at()});
}

// ---- what local actors ask

void RegisterActor::handle(ProposeChange& message, const Address& from, TimePoint, Effects& out) {
  proposer_.add_change(message, from, out);
}

void RegisterActor::handle(ReadRegister& message, const Address& from, TimePoint, Effects& out) {
  proposer_.add_read(message, from, out);
}

void RegisterActor::handle(Listen&, const Address& from, TimePoint, Effects& out) {
  learner_.add_listener(from);
  if (!reach_.isolated || reach_.is_superseded) out.send(from, RegisterReach(reach_));
  if (learner_.is_ready()) out.send(from, TopologyChanged{learner_.with_addresses()});
}

void RegisterActor::handle(StatusQuery& message, const Address& from, TimePoint now, Effects& out) {
  RegisterReport report{message.token, reach_.isolated, {}, rebuilder_.problem(now)};
  const Topology& seats = *learner_.seats();
  const KeeperContacts::Folders reached = reached_keepers(now);
  for (const Keeper& keeper : seats.keepers) {
    report.keepers.push_back({seats.find_node(keeper.node)->name, reached.contains(keeper.node),
                              in_ms(contacts_.silence(keeper.node, now))});
  }
  out.send(from, std::move(report));
}

// ---- proposing

void RegisterActor::tend_round(TimePoint now, Effects& out) {
  if (proposer_.has_timed_out(now)) give_up_round(now, out);
  if (proposer_.must_ask_again(now)) proposer_.ask_keepers(now, out);
  if (now < proposer_.round_due_at()) return;
  proposer_.begin_round(rebuilder_.given_up(), rebuilder_.is_allowed(), now);
  proposer_.ask_keepers(now, out);
}

/// U2. If not, the round times out, and the next one asks again.
bool RegisterActor::may_propose_after(const TopologyPtr& newest) const {
  return !newest || newest->format_9 || !options_.rules.await_old_nodes || options_.may_raise_format();
}

void RegisterActor::handle(peer::RegisterPromise& message, const Address& from, TimePoint now, Effects& out) {
  contacts_.heard(from.node, message.keeper, now);
  if (!proposer_.take_promise(from.node, message, now, out)) return;
  const Round& round = *proposer_.round();
  note_history({round.newest_ballot(), round.newest()}, out);
  if (!round.may_propose() && !round.may_finish()) return begin_anew_if_allowed(now, out);
  if (!may_propose_after(round.newest())) return;
  proposer_.propose(now, out);
  proposer_.ask_keepers(now, out);
}

void RegisterActor::begin_anew_if_allowed(TimePoint now, Effects& out) {
  const Round* round = proposer_.round();
  if (round == nullptr || !rebuilder_.may_begin_anew(*round) || !may_propose_after(round->newest())) return;
  proposer_.propose_first(rebuilder_.first_topology(*round, out), now);
  proposer_.ask_keepers(now, out);
}

void RegisterActor::handle(peer::RegisterAccepted& message, const Address& from, TimePoint now,
                           Effects& out) {
  contacts_.heard(from.node, message.keeper, now);
  if (!proposer_.take_acceptance(from.node, message, now, out)) return;
  const Round round = proposer_.finish_round();
  rebuilder_.on_round_chosen();
  learner_.on_round_chosen(round, out);
  learn({round.ballot(), round.proposed()}, out);
  // The previous keepers cannot rule out what a minority of the new ones has accepted: the next round does.
  if (round.finishes()) return;
  // N4: a later history appeared during the first round, so this node has still learned nothing.
  if (!learner_.known().topology) return;
  learner_.become_ready(out);
  addresses_.ask_nodes(out);
  proposer_.answer_requests(round.proposed(), out);
}

void RegisterActor::handle(peer::RegisterNack& message, const Address& from, TimePoint now, Effects& out) {
  if (proposer_.take_refusal(from.node, message, now)) give_up_round(now, out);
}

void RegisterActor::give_up_round(TimePoint now, Effects& out) {
  const Round& round = *proposer_.round();
  // The seats may have moved while this node was down.
  const TopologyPtr& newest = round.newest();
  if (newest && newest->version > learner_.seats()->version && rebuilder_.given_up().empty() &&
      !supersedes(learner_.seats(), newest, options_.rules))
    learner_.set_seats(newest);
  rebuilder_.on_round_failed(round, proposer_.failures(), now, out);
  proposer_.give_up_round(now);
}

// ---- learning

void RegisterActor::learn(const Balloted& chosen, Effects& out) {
  proposer_.note_ballot(chosen.ballot);
  if (!learner_.learn(chosen, out)) return;
  rebuilder_.on_learned();
  proposer_.on_learned(out);
  learner_.publish(out);
}

void RegisterActor::note_history(const Balloted& accepted, Effects& out) {
  if (learner_.note_history(accepted, out)) proposer_.note_ballot(accepted.ballot);
}

void RegisterActor::handle(peer::RegisterChosen& message, const Address& from, TimePoint, Effects& out) {
  if (message.ballot == Ballot{}) return learner_.note_introduction(from.node, message.topology);
  if (message.ballot == learner_.known().ballot) return;
  const auto topology = learner_.read(message.ballot, message.topology);
  if (!topology) {
    return out.log(LogLevel::error, "register: node " + std::to_string(from.node.value) +
                                        " announced an invalid topology: " + topology.error().message);
  }
  // N11: removed nodes with old folders may form a majority of earlier keepers.
  const TopologyPtr& latest = learner_.latest().topology;
  if (contains(latest->removed_nodes, from.node) && !supersedes(*topology, latest, options_.rules) &&
      options_.rules.ignore_removed)
    return learner_.note_introduction(from.node, message.topology);
  learn({message.ballot, *topology}, out);
}

void RegisterActor::handle(peer::RegisterState& message, const Address& from, TimePoint now, Effects& out) {
  if (message.process != options_.process) return;
  rebuilder_.on_answer(from.node);
  if (!take_in(message, from, now, out)) return;
  if (auto change = addresses_.on_answer(from.node)) out.send(self_, ProposeChange{std::move(*change)});
  if (find_keeper(*learner_.seats(), from.node) == nullptr) {
    rebuilder_.on_recalled(from.node);
    return begin_anew_if_allowed(now, out);
  }
  contacts_.heard(from.node, message.keeper, now);
  if (auto taken = learner_.take_vote(message, from.node); !taken) {
    return out.log(LogLevel::error, "register: the keeper of node " + std::to_string(from.node.value) +
                                        " has accepted an invalid topology: " + taken.error().message);
  }
  if (const auto chosen = learner_.polled()) learn(*chosen, out);
  learner_.remind(from.node, message.keeper, out);
}

/// What a node has of the register, if that is news. A keeper votes only for what names it, so anything else
/// was chosen. False: there is more to ask before its answer says anything.
bool RegisterActor::take_in(const peer::RegisterState& message, const Address& from, TimePoint now,
                            Effects& out) {
  if (message.topology.empty() || message.accepted == learner_.known().ballot) return true;
  const auto topology = learner_.read(message.accepted, message.topology);
  if (!topology) {
    out.log(LogLevel::error, "register: node " + std::to_string(from.node.value) +
                                 " has saved an invalid topology: " + topology.error().message);
    return false;
  }
  const Balloted& known = learner_.known();
  if (supersedes(known.topology, *topology, options_.rules)) learner_.send_known(from.node, out);
  if (supersedes(learner_.latest().topology, *topology, options_.rules)) return true;
  note_history({message.accepted, *topology}, out);
  if (message.accepted < known.ballot && !supersedes(*topology, known.topology, options_.rules)) return true;
  if (find_keeper(**topology, from.node) == nullptr) {
    learn({message.accepted, *topology}, out);
    const Round* round = proposer_.round();
    if (round != nullptr && !round->accepting()) give_up_round(now, out);  // it was made from something older
    return true;
  }
  const Topology& seats = *learner_.seats();
  if (find_keeper(seats, from.node) != nullptr || (*topology)->version <= seats.version) return true;
  learner_.set_seats(*topology);  // it has got a keeper's seat since: those that it knows are asked next
  return false;
}

/// A keeper with a new folder does not count until it is admitted.
KeeperContacts::Folders RegisterActor::reached_keepers(TimePoint now) const {
  KeeperContacts::Folders reached = contacts_.recent(now);
  std::erase_if(reached, [&](const auto& keeper) {
    if (find_keeper(*learner_.seats(), keeper.first) == nullptr) return true;
    return learner_.known().topology
               ? !counts(*learner_.latest().topology, keeper.first, keeper.second, options_.rules)
               : contains(rebuilder_.lost_majority(now), keeper.first);
  });
  return reached;
}

void RegisterActor::watch_reach(TimePoint now, Effects& out) {
  const RegisterReach reach{reached_keepers(now).size() < learner_.majority(), learner_.is_superseded()};
  if (reach.isolated == reach_.isolated && reach.is_superseded == reach_.is_superseded) return;
  reach_ = reach;
  for (const Address& listener : learner_.listeners()) out.send(listener, RegisterReach(reach));
}

// ---- rebuilding

void RegisterActor::handle(ChangeLayout& message, const Address& from, TimePoint now, Effects& out) {
  if (!rebuilder_.answer_command(message, from, now, out)) return;
  rebuilder_.allow(now);
  proposer_.want_repair(now);
}

void RegisterActor::handle(BeginRegisterAnew&, const Address&, TimePoint now, Effects& out) {
  if (!reach_.isolated) return;  // nothing is lost
  rebuilder_.begin_roll_call(proposer_.keeper_times().patience(), now, out);
}

void RegisterActor::give_up_silent(Effects& out) {
  TopologyPtr seats = rebuilder_.give_up_silent(out);
  if (!seats) return;
  learner_.set_seats(std::move(seats));
  proposer_.cancel_round();
}

}  // namespace dkv
