#include "actors/keeper/register_actor.hpp"

#include <algorithm>

#include "messages/compat.hpp"

namespace dkv {

namespace {

/// What was lost on the way is asked for again.
constexpr Duration kAskAgainInterval = 100ms;
/// Then a new ballot: some seven times what two phases with syncs of 20 ms take. Slow keepers get longer.
constexpr Duration kRoundTimeout = 600ms;
/// The pause behind a failed round is random, of up to this, doubled by each failure in a row.
constexpr Duration kLeastBackoff = 20ms;
constexpr Duration kMostBackoff = 1s;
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

RegisterActor::RegisterActor(Address self, TopologyPtr file, RegisterOptions options)
    : self_(self),
      file_(std::move(file)),
      seats_(file_),
      options_(std::move(options)),
      random_(options_.process ^ std::uint64_t{self.node.value} << 32),
      changes_(options_.rules),
      keeper_times_(options_.rules.wait_for_slow) {}

void RegisterActor::on_start(TimePoint now, Effects&) {
  started_ = next_poll_at_ = now;
  next_round_at_ = now + random_.up_to(kLeastBackoff);
}

void RegisterActor::on_message(Envelope&& envelope, TimePoint now, Effects& out) {
  std::visit([&](auto& message) { handle(message, envelope.from, now, out); }, envelope.message);
}

// ---- what local actors ask

void RegisterActor::handle(ProposeChange& message, const Address& from, TimePoint, Effects& out) {
  const std::uint64_t id = message.change.id;
  auto added = changes_.add(from, std::move(message.change), message.expires);
  if (!added) out.send(from, ChangeSettled{id, ChangeOutcome::refused, with_addresses(), added.error()});
}

void RegisterActor::handle(ReadRegister& message, const Address& from, TimePoint, Effects& out) {
  if (reads_.size() >= kMaxReads) {
    return out.log(LogLevel::error, "register: too many pending reads; one was dropped");
  }
  reads_.push_back({from, message.token, rounds_begun_});
}

void RegisterActor::handle(Listen&, const Address& from, TimePoint, Effects& out) {
  auto& listeners = options_.listeners;
  // A copy that was removed and added again is a new actor at a known address.
  if (std::find(listeners.begin(), listeners.end(), from) == listeners.end()) listeners.push_back(from);
  if (!isolated_) out.send(from, RegisterReach{isolated_});
  if (ready_) out.send(from, TopologyChanged{with_addresses()});
}

void RegisterActor::handle(StatusQuery& message, const Address& from, TimePoint now, Effects& out) {
  RegisterReport report{message.token, isolated_, {}, problem(now)};
  for (const Keeper& keeper : seats_->keepers) {
    const auto heard = heard_.find(keeper.node);
    const Duration silent = now - (heard == heard_.end() ? started_ : heard->second.at);
    report.keepers.push_back(
        {seats_->find_node(keeper.node)->name, reaches(keeper.node, now), in_ms(silent)});
  }
  out.send(from, std::move(report));
}

// ---- a round

TimePoint RegisterActor::round_due_at() const {
  if (round_) return kNever;
  // The random pause is too short for slow keepers: two proposers would keep interrupting each other.
  const TimePoint allowed =
      rival_ > known_.ballot ? std::max(next_round_at_, refused_at_ + keeper_times_.patience()) : next_round_at_;
  return is_needed() ? allowed : std::max(repair_at_, allowed);
}

/// G6: slow keepers get more time, as long as their answers can help.
TimePoint RegisterActor::round_ends_at() const {
  const TimePoint ordinary = round_began_at_ + kRoundTimeout;
  const TimePoint extended = phase_began_at_ + keeper_times_.patience();
  return extended <= ordinary || known_.ballot > round_->ballot() || round_->silent().empty() ? ordinary : extended;
}

void RegisterActor::begin_round(TimePoint now, Effects& out) {
  ++rounds_begun_;
  repair_at_ = kNever;
  highest_counter_ += may_rebuild_until_ ? kRebuildBallotStep : 1;
  const Ballot ballot{highest_counter_, self_.node, options_.rules.fresh_ballots ? options_.process : 0};
  round_.emplace(ballot, known_, *seats_, given_up_, options_.rules);
  round_began_at_ = now;
  rival_ = {};
  begin_phase(now, out);
}

void RegisterActor::begin_phase(TimePoint now, Effects& out) {
  phase_began_at_ = now;
  keeper_times_.on_asked(phase_of(round_->ballot(), round_->accepting()), now);
  ask_again(now, out);
}

/// G6: the time that slow keepers need for their promises does not count.
void RegisterActor::expire_changes(TimePoint now, Effects& out) {
  settle(changes_.expire(now - keeper_times_.patience()), out);
}

void RegisterActor::ask_again(TimePoint now, Effects& out) {
  ask_again_at_ = now + kAskAgainInterval;
  for (const NodeId node : of_unknown_release())
    out.send(keeper_at(node),
             peer::RegisterPoll{options_.process, kReleasePoll | compat::kFormatQuestions, {}});
  for (const NodeId keeper : round_->silent()) {
    if (round_->accepting()) {
      out.send(keeper_at(keeper), peer::RegisterAccept{round_->ballot(), round_->proposed_bytes()});
    } else {
      out.send(keeper_at(keeper), peer::RegisterPrepare{round_->ballot(), round_->known()});
    }
  }
  ask_casting_voter(out);
}

void RegisterActor::ask_casting_voter(Effects& out) {
  if (const Keeper* voter = round_->casting_voter()) {
    out.send(keeper_at(voter->node),
             peer::RegisterCastingVote{
                 round_->ballot(), {voter->incarnation, voter->since}, round_->proposed_bytes()});
  }
}

void RegisterActor::handle(peer::RegisterPromise& message, const Address& from, TimePoint now, Effects& out) {
  heard(from.node, message.keeper, now);
  keeper_times_.on_answer(from.node, phase_of(message.ballot, false), now);
  if (!round_) return;
  if (auto taken = round_->take(from.node, message); !taken) {
    return out.log(LogLevel::error, "register: the keeper of node " + std::to_string(from.node.value) +
                                        " sent a promise with an invalid topology: " + taken.error().message);
  }
  if (round_->may_propose() || round_->may_finish() || may_begin_anew()) propose(now, out);
}

void RegisterActor::handle(peer::RegisterAccepted& message, const Address& from, TimePoint now,
                           Effects& out) {
  heard(from.node, message.keeper, now);
  keeper_times_.on_answer(from.node, phase_of(message.ballot, true), now);
  if (!round_) return;
  round_->take(from.node, message);
  round_->is_chosen() ? finish_round(out) : ask_casting_voter(out);
}

void RegisterActor::handle(peer::RegisterNack& message, const Address& from, TimePoint now, Effects& out) {
  highest_counter_ = std::max(highest_counter_, message.promised.counter);
  keeper_times_.on_refusal(from.node, phase_of(message.ballot, false), now);
  if (!round_) return;
  if (message.ballot == round_->ballot() && message.promised.node != self_.node) {
    rival_ = std::max(rival_, message.promised);
    refused_at_ = now;
  }
  round_->take(from.node, message);
  if (round_->is_lost()) give_up_round(now, out);
}

void RegisterActor::propose(TimePoint now, Effects& out) {
  if (round_->may_finish()) {
    round_->finish();
    return begin_phase(now, out);
  }
  if (!round_->may_propose()) {
    round_->propose(std::make_shared<const Topology>(begun_anew(out)), true);
    return begin_phase(now, out);
  }
  const TopologyPtr from = round_->newest();
  if (overrules(*from, now)) return give_up_round(now, out);
  expire_changes(now, out);
  // Round::may_finish() needs a change of keepers to follow a chosen topology, with nothing on top of it.
  if (!is_known(*from) && (introduces_keeper(*from) || changes_.changes_keepers())) {
    round_->propose(from);
    return begin_phase(now, out);
  }
  auto next = std::make_shared<Topology>(successor_of(*from, random_.next() | 1));
  PendingChanges::Settled refused;
  const bool admitted = admit(*next, *from, out);
  const bool changed = changes_.make_in(*next, *from, refused);
  settle(std::move(refused), out);
  // Nothing to change: what is there is proposed again, which settles what an earlier ballot left open.
  round_->propose(admitted || changed ? TopologyPtr(std::move(next)) : from);
  begin_phase(now, out);
}

/// Keepers that have promised from a folder that is not the one named are given its place: the others, a
/// majority without them, decide it here.
bool RegisterActor::admit(Topology& next, const Topology& from, Effects& out) const {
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

void RegisterActor::finish_round(Effects& out) {
  const Round round = std::move(*round_);
  round_.reset();
  keeper_times_.on_success();
  failures_ = 0;
  unclear_polls_ = 0;
  seeks_all_ = false;
  recalled_.clear();
  promised_.reset();
  stuck_ = {};
  may_rebuild_until_.reset();
  refuses_bootstrap_ = false;
  given_up_.clear();
  const Balloted chosen{round.ballot(), round.proposed()};
  // First: the world lets go of nodes that are not in it.
  if (round.is_news() || (ready_ && !is_known(*chosen.topology))) push(chosen, *seats_, out);
  learn(chosen, out);
  // The previous keepers cannot rule out what a minority of the new ones has accepted: the next round does.
  if (round.finishes()) return;
  if (!ready_) {
    ready_ = true;
    announce(out);
  }
  settle(changes_.settle(chosen.topology), out);
  std::erase_if(reads_, [&](const Read& read) {
    if (read.rounds_before >= rounds_begun_) return false;
    out.send(read.asker, RegisterRead{read.token, known_.topology});
    return true;
  });
}

void RegisterActor::give_up_round(TimePoint now, Effects& out) {
  const bool is_stuck = round_->may_begin_anew(true) && is_remembered_by_all();
  if (is_stuck) stuck_ = {round_->newest(), stuck_rounds() + 1};
  if (round_->newest()) promised_ = round_->newest();
  refuses_bootstrap_ =
      options_.expects_cluster && remembered().change == 0 && (refuses_bootstrap_ || is_stuck);
  if (round_->may_begin_anew(true) || !round_->newest()) seeks_all_ = true;
  if (seeks_all_ && !round_->accepting() && failures_ > 2 && !said_waiting_ && problem(now).empty()) {
    const std::string nodes = awaited();  // none, if the round lost to another node's
    said_waiting_ = !nodes.empty();
    if (said_waiting_) out.log(LogLevel::info, "register: bootstrap is waiting for nodes: " + nodes);
  }
  round_.reset();
  ++failures_;
  const Duration most = std::min(kMostBackoff, kLeastBackoff * (1 << std::min(failures_, 6U)));
  next_round_at_ = now + random_.up_to(most);
}

void RegisterActor::tend_round(TimePoint now, Effects& out) {
  if (round_ && now >= round_ends_at()) give_up_round(now, out);
  if (round_ && now >= ask_again_at_) ask_again(now, out);
  if (now >= round_due_at()) begin_round(now, out);
}

// ---- time

void RegisterActor::on_turn_end(TimePoint now, Effects& out) {
  if (now >= gives_up_at_) give_up_silent(out);
  if (now >= may_rebuild_until_.value_or(kNever)) may_rebuild_until_.reset();
  expire_changes(now, out);
  tend_round(now, out);
  if (now >= next_poll_at_) {
    judge_poll(now, out);
    begin_poll(now, out);
  }
  watch_reach(now, out);
}

TimePoint RegisterActor::wake_at() const {
  const TimePoint round = round_ ? std::min(round_ends_at(), ask_again_at_) : round_due_at();
  return std::min({round, next_poll_at_, gives_up_at_});
}

}  // namespace dkv
