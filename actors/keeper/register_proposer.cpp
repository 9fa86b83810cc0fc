#include "actors/keeper/register_proposer.hpp"

#include <algorithm>

namespace dkv {

namespace {

/// What was lost on the way is asked for again.
constexpr Duration kAskAgainInterval = 100ms;
/// Then a new ballot: some seven times what two phases with syncs of 20 ms take. Slow keepers get longer.
constexpr Duration kRoundTimeout = 600ms;
/// The pause behind a failed round is random, of up to this, doubled by each failure in a row.
constexpr Duration kLeastBackoff = 20ms;
constexpr Duration kMostBackoff = 1s;
/// All nodes see at once that a repair is needed; one of them is enough.
constexpr Duration kRepairSpread = 1s;
constexpr std::size_t kMaxReads = 1024;
/// Registrars without consent to rebuild keep starting rounds that cannot succeed. The one that has it skips
/// more ballots than they use during its longest pause. Otherwise each of its ballots could be outdated.
constexpr std::uint64_t kRebuildBallotStep = 1024;

bool introduces_keeper(const Topology& topology) {
  return topology.version > 1 &&
         std::any_of(topology.keepers.begin(), topology.keepers.end(),
                     [&](const Keeper& keeper) { return keeper.since == topology.version; });
}

/// Identifies one phase of a registrar's round.
std::uint64_t phase_of(const Ballot& ballot, bool is_accepting) {
  return 2 * ballot.counter + (is_accepting ? 1 : 0);
}

}  // namespace

RegisterProposer::RegisterProposer(NodeId self, const RegisterOptions& options,
                                   const RegisterLearner& learner, SplitMix64& random)
    : self_(self),
      options_(options),
      learner_(learner),
      random_(random),
      changes_(options.rules),
      keeper_times_(options.rules.wait_for_slow) {}

void RegisterProposer::start(TimePoint now) { next_round_at_ = now + random_.up_to(kLeastBackoff); }

TimePoint RegisterProposer::wake_at() const {
  return round_ ? std::min(round_ends_at(), ask_again_at_) : round_due_at();
}

// ---- requests

void RegisterProposer::add_change(ProposeChange& message, const Address& from, Effects& out) {
  const std::uint64_t id = message.change.id;
  auto added = changes_.add(from, std::move(message.change), message.expires);
  if (!added)
    out.send(from, ChangeSettled{id, ChangeOutcome::refused, learner_.with_addresses(), added.error()});
}

void RegisterProposer::add_read(const ReadRegister& message, const Address& from, Effects& out) {
  if (reads_.size() >= kMaxReads) {
    return out.log(LogLevel::error, "register: too many pending reads; one was dropped");
  }
  reads_.push_back({from, message.token, rounds_begun_});
}

void RegisterProposer::want_repair(TimePoint now) {
  if (repair_at_ == kNever) repair_at_ = now + random_.up_to(kRepairSpread);
}

/// G6: the time that slow keepers need for their promises does not count.
void RegisterProposer::expire_changes(TimePoint now, Effects& out) {
  settle(changes_.expire(now - keeper_times_.patience()), out);
}

void RegisterProposer::on_learned(Effects& out) { settle(changes_.learn(learner_.known().topology), out); }

void RegisterProposer::answer_requests(const TopologyPtr& chosen, Effects& out) {
  settle(changes_.settle(chosen), out);
  std::erase_if(reads_, [&](const Read& read) {
    if (read.rounds_before >= rounds_begun_) return false;
    out.send(read.asker, RegisterRead{read.token, learner_.known().topology});
    return true;
  });
}

void RegisterProposer::settle(PendingChanges::Settled settled, Effects& out) const {
  for (auto& [asker, message] : settled) {
    // What others got chosen since a round began is newer than its result.
    message.topology = learner_.with_addresses();
    out.send(asker, std::move(message));
  }
}

// ---- the round

void RegisterProposer::note_ballot(const Ballot& ballot) {
  highest_counter_ = std::max(highest_counter_, ballot.counter);
}

TimePoint RegisterProposer::round_due_at() const {
  if (round_) return kNever;
  // The random pause is too short for slow keepers: two proposers would keep interrupting each other.
  const TimePoint allowed = rival_ > learner_.known().ballot
                                ? std::max(next_round_at_, refused_at_ + keeper_times_.patience())
                                : next_round_at_;
  return is_needed() ? allowed : std::max(repair_at_, allowed);
}

/// G6: slow keepers get more time, as long as their answers can help.
TimePoint RegisterProposer::round_ends_at() const {
  const TimePoint ordinary = round_began_at_ + kRoundTimeout;
  const TimePoint extended = phase_began_at_ + keeper_times_.patience();
  return extended <= ordinary || learner_.known().ballot > round_->ballot() || round_->silent().empty()
             ? ordinary
             : extended;
}

void RegisterProposer::begin_round(const std::set<NodeId>& given_up, bool may_rebuild, TimePoint now) {
  ++rounds_begun_;
  repair_at_ = kNever;
  highest_counter_ += may_rebuild ? kRebuildBallotStep : 1;
  // A rival that can send but not receive never stops. Skip the ballots that it may have used since.
  if (rival_ > learner_.known().ballot)
    highest_counter_ += 1 + static_cast<std::uint64_t>((now - refused_at_) / kRoundTimeout);
  const Ballot ballot{highest_counter_, self_, options_.rules.fresh_ballots ? options_.process : 0};
  round_.emplace(ballot, learner_.known(), learner_.latest(), *learner_.seats(), given_up, options_.rules);
  round_began_at_ = now;
  rival_ = {};
  begin_phase(now);
}

void RegisterProposer::begin_phase(TimePoint now) {
  phase_began_at_ = now;
  keeper_times_.on_asked(phase_of(round_->ballot(), round_->accepting()), now);
}

void RegisterProposer::ask_keepers(TimePoint now, Effects& out) {
  ask_again_at_ = now + kAskAgainInterval;
  for (const NodeId keeper : round_->silent()) {
    if (round_->accepting()) {
      out.send(keeper_at(keeper), peer::RegisterAccept{round_->ballot(), round_->proposed_bytes()});
    } else {
      out.send(keeper_at(keeper), peer::RegisterPrepare{round_->ballot(), round_->known()});
    }
  }
  ask_casting_voter(out);
}

void RegisterProposer::ask_casting_voter(Effects& out) const {
  if (const Keeper* voter = round_->casting_voter()) {
    out.send(keeper_at(voter->node),
             peer::RegisterCastingVote{
                 round_->ballot(), {voter->incarnation, voter->since}, round_->proposed_bytes()});
  }
}

bool RegisterProposer::take_promise(NodeId keeper, const peer::RegisterPromise& message, TimePoint now,
                                    Effects& out) {
  keeper_times_.on_answer(keeper, phase_of(message.ballot, false), now);
  if (!round_) return false;
  const auto taken = round_->take(keeper, message);
  if (!taken) {
    out.log(LogLevel::error, "register: the keeper of node " + std::to_string(keeper.value) +
                                 " sent a promise with an invalid topology: " + taken.error().message);
  }
  return taken.has_value();
}

bool RegisterProposer::take_acceptance(NodeId keeper, const peer::RegisterAccepted& message, TimePoint now,
                                       Effects& out) {
  keeper_times_.on_answer(keeper, phase_of(message.ballot, true), now);
  if (!round_) return false;
  round_->take(keeper, message);
  if (round_->is_chosen()) return true;
  ask_casting_voter(out);
  return false;
}

bool RegisterProposer::take_refusal(NodeId keeper, const peer::RegisterNack& message, TimePoint now) {
  note_ballot(message.promised);
  keeper_times_.on_refusal(keeper, phase_of(message.ballot, false), now);
  if (!round_) return false;
  if (message.ballot == round_->ballot() && message.promised.node != self_) {
    rival_ = std::max(rival_, message.promised);
    refused_at_ = now;
  }
  round_->take(keeper, message);
  return round_->is_lost();
}

void RegisterProposer::propose(TimePoint now, Effects& out) {
  round_->may_finish() ? round_->finish() : round_->propose(with_changes(round_->newest(), now, out));
  begin_phase(now);
}

void RegisterProposer::propose_first(Topology first, TimePoint now) {
  round_->propose(std::make_shared<const Topology>(std::move(first)), true);
  begin_phase(now);
}

TopologyPtr RegisterProposer::with_changes(const TopologyPtr& from, TimePoint now, Effects& out) {
  expire_changes(now, out);
  // Round::may_finish() needs a change of keepers to follow a chosen topology, with nothing on top of it.
  if (!learner_.is_known(*from) && (introduces_keeper(*from) || changes_.changes_keepers())) return from;
  auto next = std::make_shared<Topology>(successor_of(*from, random_.next() | 1));
  const std::uint64_t taken = std::max(learner_.version_to_exceed(), learner_.version_of_outsiders(*from));
  if (from->version <= taken) {
    next->version = taken + 1;
    return next;
  }
  PendingChanges::Settled refused;
  const bool admitted = admit(*next, *from, out);
  const bool changed = changes_.make_in(*next, *from, refused);
  settle(std::move(refused), out);
  if (!from->format_9 && options_.rules.raise_format) {
    out.log(LogLevel::info, "register: raising the topology to format 9, which turns on all features");
    return next;
  }
  // Nothing to change: what is there is proposed again, which settles what an earlier ballot left open.
  return admitted || changed ? TopologyPtr(std::move(next)) : from;
}

/// Keepers that have promised from a folder that is not the one named are given its place: the others, a
/// majority without them, decide it here.
bool RegisterProposer::admit(Topology& next, const Topology& from, Effects& out) const {
  bool any = false;
  for (Keeper& keeper : next.keepers) {
    const auto now = round_->folders().find(keeper.node);
    if (now == round_->folders().end() ||
        now->second.incarnation == find_keeper(from, keeper.node)->incarnation)
      continue;
    keeper.incarnation = now->second.incarnation;
    keeper.since = next.version;
    any = true;
    out.log(LogLevel::warning,
            "keeper " + next.find_node(keeper.node)->name + " has lost its folder; admitting its new one");
  }
  return any;
}

Round RegisterProposer::finish_round() {
  Round round = std::move(*round_);
  round_.reset();
  keeper_times_.on_success();
  failures_ = 0;
  return round;
}

void RegisterProposer::give_up_round(TimePoint now) {
  round_.reset();
  ++failures_;
  const Duration most = std::min(kMostBackoff, kLeastBackoff * (1 << std::min(failures_, 6U)));
  next_round_at_ = now + random_.up_to(most);
}

void RegisterProposer::cancel_round() {
  round_.reset();
  next_round_at_ = {};
}

}  // namespace dkv
