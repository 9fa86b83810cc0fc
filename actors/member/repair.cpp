#include "actors/member/repair.hpp"

#include <algorithm>
#include <utility>
#include <vector>

#include "actors/member/source_check.hpp"
#include "actors/replica/replica_actor.hpp"
#include "messages/admin/repair.hpp"
#include "messages/explanation.hpp"
#include "topology/cut.hpp"

namespace dkv {

namespace {
// Long enough for `distrikv verify --repair` to see it.
constexpr Duration kCancellationShownFor = 5s;
// How long a copy that is only behind waits for the primary's scrub, if it can keep its files. A primary
// whose LMDB cannot be scrubbed never answers.
constexpr Duration kScrubWait = 600s;
// Surveys number their queries from 1.
constexpr std::uint64_t kHeadQuery = 0;

std::vector<AdviceStep> salvage_steps(const ShardView& view) {
  const ShardInfo& shard = *view.shard;
  std::vector<std::string> replicas;
  replicas.reserve(shard.replicas.size());
  for (const NodeId node : shard.replicas) replicas.push_back(view.node_name(node));
  std::vector<AdviceStep> steps{{"Start a node that has a sound copy"},
                                {.text = "If there is none, stop the shard's nodes, and on the primary run:",
                                 .local_command = salvage_command_line(shard.name, replicas),
                                 .may_lose_data = true}};
  if (!replicas.empty()) steps.push_back({salvage_placeholders(shard.name)});
  return steps;
}
}  // namespace

Result<void> Repair::request(Epoch epoch, bool overwrites, Effects& out) {
  // The command has compared the data of that epoch's primary, and of no other.
  if (view_.is_registered_primary() || epoch != view_.shard->epoch)
    return Error{Errc::unavailable, "the shard has entered a new epoch; run the command again"};
  if (overwrites && std::exchange(ordered_in_, epoch) != epoch) restart_checks();
  if (is_wanted()) return {};
  view_.log(LogLevel::info, "an operator asked to rebuild this replica", out);
  requested_in_ = epoch;
  cancellation_ = {};
  restart_checks();
  refused_in_ = {};
  return {};
}

/// The last scrubs may be weeks old.
void Repair::restart_checks() {
  ++attempt_;
  checked_in_ = {};
  checked_replicas_.clear();
  other_epochs_.clear();
}

/// D5. A damaged copy cannot compare its epochs (N2), so it would not notice a rollback either.
bool Repair::is_history_cut() const {
  const bool is_proven = was_never_cut(*view_.topology, *view_.shard) && !view_.health->is_damaged();
  return !is_proven && unnamed::has_forgotten_folders(*view_.shard, view_.self.node) &&
         view_.rules.keep_after_force;
}

void Repair::on_topology() const { view_.health->set_standing(view_.is_eligible(), is_history_cut()); }

void Repair::on_checked(NodeId from, const peer::SourceChecked& answer) {
  if (view_.shard == nullptr || answer.process != view_.process + attempt_) return;
  if (from != view_.shard->primary) {
    checked_replicas_[from] = answer.epoch;
  } else if (answer.epoch == kDamagedSource) {
    // The damage may be a read error that passes. Only a later scrub shows that.
    if (std::exchange(refused_in_, view_.shard->epoch) != view_.shard->epoch) restart_checks();
  } else if (answer.epoch == view_.shard->epoch) {
    checked_in_ = answer.epoch;
    refused_in_ = {};
  }
}

void Repair::on_copy_state(NodeId from, const peer::CopyState& state) {
  if (state.request != kHeadQuery || state.process != view_.process + attempt_) return;
  if (state.part == peer::CopyPart::follows && !state.epochs.empty()) {
    other_epochs_[from] = state.epochs;
  } else {  // its last scrub may have been of other files
    other_epochs_.erase(from);
    checked_replicas_.erase(from);
  }
}

/// D8: a longer log has every acknowledged write of this copy, or a later version. The order is strict, so
/// two copies never rely on each other.
bool Repair::may_rely_on(NodeId node) const {
  if (view_.is_in_sync(node)) return true;
  const auto other = other_epochs_.find(node);
  if (need_ != Need::snapshot || other == other_epochs_.end() || !contains(view_.shard->replicas, node))
    return false;
  const bool is_longer =
      std::pair(head_of(other->second), node) > std::pair(head_of(epochs_), view_.self.node);
  return (is_longer && has_unique_events(epochs_, other->second, commit_) != Truth::yes) ||
         !view_.rules.older_first;
}

bool Repair::keeps_outdated_copy(const ReplicaActor& replica) const {
  const bool may_go = is_leaving_ || is_released_ || requested_in_ || overwrite_in_ == view_.shard->epoch;
  return !may_go && !view_.is_in_sync(view_.self.node) && !view_.is_registered_primary() &&
         !is_history_cut() && replica.can_lead() && replica.holds_data() && view_.rules.in_turn;
}

void Repair::on_heartbeat(const Address& primary, TimePoint now, Effects& out) {
  heartbeat_at_ = now;
  report(primary, now, out);
}

void Repair::report(const Address& primary, TimePoint now, Effects& out) {
  if (!is_wanted()) return;
  report_at_ = now + 2 * view_.timing.heartbeat;
  const auto send_to = [&](NodeId node) {
    if (node == view_.self.node) return;
    out.send({node, Role::member, view_.self.shard},
             peer::DamageReport{view_.self.shard, view_.process + attempt_, view_.incarnation});
  };
  send_to(primary.node);
  if (!lacks_room()) return;
  for (const NodeId node : view_.shard->replicas) {
    if (may_rely_on(node)) send_to(node);
    if (need_ != Need::snapshot || node == view_.self.node || view_.is_in_sync(node)) continue;
    out.send({node, Role::member, view_.self.shard},
             peer::CopyQuery{view_.self.shard, view_.process + attempt_, kHeadQuery});
  }
}

void Repair::observe(const ReplicaActor* replica, TimePoint now) {
  if (is_released_) return;
  Need need = Need::none;
  if (replica != nullptr && !replica->is_opening() && view_.rules.keep_old) {
    // Until a new copy is in sync, it holds only what this primary has just sent. It may start over.
    if (view_.is_eligible()) {
      overwrite_in_ = {};
    } else if (!replica->holds_data()) {
      overwrite_in_ = view_.shard->epoch;
    }
    if (replica->needs_replacement() && overwrite_in_ != view_.shard->epoch) {
      need = Need::snapshot;
      const Position head = replica->head();
      if (head != head_of(epochs_)) epochs_ = replica->history({{head.epoch, {}, head.seq}});
      commit_ = std::min(replica->commit(), head.seq);
    } else if (view_.health->has_old_files() && replica->is_paused_for_room(now)) {
      need = Need::room;
    }
  }
  if (view_.health->is_damaged() || requested_in_) need = Need::none;
  if (std::exchange(need_, need) == need) return;
  needed_since_ = now;
  is_leaving_ = false;
  ordered_in_.reset();
  restart_checks();
  withdraw_from_node();
}

bool Repair::lacks_room() const { return need_ == Need::room || (obstacle_ && obstacle_->lacks_space); }

Replacement Repair::replacement() const {
  const Epoch epoch = view_.shard->epoch;
  const bool has_sound_primary = epoch != Epoch{} && refused_in_ != epoch;
  const auto is_checked = [&](const auto& one) { return one.second == epoch && may_rely_on(one.first); };
  return {.is_primary_checked = has_sound_primary && checked_in_ == epoch,
          .is_check_overdue =
              has_sound_primary && need_ == Need::snapshot && heartbeat_at_ >= needed_since_ + kScrubWait,
          .is_replica_checked = std::ranges::any_of(checked_replicas_, is_checked),
          .has_room_for_both = !lacks_room(),
          // A requested repair replaces a copy that differs, and the primary may be the wrong one.
          .may_be_unique = is_history_cut() || requested_in_.has_value(),
          .is_ordered = ordered_in_ == epoch};
}

void Repair::tick(bool may_leave, TimePoint now, Effects& out) {
  if (!is_wanted() || is_released_) return;
  if (view_.health->is_damaged() && !view_.health->is_in_doubt() && !std::exchange(is_damage_logged_, true)) {
    requested_in_.reset();
    view_.log(LogLevel::error, "found that it is damaged: " + view_.health->damage(), out);
  }
  if (need_ != Need::room) follow_node();
  if (requested_in_) review_request(now, out);
  const bool is_node_able =
      (obstacle_ == CopyHealth::Obstacle{} || lacks_room()) && !view_.health->is_in_doubt();
  const Disposal disposal = is_node_able ? disposal_of(replacement(), view_.rules) : Disposal::wait;
  is_leaving_ = is_wanted() && disposal != Disposal::wait && may_leave && !view_.is_registered_primary();
  if (is_leaving_ && !view_.isolated && (!view_.is_in_sync(view_.self.node) || !view_.rules.leave_first))
    return dispose(disposal, out);
  if (now >= report_at_) report({view_.shard->primary, Role::member, view_.self.shard}, now, out);
}

void Repair::follow_node() {
  if (!std::exchange(is_node_asked_, true)) view_.health->set_wants_rebuild(true);
  const auto before = std::exchange(obstacle_, view_.health->obstacle());
  if (obstacle_ == CopyHealth::Obstacle{} && before && before != obstacle_) restart_checks();
}

void Repair::withdraw_from_node() {
  obstacle_.reset();
  if (std::exchange(is_node_asked_, false)) view_.health->set_wants_rebuild(false);
}

/// A copy without damage must not wait for ever, because its primary never hands over to it meanwhile.
void Repair::review_request(TimePoint now, Effects& out) {
  const Epoch epoch = view_.shard->epoch;
  const bool has_sound_source = requested_in_ == epoch && refused_in_ != epoch;
  if (has_sound_source && lacks_room() && ordered_in_ == epoch) return;
  Explanation reason = has_sound_source         ? explain_obstacle()
                       : requested_in_ != epoch ? Explanation{"the shard has entered a new epoch"}
                                                : Explanation{"the primary is damaged"};
  if (reason.what.empty()) return;
  is_cancelled_for_room_ = has_sound_source && lacks_room();
  requested_in_.reset();
  ordered_in_.reset();
  withdraw_from_node();
  reason.what.insert(0, "the requested repair was cancelled: ");
  cancellation_ = std::move(reason);
  cancellation_shown_until_ = now + kCancellationShownFor;
  view_.log(LogLevel::warning, text_of(cancellation_), out);
}

void Repair::dispose(Disposal disposal, Effects& out) {
  const bool destroys = disposal == Disposal::destroy;
  if (destroys) {
    view_.log(
        LogLevel::info,
        std::string("giving up the old data to make room, because ") +
            (replacement().is_ordered ? "an operator allows it" : "two other copies have passed a scrub"),
        out);
  }
  if (need_ == Need::room) return view_.health->discard_old_files();
  if (need_ == Need::snapshot && destroys) {
    overwrite_in_ = view_.shard->epoch;  // in place, so that no other shard takes the space
    return;
  }
  is_released_ = true;
  // The routers answer for this member until the next one has started.
  view_.tell_routers(Stopping{}, out);
  view_.health->release(disposal == Disposal::keep, destroys);
}

TimePoint Repair::wake_at() const {
  return is_wanted() && !is_released_ && view_.shard != nullptr ? report_at_ : kNever;
}

void Repair::explain(bool has_successor, TimePoint now, MemberStatus& status) const {
  CopyProblem& parts = *status.problem_parts;
  const auto put_first = [&](Explanation problem) {
    set_problem(status, combined(std::move(problem), own_problem(status)));
  };
  if (!is_wanted()) {
    if (cancellation_.what.empty() || now >= cancellation_shown_until_) return;
    parts.lacks_room_for_repair = is_cancelled_for_room_;
    return put_first(cancellation_);
  }
  if (need_ != Need::none && !view_.health->is_damaged()) {
    if (ordered_in_) status.state = kAwaitingRepair;
    if (need_ == Need::room) set_problem(status, {});
    return put_first(with_next_step("this copy needs a snapshot", has_successor, parts));
  }
  status.damage = view_.health->damage();
  // A failed log or checkpoint has put the same text there.
  if (!status.damage.empty() && status.problem.starts_with(status.damage)) set_problem(status, {});
  const std::string what =
      status.damage.empty() ? "a repair was requested" : "this copy is damaged: " + status.damage;
  put_first(view_.shard == nullptr ? Explanation{what} : with_next_step(what, has_successor, parts));
  if (status.primary) return;
  if (status.ready || status.damage.empty()) status.state = kAwaitingRepair;
  status.ready = false;
}

/// Empty if nothing on this node prevents the rebuild.
Explanation Repair::explain_obstacle() const {
  if (!lacks_room()) {
    const CopyHealth::Obstacle obstacle = obstacle_.value_or(CopyHealth::Obstacle{});
    if (obstacle.advice.empty()) return {obstacle.text};
    return {.what = obstacle.text, .advice = {{obstacle.advice}}};
  }
  const bool may_be_unique = replacement().may_be_unique;
  Explanation lack{.what = obstacle_ && obstacle_->lacks_space ? obstacle_->text : kNoRoomForBoth,
                   .advice = {{"Free some space"}}};
  if (!may_be_unique && view_.shard->replicas.size() > 1)
    lack.advice.push_back(
        {"Or wait for another replica to pass a scrub, and start its node if that is down"});
  lack.advice.push_back(
      {.text =
           may_be_unique
               ? "Or save its folder elsewhere, because it may hold writes that the primary lacks, and run:"
               : "Or, to rely on the primary alone once that has passed a scrub, run:",
       .arguments = {"verify", view_.shard->name, "--repair", view_.node_name(view_.self.node),
                     "--overwrite"},
       .may_lose_data = true});
  return lack;
}

Explanation Repair::with_next_step(std::string what, bool has_successor, CopyProblem& parts) const {
  const ShardInfo& shard = *view_.shard;
  const auto next = [&](const std::string& step, std::vector<AdviceStep> advice = {}) {
    return Explanation{std::move(what), {step}, std::move(advice)};
  };
  const auto stuck = [&](const std::string& cause) {
    return next(cause + ", so nothing is moved or deleted", salvage_steps(view_));
  };
  if (view_.is_registered_primary())
    return has_successor ? next("A replica is taking over") : stuck("No sound replica is in sync");
  const std::string& primary = view_.node_name(shard.primary);
  if (refused_in_ == shard.epoch && shard.epoch != Epoch{})
    return stuck("The primary " + primary + (need_ == Need::none ? " is damaged too" : " is damaged"));
  parts.lacks_room_for_repair = lacks_room() && !is_leaving_ && ordered_in_ != shard.epoch;
  parts.is_repair_blocked =
      parts.lacks_room_for_repair || (!lacks_room() && obstacle_ && !obstacle_->text.empty());
  if (parts.is_repair_blocked) {
    const Explanation obstacle = explain_obstacle();
    return next("It is not rebuilt: " + obstacle.what, obstacle.advice);
  }
  if (is_leaving_) return next("It is leaving the in-sync set, and will then be rebuilt");
  return next("It will be rebuilt once the primary " + primary + " has scrubbed its own store");
}

}  // namespace dkv
