#include "actors/steward/healer.hpp"

#include <algorithm>

#include "actors/runtime/jitter.hpp"
#include "topology/plan/plan_step.hpp"

namespace dkv {

namespace {
constexpr Duration kHealInterval = 1s;
/// The facts behind a change are no longer current after this.
constexpr Duration kHealChangeLifetime = 1s;
/// A handover that fails pauses the shard's clients for up to half of this.
constexpr Duration kHandoverInterval = 10s;

/// For the mutation of H7.
Topology without_orders(Topology topology) {
  topology.healing.pause_ms = 0;
  topology.drained.clear();
  return topology;
}
}  // namespace

void Healer::on_message(const Envelope& envelope, TimePoint now, Effects& out) {
  const Message& message = envelope.message;
  if (const auto* changed = std::get_if<TopologyChanged>(&message)) {
    learn(changed->topology, now);
  } else if (const auto* reach = std::get_if<RegisterReach>(&message)) {
    is_isolated_ = reach->isolated;
    if (is_isolated_) observer_.restart_counts();
  } else if (!topology_) {
    return;
  } else if (const auto* settled = std::get_if<ChangeSettled>(&message)) {
    on_settled(*settled, out);
  } else if (const auto* node = std::get_if<peer::NodeState>(&message)) {
    observer_.on_node(envelope.from.node, *node, now);
  } else if (const auto* copy = std::get_if<peer::CopyState>(&message)) {
    on_copy(envelope.from.node, *copy, now);
  } else if (const auto* member = std::get_if<StatusReport>(&message)) {
    observer_.on_member(member->status, now);
  } else if (const auto* registrar = std::get_if<RegisterReport>(&message)) {
    observer_.on_keepers(registrar->keepers);
  } else if (const auto* handover = std::get_if<ControlReport>(&message)) {
    if (handover->code == Errc::ok) ++status_.primaries_moved;
  }
}

void Healer::learn(const TopologyPtr& topology, TimePoint now) {
  if (topology_ && topology->version <= topology_->version) return;
  if (!topology_) ticked_at_ = now;
  if (!topology_ || topology->healing != topology_->healing)
    pause_ends_at_ = now + std::chrono::milliseconds(topology->healing.pause_ms);
  topology_ = topology;
  observer_.on_topology(topology);
  has_news_ = true;
}

void Healer::on_settled(const ChangeSettled& settled, Effects& out) {
  if (!proposed_ || proposed_->change.id != settled.change) return;
  const HealChange step = std::move(*proposed_);
  proposed_.reset();
  if (settled.outcome == ChangeOutcome::refused)
    out.log(LogLevel::warning, "healing: topology change rejected: " + settled.error.message);
  if (settled.outcome != ChangeOutcome::chosen) return;
  out.log(LogLevel::info, "healing: " + step.text);
  if (step.has_failed) observer_.note_failed_stand_in(step.removed);
  if (step.added != NodeId{}) ++status_.stand_ins_added;
  if (step.removed != NodeId{} && !step.ends_move) ++status_.stand_ins_removed;
  if (step.change.layout) status_.seats_moved += step.change.layout->seats.size();
}

void Healer::on_copy(NodeId node, const peer::CopyState& state, TimePoint now) {
  if (state.process != process_) return;
  copy_times_.on_answer(node, state.request, now);
  for (auto& [copy, check] : checks_) {
    if (check.unconfirmed().empty()) continue;
    check.take(node, state);
    has_news_ = has_news_ || check.unconfirmed().empty();
  }
}

void Healer::on_turn_end(TimePoint now, Effects& out) {
  if (!topology_ || (!std::exchange(has_news_, false) && now < tick_at_)) return;
  if (now >= tick_at_) {
    // A process that was paused has observed nothing meanwhile.
    const Duration elapsed = std::min<Duration>(now - std::exchange(ticked_at_, now), 2 * kHealInterval);
    tick_at_ = now + std::min<Duration>(kHealInterval, heal_delay(*topology_) / 4);
    if (!is_isolated_) observer_.tick(elapsed, now, out);
  }
  status_.tasks.clear();
  status_.pause_left_ms = now < pause_ends_at_ ? in_ms(pause_ends_at_ - now) : 0;
  if (!is_isolated_) review(now, out);
  board_->post(status_);
}

void Healer::review(TimePoint now, Effects& out) {
  HealPlan plan;
  if (const auto facts = observer_.facts(now))
    plan = rules_.heal_obeys ? heal_plan(*topology_, *facts) : heal_plan(without_orders(*topology_), *facts);
  if (topology_->healing.pause_ms != 0 && now >= pause_ends_at_) {
    TopologyChange change = layout_of(*topology_);
    change.layout->healing = HealSettings{topology_->healing.after_ms};
    plan.changes.push_back({std::move(change), "the pause has ended"});
  }
  status_.tasks = std::move(plan.tasks);
  std::erase_if(handover_retry_at_, [&](const auto& one) { return now >= one.second; });
  for (const HealHandover& handover : plan.handovers) hand_over(handover, now, out);
  if (plan.changes.empty()) checks_.clear();
  for (HealChange& step : plan.changes) {
    if (step.has_failed && !rules_.heal_retries) continue;
    if (!proposed_ && is_confirmed(step, now, out)) propose(std::move(step), now, out);
  }
}

void Healer::hand_over(const HealHandover& handover, TimePoint now, Effects& out) {
  if (!handover_retry_at_.emplace(handover.shard, now + kHandoverInterval).second) return;
  const ShardInfo& shard = *topology_->find_shard(handover.shard);
  if (handover.to == shard.home) observer_.note_return(shard.id);
  out.log(LogLevel::info,
          "healing: handing shard " + shard.name + " over to " + topology_->find_node(handover.to)->name);
  out.send({self_, Role::member, shard.id}, HandOver{0, handover.to});
}

/// C1 and C4. Asks the remaining copies, unless the step removes none.
bool Healer::is_confirmed(const HealChange& step, TimePoint now, Effects& out) {
  if (step.removed == NodeId{} || !rules_.confirm_copies) return true;
  const ShardInfo& remaining = step.change.shards.front().next;
  const std::pair copy(remaining.id, step.removed);
  auto check = checks_.find(copy);
  if (check == checks_.end() ||
      !check->second.is_valid_for(remaining, now - patience_for_copies(copy_times_, remaining))) {
    const std::uint64_t request = copy_check_request(remaining, ++requests_, rules_.scrub_last);
    check = checks_.insert_or_assign(copy, CopyCheck(remaining, process_, request, now)).first;
    copy_times_.on_asked(request, now);
  }
  check->second.ask(out);
  return check->second.unconfirmed().empty();
}

void Healer::propose(HealChange step, TimePoint now, Effects& out) {
  step.change.id = SplitMix64(process_ ^ std::uint64_t{self_.value} << 40 ^ ++requests_).next() | 1;
  out.send({self_, Role::registrar, {}}, ProposeChange{step.change, now + kHealChangeLifetime});
  proposed_ = std::move(step);
}

}  // namespace dkv
