#include "actors/steward/steward_actor.hpp"

#include <algorithm>

#include "actors/runtime/jitter.hpp"
#include "actors/steward/node_facts.hpp"
#include "messages/compat.hpp"
#include "messages/list_text.hpp"
#include "topology/formats.hpp"
#include "topology/members.hpp"
#include "topology/plan/user_plan.hpp"
#include "topology/zones.hpp"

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
constexpr Duration kProbeInterval = 250ms;
/// Longer than the CLI pauses before it sends a command again.
constexpr Duration kResentWithin = 5s;
constexpr std::uint64_t kAsksForFacts = compat::kAsksForHealth | compat::kAsksForSizes;

/// Such a command depends neither on the nodes' releases nor on which nodes answer.
bool keeps_format(const rpc::Control& command) {
  if (rpc::concerns_healing(command.action)) return command.action != rpc::ControlAction::rebalance_copies;
  return command.action == rpc::ControlAction::raise_epochs || rpc::concerns_quotas(command.action);
}

bool has_last_copy(const Topology& topology, NodeId node) {
  return std::ranges::any_of(topology.shards, [&](const ShardInfo& shard) {
    return shard.primary == node && shard.in_sync.empty();
  });
}

std::string node_names(const Topology& topology, const std::vector<NodeId>& nodes) {
  return join(nodes, ", ", [&](NodeId node) { return topology.find_node(node)->name; });
}

/// What to do about the nodes that have not confirmed a format. Each sentence begins with ". ".
std::string release_obstacles(const Topology& topology, std::vector<NodeId> unconfirmed,
                              const std::set<NodeId>& too_old) {
  std::vector<NodeId> older = unconfirmed;
  std::erase_if(older, [&](NodeId node) { return !too_old.contains(node); });
  std::erase_if(unconfirmed, [&](NodeId node) { return too_old.contains(node); });
  std::string text = older.empty() ? "" : ". Upgrade " + node_names(topology, older);
  if (!unconfirmed.empty())
    text +=
        ". There is no answer from " + node_names(topology, unconfirmed) + ": start, upgrade or remove them";
  return text;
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
  if (rpc::concerns_users(message.control.action) && !users_.first_admin)
    return out.send(from, ControlReport{message.token, Errc::bad_request,
                                        "this node is open and has no users: start it with --credentials"});
  Command command{from, message.token, std::move(message.control), now};
  begin_survey(command, needs_user_support(command.wanted) ? compat::kAsksForUsers : 0, now);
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
  const bool is_too_old = (message.request & compat::kFormatQuestions) != 0;
  if (!is_too_old) upgraded_.insert(from.node);
  const std::uint64_t request = message.request & ~(compat::kFormatQuestions | kAsksForFacts);
  survey_times_.on_answer(from.node, request, now);
  for (Command* command : all_commands()) {
    if (command->survey.request != request) continue;
    if (is_too_old) {
      command->survey.too_old.insert(from.node);
    } else {
      command->survey.answers[from.node] = message.keeper;
      NodeFacts& facts = command->survey.facts[from.node] = node_facts(from.node, message, *verdicts_, now);
      if (!rules_.heal_rejudges && !copies_by_node(*topology_).contains(from.node))
        facts.fitness = Fitness::sick;
    }
  }
}

void StewardActor::on_turn_end(TimePoint now, Effects& out) {
  healer_.on_turn_end(now, out);
  if (topology_ && now >= probe_at_) probe_releases(now, out);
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
  if (auto upgraded = check_releases(command); !upgraded) return upgraded.error();
  auto step = rpc::concerns_users(command.wanted.action)
                  ? next_user_step(*topology_, command.wanted, *users_.first_admin)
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
    begin_survey(command, 0, now);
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

void StewardActor::begin_survey(Command& command, std::uint64_t flags, TimePoint now) {
  command.survey = {++requests_ | flags, now};
  survey_times_.on_asked(command.survey.request, now);
}

/// True once all nodes that matter have answered, or have had time to.
bool StewardActor::survey_nodes(Command& command, TimePoint now, Effects& out) {
  if (keeps_format(command.wanted)) return true;
  // A revocation must not wait for a dead node.
  if (rpc::concerns_users(command.wanted.action) && !needs_user_support(command.wanted)) return true;
  Survey& survey = command.survey;
  const auto& nodes = topology_->nodes;
  const std::uint64_t format = needed_format(command.wanted);
  std::vector<NodeId> awaited;
  for (const NodeInfo& node : nodes) {
    // A keeper's removal depends on whether it is alive, and only a last copy knows its shard's size.
    const bool is_judged = command.wanted.action == rpc::ControlAction::remove_node &&
                           (is_keeper(*topology_, node.id) || has_last_copy(*topology_, node.id)) &&
                           !contains(topology_->leaving, node.id);
    const bool is_subject = node.name == compat::subject_node(command.wanted) && !is_judged;
    if (!survey.answers.contains(node.id) && !(is_subject && topology_->is_changed() && format == 0))
      awaited.push_back(node.id);
  }
  const bool is_complete = !survey.answers.empty() && awaited.empty();
  if (is_complete || now >= survey.began + std::max(kSurveyTimeout, survey_times_.patience(awaited))) {
    survey.ended = std::min(survey.ended, now);
    for (const NodeId node : awaited) survey_times_.forget(node);  // it may have died
    return true;
  }
  if (!may_ask(command, now)) return false;
  const std::uint64_t request = survey.request | format | format_question() | kAsksForFacts;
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

/// Whether every node must first show that it can read a topology with users.
bool StewardActor::needs_user_support(const rpc::Control& wanted) const {
  return rpc::concerns_users(wanted.action) && users_.may_have_older_nodes && topology_->users.empty() &&
         !topology_->transactions;
}

/// The question that every node must answer first, if the command raises the format above 4. Else 0.
std::uint64_t StewardActor::needed_format(const rpc::Control& wanted) const {
  if (const TopologyFormat* format = format_enabled_by(wanted.action))
    return (*topology_).*format->enabled_flag ? 0 : format->question;
  return uses_extended_format(wanted) && !needs_extended_format(*topology_) ? compat::kAsksForExtendedFormat
                                                                            : 0;
}

/// A node that cannot read the topology counts as down. Zones that were added to the topology file reach the
/// register with the first change.
std::uint64_t StewardActor::format_question() const {
  if (const TopologyFormat* format = newest_enabled_format(*topology_)) return format->question;
  return !topology_->is_changed() && has_zones(*topology_) ? compat::kAsksForExtendedFormat : 0;
}

/// Releases without commands cannot read a changed topology, and never answer a NodeQuery.
Result<void> StewardActor::check_releases(const Command& command) const {
  if (keeps_format(command.wanted)) return {};
  std::vector<NodeId> unknown;
  const std::uint64_t format = needed_format(command.wanted);
  if (const bool users = needs_user_support(command.wanted); users || format != 0) {
    for (const NodeInfo& node : topology_->nodes) {
      if (!command.survey.answers.contains(node.id)) unknown.push_back(node.id);
    }
    if (unknown.empty()) return {};
    std::string what = users ? "users can be changed" : "zones and min_in_sync can be set";
    if (const TopologyFormat* wanted = format_enabled_by(command.wanted.action))
      what = std::string(wanted->features) + " can be enabled";
    return Error{Errc::unavailable, what + " once every node runs a release that supports them" +
                                        release_obstacles(*topology_, unknown, command.survey.too_old)};
  }
  if (topology_->transactions) return {};  // no older release can serve in this cluster
  if (topology_->is_changed() || rpc::concerns_users(command.wanted.action)) return {};
  if (topology_->min_in_sync > 1)
    return {};  // it is part of the cluster's id, so no older release has joined
  for (const Keeper& keeper : topology_->keepers) {
    if (!command.survey.answers.contains(keeper.node)) unknown.push_back(keeper.node);
  }
  // A majority of the keepers must answer now: they may have been downgraded since the probe.
  if (unknown.size() <= topology_->keepers.size() / 2) {
    unknown.clear();
    for (const NodeInfo& node : topology_->nodes) {
      if (!upgraded_.contains(node.id) && !is_let_go(*topology_, node, command.wanted))
        unknown.push_back(node.id);
    }
  }
  if (unknown.empty()) return {};
  return Error{Errc::unavailable,
               "the cluster's layout can change once every node runs a release that supports changes; no "
               "answer from " +
                   node_names(*topology_, unknown) +
                   ". Start or upgrade them. If one is gone for good, move it to a new machine (node move) "
                   "or remove it. If several are, give them new hosts in the topology file, restart the "
                   "other nodes with that file, and start the lost ones with empty folders"};
}

/// Asks ahead of time, so that a node that dies later does not block the first change.
void StewardActor::probe_releases(TimePoint now, Effects& out) {
  probe_at_ = kNever;
  if (topology_->is_changed() || topology_->transactions) return;
  for (const NodeInfo& node : topology_->nodes) {
    if (upgraded_.contains(node.id)) continue;
    out.send({node.id, Role::keeper, {}}, peer::NodeQuery{process_, format_question()});
    probe_at_ = now + kProbeInterval;
  }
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
  TimePoint wake = std::min(topology_ ? probe_at_ : kNever, healer_.wake_at());
  for (const Command& command : commands_) wake = std::min(wake, command.wake_at);
  return wake;
}

}  // namespace dkv
