#include "actors/steward/steward_actor.hpp"

#include <algorithm>

#include "actors/runtime/jitter.hpp"
#include "actors/steward/node_facts.hpp"
#include "messages/compat.hpp"
#include "messages/text/list_text.hpp"
#include "topology/access/first_token.hpp"
#include "topology/members.hpp"
#include "topology/plan/user_plan.hpp"

namespace dkv {

namespace {
/// Shorter than clients wait for an answer.
constexpr Duration kPatience = 4s;
constexpr Duration kCommandRetryInterval = 200ms;
/// Whoever lives.
constexpr Duration kSurveyTimeout = 1s;
/// Who follows a shard is told its last events before it is removed.
constexpr Duration kFollowersHearWithin = 1s;
/// A change is withdrawn after this, because the checks before it are no longer current. None is proposed
/// later than this before the answer is due.
constexpr Duration kChangeLifetime = 1s;
constexpr Duration kSurveyLifetime = 2s;
/// Longer than the CLI pauses before it sends a command again.
constexpr Duration kResentWithin = 5s;
constexpr std::uint64_t kAsksForFacts = compat::kAsksForHealth | compat::kAsksForSizes;

/// Whether the command depends on which nodes answer. A revocation must not wait for a dead one.
bool needs_survey(rpc::ControlAction action) {
  using enum rpc::ControlAction;
  if (rpc::concerns_healing(action)) return action == rebalance_copies;
  return action != raise_epochs && !rpc::concerns_quotas(action) && !rpc::concerns_users(action);
}

bool has_last_copy(const Topology& topology, NodeId node) {
  return std::ranges::any_of(topology.shards, [&](const ShardInfo& shard) {
    return shard.primary == node && shard.in_sync.empty();
  });
}

std::string node_names(const Topology& topology, const std::vector<NodeId>& nodes) {
  return join(nodes, ", ", [&](NodeId node) { return topology.find_node(node)->name; });
}
}  // namespace

void StewardActor::on_message(Envelope&& envelope, TimePoint now, Effects& out) {
  healer_.on_message(envelope, now, out);
  std::visit([&](auto& message) { handle(message, envelope.from, now, out); }, envelope.message);
}

void StewardActor::handle(ChangeLayout& message, const Address& from, TimePoint now, Effects& out) {
  if (!topology_) {
    return out.send(from, ControlReport{message.token, Errc::unavailable,
                                        "this node has not reached a majority of the cluster's keepers yet"});
  }
  if (commands_.size() >= kMaxCommands)
    return out.send(from, ControlReport{message.token, Errc::overloaded,
                                        "too many commands are in progress; retry later"});
  if (rpc::concerns_users(message.control.action) && !first_admin_)
    return out.send(from, ControlReport{message.token, Errc::bad_request,
                                        "this node is open and has no users: start it with --credentials"});
  if (message.control == first_token_query())
    return out.send(from, ControlReport{message.token, Errc::ok, to_hex(first_admin_->token_hash)});
  Command command{from, message.token, std::move(message.control), now};
  begin_survey(command, now);
  if (!command.wanted.only_tells) command.read = reads_begun_ + 1;
  const auto earlier = std::find_if(unfinished_.begin(), unfinished_.end(), [&](const Unfinished& one) {
    return one.command.wanted == command.wanted && now < one.until;
  });
  if (earlier != unfinished_.end()) {
    command.progress = earlier->command.progress;
    if (earlier->command.is_paused) {
      command.read = earlier->command.read;
      command.survey = earlier->command.survey;
      command.copies = earlier->command.copies;
      command.change = earlier->command.change;
      command.is_last_step = earlier->command.is_last_step;
      command.is_done = earlier->command.is_done;
    }
    unfinished_.erase(earlier);
  }
  commands_.push_back(std::move(command));
}

std::vector<StewardActor::Command*> StewardActor::all_commands() {
  std::vector<Command*> all;
  all.reserve(commands_.size() + unfinished_.size());
  for (Command& command : commands_) all.push_back(&command);
  for (Unfinished& one : unfinished_) all.push_back(&one.command);
  return all;
}

void StewardActor::handle(RegisterReach& message, const Address&, TimePoint, Effects&) {
  isolated_ = message.isolated;
}

/// The topology that was read has arrived before, as TopologyChanged.
void StewardActor::handle(RegisterRead& message, const Address&, TimePoint now, Effects&) {
  reads_done_ = message.token;
  read_times_.on_answer(self_.node, message.token, now);
}

void StewardActor::handle(peer::CopyState& message, const Address& from, TimePoint now, Effects&) {
  if (message.process == process_) copy_times_.on_answer(from.node, message.request, now);
  for (Command* command : all_commands()) {
    if (command->copies && command->copies->take(from.node, message))
      command->scrubs_until = now + kSurveyTimeout;
  }
}

void StewardActor::handle(TopologyChanged& message, const Address&, TimePoint now, Effects&) {
  if (topology_ && message.topology->version <= topology_->version) return;
  topology_ = message.topology;
  learnt_at_ = now;
}

/// What it has come to is in the topology.
void StewardActor::handle(ChangeSettled& message, const Address& from, TimePoint now, Effects& out) {
  for (Command* command : all_commands()) {
    if (command->change != message.change) continue;
    command->change = 0;
    command->is_done = command->is_last_step && message.outcome == ChangeOutcome::chosen;
  }
  if (message.topology) {
    TopologyChanged changed{message.topology};
    handle(changed, from, now, out);
  }
}

void StewardActor::handle(peer::NodeState& message, const Address& from, TimePoint now, Effects&) {
  if (message.process != process_) return;
  const std::uint64_t request = message.request & ~kAsksForFacts;
  survey_times_.on_answer(from.node, request, now);
  for (Command* command : all_commands()) {
    if (command->survey.request != request) continue;
    command->survey.answers[from.node] = message.keeper;
    NodeFacts& facts = command->survey.facts[from.node] = node_facts(from.node, message, *verdicts_, now);
    if (!rules_.heal_rejudges && !copies_by_node(*topology_).contains(from.node))
      facts.fitness = Fitness::sick;
  }
}

void StewardActor::on_turn_end(TimePoint now, Effects& out) {
  healer_.on_turn_end(now, out);
  for (auto at = commands_.begin(); at != commands_.end();) {
    const Outcome outcome = tend(*at, now, out);
    if (outcome) answer(*at, *outcome, now, out);
    at = outcome ? commands_.erase(at) : std::next(at);
  }
}

void StewardActor::answer(const Command& command, const Result<std::string>& outcome, TimePoint now,
                          Effects& out) {
  if (outcome) return out.send(command.asker, ControlReport{command.token, Errc::ok, *outcome});
  out.send(command.asker, ControlReport{command.token, outcome.error().code, outcome.error().message});
  if (outcome.error().code == Errc::bad_request) return;
  if (unfinished_.size() >= kMaxCommands) unfinished_.erase(unfinished_.begin());
  unfinished_.push_back({command, now + kResentWithin});
}

/// G6: waits until the answer is due. The repeated command then goes on waiting, and does not ask anew.
StewardActor::Outcome StewardActor::pause(Command& command, const char* step, TimePoint now) {
  if (now < command.began + kPatience) return std::nullopt;
  command.is_paused = true;
  return compat::in_progress(step);
}

/// Fails when the answer is due, unless the keepers are known to need longer.
StewardActor::Outcome StewardActor::await_register(Command& command, Error failure, TimePoint now) const {
  const bool is_slow = !isolated_ && now < register_asked_at_ + read_times_.patience();
  if (is_slow || now < command.began + kPatience) return pause(command, "waiting for slow keepers", now);
  return failure;
}

StewardActor::Outcome StewardActor::tend(Command& command, TimePoint now, Effects& out) {
  command.wake_at = command.began + kPatience;
  const auto done = [&] { return compat::done_in(topology_->version); };
  if (command.is_done) return done();
  if (command.change != 0) {
    return await_register(
        command,
        {Errc::unknown_outcome,
         "the keepers have not confirmed the change, and it may still take effect. Send the command "
         "again to find out"},
        now);
  }
  const bool is_surveyed = survey_nodes(command, now, out);
  // This node's topology may be old, and would then justify a wrong "done" or a wrong refusal.
  if (reads_done_ < command.read) {
    if (reads_done_ == reads_begun_) {
      out.send({self_.node, Role::registrar, {}}, ReadRegister{++reads_begun_});
      read_times_.on_asked(reads_begun_, now);
      register_asked_at_ = now;
    }
    return await_register(command, no_majority(command.wanted), now);
  }
  if (auto intact = command.progress.observe(*topology_, command.wanted); !intact) return intact.error();
  if (!is_surveyed) return pause(command, "checking which nodes answer", now);
  auto step = rpc::concerns_users(command.wanted.action)
                  ? next_user_step(*topology_, command.wanted, *first_admin_)
                  : next_step(*topology_, command.wanted, command.survey.answers, command.survey.facts);
  if (!step) return step.error();
  if (command.wanted.action == rpc::ControlAction::raise_epochs && !rules_.raise_epochs) step->change.reset();
  command.is_last_step = step->is_last;
  if (step->change) return carry_out(command, std::move(*step->change), now, out);
  if (step->awaits.empty()) return done();
  if (command.wanted.only_tells) return "nothing was changed; first step: " + step->awaits;
  return now < command.began + kPatience ? Outcome() : Outcome(compat::in_progress(step->awaits));
}

/// Proposes the change once the live state of the cluster allows it.
StewardActor::Outcome StewardActor::carry_out(Command& command, TopologyChange change, TimePoint now,
                                              Effects& out) {
  const Survey& survey = command.survey;
  const bool is_outdated = now >= survey.began + kSurveyLifetime && now - kSurveyTimeout >= survey.ended;
  if (change.layout && !change.layout->seats.empty() && is_outdated) {
    begin_survey(command, now);
    command.ask_at = command.wake_at = now;
    return std::nullopt;
  }
  if (auto quorum = check_quorum(*topology_, change, command.survey.answers); !quorum && rules_.keep_quorum)
    return quorum.error();
  if (command.wanted.only_tells) {
    const auto weight =
        static_cast<std::uint32_t>(std::max<std::uint64_t>(compat::weight(command.wanted), 1));
    return "nothing was changed; first step: " + describe(*topology_, change, weight);
  }
  if (auto confirmed = confirm_copies(command, change, now, out); !confirmed)
    return now < command.began + kPatience ? Outcome() : Outcome(confirmed.error());
  if (now + kChangeLifetime >= command.began + kPatience) {
    // Slow answers would take as long again.
    command.is_paused =
        read_times_.patience() + survey_times_.patience() + copy_times_.patience() > Duration{};
    return compat::in_progress("preparing the next step");
  }
  if (change.placement && !change.placement->removed.empty() && now < learnt_at_ + kFollowersHearWithin) {
    command.wake_at = learnt_at_ + kFollowersHearWithin;
    return std::nullopt;
  }
  const std::uint64_t seed = process_ ^ std::uint64_t{self_.node.value} << 40 ^ ++changes_;
  command.change = change.id = SplitMix64(seed).next() | 1;
  command.copies.reset();
  register_asked_at_ = now;
  out.send({self_.node, Role::registrar, {}}, ProposeChange{std::move(change), now + kChangeLifetime});
  return std::nullopt;
}

/// Paces repeated questions, and wakes the command for the next one.
bool StewardActor::may_ask(Command& command, TimePoint now) {
  const bool is_due = now >= command.ask_at;
  if (is_due) command.ask_at = now + kCommandRetryInterval;
  command.wake_at = std::min(command.wake_at, command.ask_at);
  return is_due;
}

void StewardActor::begin_survey(Command& command, TimePoint now) {
  command.survey = {++requests_, now};
  survey_times_.on_asked(command.survey.request, now);
}

/// True once all nodes that matter have answered, or have had time to.
bool StewardActor::survey_nodes(Command& command, TimePoint now, Effects& out) {
  if (!needs_survey(command.wanted.action)) return true;
  Survey& survey = command.survey;
  const auto& nodes = topology_->nodes;
  std::vector<NodeId> awaited;
  for (const NodeInfo& node : nodes) {
    // A keeper's removal depends on whether it is alive, and only a last copy knows its shard's size.
    const bool is_judged = command.wanted.action == rpc::ControlAction::remove_node &&
                           (is_keeper(*topology_, node.id) || has_last_copy(*topology_, node.id)) &&
                           !contains(topology_->leaving, node.id);
    const bool is_subject = node.name == compat::subject_node(command.wanted) && !is_judged;
    if (!survey.answers.contains(node.id) && !is_subject) awaited.push_back(node.id);
  }
  const bool is_complete = !survey.answers.empty() && awaited.empty();
  if (is_complete || now >= survey.began + std::max(kSurveyTimeout, survey_times_.patience(awaited))) {
    survey.ended = std::min(survey.ended, now);
    for (const NodeId node : awaited) survey_times_.forget(node);  // it may have died
    return true;
  }
  if (!may_ask(command, now)) return false;
  const std::uint64_t request = survey.request | kAsksForFacts;
  for (const NodeInfo& node : nodes) {
    if (!survey.answers.contains(node.id))
      out.send({node.id, Role::keeper, {}}, peer::NodeQuery{process_, request});
  }
  return false;
}

Result<void> StewardActor::confirm_copies(Command& command, const TopologyChange& change, TimePoint now,
                                          Effects& out) {
  const ShardEdit* removal = copy_removal(*topology_, change);
  if (removal == nullptr || !rules_.confirm_copies) return {};
  const Duration patience = patience_for_copies(copy_times_, removal->next);
  if (!command.copies || !command.copies->is_valid_for(removal->next, now - patience)) {
    const std::uint64_t request = copy_check_request(removal->next, ++requests_, rules_.scrub_last);
    command.copies.emplace(removal->next, process_, request, now);
    copy_times_.on_asked(request, now);
    command.ask_at = now;
  }
  if (command.copies->unconfirmed().empty()) return {};
  if (may_ask(command, now)) command.copies->ask(out);
  if (now < command.scrubs_until) {
    return compat::in_progress("checking the remaining copy of shard " + removal->next.name + " on " +
                               node_names(*topology_, {removal->next.primary}));
  }
  std::vector<NodeId> removed = topology_->find_shard(removal->next.id)->replicas;
  std::erase_if(removed, [&](NodeId node) { return is_member(removal->next, node); });
  return Error{
      Errc::unavailable,
      "the copy of shard " + removal->next.name + " on " + node_names(*topology_, removed) +
          " is kept until a serving primary and its in-sync replicas confirm theirs; no confirmation from " +
          node_names(*topology_, command.copies->unconfirmed()) + " (a damaged copy gives none)"};
}

Error StewardActor::no_majority(const rpc::Control& wanted) const {
  std::string text = "this node cannot reach a majority of the keepers; the request changed nothing";
  const auto& keepers = topology_->keepers;
  if (keepers.size() == 1 && topology_->find_node(keepers[0].node)->name == compat::subject_node(wanted))
    text += ". " + wanted.node +
            " is the only keeper: start it, and make another node the keeper first. If it cannot listen on "
            "its address, start it with --host ADDRESS and repeat this command";
  return {Errc::unavailable, std::move(text)};
}

TimePoint StewardActor::wake_at() const {
  TimePoint wake = healer_.wake_at();
  for (const Command& command : commands_) wake = std::min(wake, command.wake_at);
  return wake;
}

}  // namespace dkv
