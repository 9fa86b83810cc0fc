#include "actors/member/repair.hpp"

#include <utility>

#include "actors/member/source_check.hpp"
#include "messages/repair.hpp"

namespace dkv {

namespace {
// Long enough for `distrikv verify --repair` to see it.
constexpr Duration kCancellationShownFor = 5s;
}  // namespace

Result<void> Repair::request(Epoch epoch, Effects& out) {
  // The command has compared the data of that epoch's primary, and of no other.
  if (view_.is_registered_primary() || epoch != view_.shard->epoch)
    return Error{Errc::unavailable, "the shard has entered a new epoch; run the command again"};
  if (is_wanted()) return {};
  view_.log(LogLevel::info, "an operator asked to rebuild this replica", out);
  requested_in_ = epoch;
  cancellation_.clear();
  ++attempt_;
  checked_in_ = refused_in_ = {};
  return {};
}

/// D5: a forced promotion or a contest makes the register forget all folders but the new primary's.
void Repair::on_topology() const {
  const ShardInfo& shard = *view_.shard;
  const bool is_cut = folder_of(shard, view_.self.node) == nullptr ||
                      (view_.is_registered_primary() && shard.folders.size() == 1);
  view_.health->set_standing(view_.is_eligible(), is_cut && view_.rules.keep_after_force);
}

void Repair::on_checked(NodeId from, const peer::SourceChecked& answer) {
  if (view_.shard == nullptr || from != view_.shard->primary || answer.process != view_.process + attempt_)
    return;
  if (answer.epoch == kDamagedSource) {
    refused_in_ = view_.shard->epoch;
  } else if (answer.epoch == view_.shard->epoch) {
    checked_in_ = answer.epoch;
  }
}

void Repair::report(const Address& primary, TimePoint now, Effects& out) {
  if (!is_wanted()) return;
  report_at_ = now + 2 * view_.timing.heartbeat;
  if (primary.node != view_.self.node)
    out.send(primary, peer::DamageReport{view_.self.shard, view_.process + attempt_, view_.incarnation});
}

void Repair::tick(bool may_leave, TimePoint now, Effects& out) {
  if (!is_wanted() || is_released_) return;
  if (view_.health->is_damaged() && !std::exchange(is_damage_logged_, true)) {
    requested_in_.reset();
    view_.log(LogLevel::error, "this copy is damaged: " + view_.health->damage(), out);
  }
  follow_node();
  if (requested_in_) review_request(now, out);
  const ShardInfo& shard = *view_.shard;
  const bool is_checked = checked_in_ != Epoch{} && checked_in_ == shard.epoch && refused_in_ != shard.epoch;
  is_leaving_ = is_wanted() && is_checked && may_leave && obstacle_ == "" && !view_.is_registered_primary();
  if (is_leaving_ && !view_.isolated && (!view_.is_in_sync(view_.self.node) || !view_.rules.leave_first))
    return release(out);
  if (now >= report_at_) report({shard.primary, Role::member, shard.id}, now, out);
}

void Repair::follow_node() {
  if (!std::exchange(is_node_asked_, true)) view_.health->set_wants_rebuild(true);
  const std::optional<std::string> before = std::exchange(obstacle_, view_.health->obstacle());
  if (obstacle_ != "" || before.value_or("").empty()) return;
  // The last scrub may be weeks old.
  ++attempt_;
  checked_in_ = {};
}

/// A copy without damage must not wait for ever, because its primary never hands over to it meanwhile.
void Repair::review_request(TimePoint now, Effects& out) {
  const Epoch epoch = view_.shard->epoch;
  const std::string reason = requested_in_ != epoch ? "the shard has entered a new epoch"
                             : refused_in_ == epoch ? "the primary is damaged"
                                                    : obstacle_.value_or("");
  if (reason.empty()) return;
  requested_in_.reset();
  is_node_asked_ = false;
  view_.health->set_wants_rebuild(false);
  cancellation_ = "the requested repair was cancelled: " + reason;
  cancellation_shown_until_ = now + kCancellationShownFor;
  view_.log(LogLevel::warning, cancellation_, out);
}

/// The router answers for this member until the next one has started.
void Repair::release(Effects& out) {
  is_released_ = true;
  out.send({view_.self.node, Role::router, {}}, Stopping{});
  view_.health->release();
}

TimePoint Repair::wake_at() const {
  return is_wanted() && !is_released_ && view_.shard != nullptr ? report_at_ : kNever;
}

void Repair::explain(bool has_successor, TimePoint now, MemberStatus& status) const {
  const auto add_problem = [&](const std::string& text) {
    status.problem = status.problem.empty() ? text : text + "; " + status.problem;
  };
  if (!is_wanted()) {
    if (!cancellation_.empty() && now < cancellation_shown_until_) add_problem(cancellation_);
    return;
  }
  status.damage = view_.health->damage();
  // A failed log or checkpoint has put the same text there.
  if (!status.damage.empty() && status.problem.starts_with(status.damage)) status.problem.clear();
  add_problem((status.damage.empty() ? "a repair was requested" : "this copy is damaged: " + status.damage) +
              (view_.shard == nullptr ? "" : ". " + next_step(has_successor)));
  if (status.primary) return;
  if (status.ready || status.damage.empty()) status.state = kAwaitingRepair;
  status.ready = false;
}

std::string Repair::next_step(bool has_successor) const {
  const ShardInfo& shard = *view_.shard;
  const std::string salvage =
      "so nothing is moved or deleted. Start a node that has a sound copy. If there is none, stop the "
      "shard's nodes, and on the primary run: " +
      salvage_advice(shard.name, !shard.replicas.empty());
  if (view_.is_registered_primary())
    return has_successor ? "A replica is taking over" : "No sound replica is in sync, " + salvage;
  const std::string& primary = view_.node_name(shard.primary);
  if (refused_in_ == shard.epoch && shard.epoch != Epoch{})
    return "The primary " + primary + " is damaged too, " + salvage;
  if (const std::string obstacle = obstacle_.value_or(""); !obstacle.empty()) return kNotRebuilt + obstacle;
  if (is_leaving_) return "It is leaving the in-sync set, and will then be rebuilt";
  return "It will be rebuilt once the primary " + primary +
         " has scrubbed its own store. A primary older than 0.2.0 cannot do that; upgrade it";
}

}  // namespace dkv
