#include "gateway/cli/recover/recovery_run.hpp"

#include <algorithm>

#include "gateway/cli/cluster/layout_change.hpp"
#include "gateway/cli/restore/new_epochs.hpp"
#include "gateway/cli/wait.hpp"
#include "gateway/common/admin/errors.hpp"
#include "gateway/common/diagnosis/measures/fill_progress.hpp"
#include "gateway/common/diagnosis/measures/port_probe.hpp"
#include "messages/compat.hpp"
#include "messages/try.hpp"
#include "topology/lineage.hpp"
#include "topology/stand_ins.hpp"

namespace dkv::cli {

namespace {

/// Each look at the cluster waits this long for the lost nodes. A look also stays valid for this long.
constexpr std::chrono::milliseconds kRecoveryLookTime{1000};
constexpr std::chrono::milliseconds kRecoveryPause{100};
/// Longer than a node works on a command before it says how far it is.
constexpr std::chrono::milliseconds kRecoveryAnswerTime{6000};
/// Longer than nodes need to notice a death, and than a failover takes after a restart.
constexpr std::chrono::seconds kOrdinaryFailoverTime{8};
/// Each request restarts the rebuild, so it is repeated only after this.
constexpr std::chrono::seconds kRebuildRequestInterval{5};
/// As often as the other commands that wait for a copy report.
constexpr std::chrono::seconds kCatchUpNoteInterval{4};

bool has_shard_action(const RecoveryPlan& plan, ShardAction action) {
  return std::ranges::count(plan.primaries, action, &PrimaryChoice::action) != 0;
}

bool has_opening_copy(const RecoveryPlan& plan) {
  return std::ranges::count(plan.primaries, ShardObstacle::opening, &PrimaryChoice::obstacle) != 0;
}

/// The request goes through a shard's member, and only a node that knows of its isolation takes it. The node
/// with the newest topology knows all that must take part.
std::optional<rpc::Control> keeper_rebuild_request(const ClusterView& view) {
  std::optional<rpc::Control> request;
  std::uint64_t newest = 0;
  for (const Answer& answer : view.answers) {
    if (!answer.status || !answer.status->isolated || answer.status->topology_version < newest) continue;
    for (const ShardInfo& shard : view.topology->shards) {
      if (!is_member(shard, answer.node->id) || view.member(answer.node->id, shard.id) == nullptr) continue;
      request = {rpc::ControlAction::promote_without_missing, shard.name, answer.node->name};
      newest = answer.status->topology_version;
    }
  }
  return request;
}

/// Whether a rebuild has left shards without a primary. An interrupted run may not have raised the epochs.
bool follows_keeper_rebuild(const RecoveryPlan& plan) {
  return has_register_restarted(*plan.topology) &&
         std::ranges::any_of(plan.primaries, [&](const PrimaryChoice& choice) {
           return choice.action == ShardAction::force &&
                  plan.topology->find_shard(choice.shard)->folders.empty();
         });
}

/// A number that changes while any lagging copy makes progress.
std::uint64_t catch_up_progress(const ClusterView& view, const RecoveryPlan& plan) {
  std::uint64_t sum = 0;
  for (const auto& [shard, node] : plan.lagging_copies) {
    if (const MemberStatus* copy = view.member(node, shard)) sum += copy->durable.value + copy->copied_bytes;
  }
  return sum;
}

void print_catch_up(const ClusterView& view, const RecoveryPlan& plan) {
  for (const auto& [id, node] : plan.lagging_copies) {
    const ShardInfo& shard = *view.topology->find_shard(id);
    if (const auto fill = fill_progress(view, shard, node))
      print_escaped("shard " + shard.name + " on " + view.name_of(node) + ": " + describe(*fill), stderr);
  }
}

NextStep step_for_unsettled(const ClusterView& view, const RecoveryPlan& plan) {
  std::vector<std::string> awaited;
  awaited.reserve(plan.lagging_copies.size());
  for (const auto& [shard, node] : plan.lagging_copies)
    awaited.push_back("shard " + view.topology->find_shard(shard)->name + " on " + view.name_of(node));
  std::string text = "A shard has no primary.";
  if (!plan.voteless_keepers.empty()) text = "Not all keepers vote: " + list(plan.voteless_keepers) + ".";
  if (!awaited.empty()) text = "Not all copies are in sync: " + list_briefly(awaited) + ".";
  return {text + " Find out why.", {"status"}};
}

}  // namespace

RecoveryRun::RecoveryRun(GlobalOptions options, ClientOptions client, RecoveryRequest request)
    : options_(std::move(options)), client_(std::move(client)), request_(std::move(request)) {
  options_.timeout = client_.deadline;
}

// ---- planning

Result<ClusterView> RecoveryRun::look() {
  Observer observer(with_deadline(client_, kRecoveryLookTime));
  auto view = look_at_cluster(observer, StatusDetail::usage);
  if (!view) return view;
  // Later steps need not wait for seeds that are lost.
  if (auto survivors = observer.answering_endpoints(*view); !survivors.empty())
    client_.seeds = options_.nodes = std::move(survivors);
  return view;
}

/// Repeats the look while an error may pass.
Result<RecoveryRun::Review> RecoveryRun::review(bool has_waited) {
  const std::chrono::milliseconds patience = confirmed_ != nullptr ? client_.deadline : kOrdinaryFailoverTime;
  for (const Wait wait("the nodes", patience);; wait.pause(kRecoveryPause)) {
    const bool is_last = !wait.has_time();
    auto view = look();
    Result<RecoveryPlan> plan = view ? plan_recovery(*view, request_, has_waited, confirmed_) : view.error();
    if (view && !plan && is_last) plan = plan_recovery(*view, request_, true, confirmed_);
    if (!plan && (is_last || !is_transient(plan.error()))) return plan.error();
    if (!plan) continue;
    if (confirmed_ != nullptr) {
      if (const auto checked = check_no_greater_loss(*plan, *confirmed_); !checked) return checked.error();
    }
    return Review{std::move(*view), std::move(*plan)};
  }
}

Result<void> RecoveryRun::check_not_frozen(const Review& review) const {
  ClusterView view = review.view;
  probe_silent_nodes(view);
  for (const Answer& answer : view.answers) {
    if (!answer.holds_connections) continue;
    return Error{Errc::bad_request,
                 answer.node->name + " is not lost: " + answer.node->rpc +
                     " accepts connections. It may be frozen, or have other credentials. Stop it for good"};
  }
  return {};
}

Result<RecoveryPlan> RecoveryRun::prepare() {
  const Wait opening(Wait::kSilent, client_.deadline);
  bool is_probed = false;
  for (Wait wait("a failover", kOrdinaryFailoverTime);; wait.pause(kRecoveryPause)) {
    DKV_TRY(auto now, review(!wait.has_time()));
    if (!std::exchange(is_probed, true)) {
      if (const auto gone = check_not_frozen(now); !gone) return gone.error();
    }
    if (has_opening_copy(now.plan) && opening.has_time()) {
      wait.restart();
    } else if (now.plan.rebuilds_keepers || !has_shard_action(now.plan, ShardAction::elect)) {
      return std::move(now.plan);
    }
  }
}

Result<RecoveryPlan> RecoveryRun::carry_out(const RecoveryPlan& confirmed) {
  confirmed_ = &confirmed;
  if (confirmed.changes_anything()) {
    if (const auto done = make_changes(); !done) return done.error();
  } else if (confirmed.is_settled()) {
    return confirmed;
  }
  return await_settled();
}

Result<void> RecoveryRun::make_changes() {
  auto now = review(false);
  if (!now) return now.error();
  Result<void> done = check_not_frozen(*now);
  const bool raises_epochs = now->plan.rebuilds_keepers || follows_keeper_rebuild(now->plan);
  if (done && now->plan.rebuilds_keepers) done = rebuild_keepers(std::move(*now));
  // The lost keepers may have known higher epochs, whose fencing tokens must not repeat.
  has_begun_ = has_begun_ || (done && raises_epochs);
  if (done && raises_epochs) done = raise_epochs(client_, 0, client_.deadline, false);
  if (!done) return done.error();
  now = restore_service();
  if (!now) return now.error();
  done = replace_keepers(now->plan);
  if (done) done = swap_copies(*now);
  return done ? remove_nodes(*now) : done;
}

Result<std::string> RecoveryRun::send(const NodeInfo& node, const rpc::Control& command) {
  auto answer = Client(with_deadline(client_, kRecoveryAnswerTime)).control(node.rpc, command);
  has_begun_ = has_begun_ || answer || is_transient(answer.error());
  return answer;
}

// ---- forced steps

Result<void> RecoveryRun::rebuild_keepers(Review now) {
  print_escaped("rebuilding the keepers", stderr);
  std::chrono::steady_clock::time_point asks_at;
  std::string reason = "see distrikv status";
  for (const Wait wait("the keepers", client_.deadline); wait.has_time(); wait.pause(kRecoveryPause)) {
    const auto request = keeper_rebuild_request(now.view);
    if (request && std::chrono::steady_clock::now() >= asks_at) {
      const auto begun = send(*now.plan.topology->find_node(request->node), *request);
      if (!begun && !is_transient(begun.error())) return begun.error();
      reason = begun ? "see distrikv status" : begun.error().message;
      asks_at = std::chrono::steady_clock::now() + kRebuildRequestInterval;
    }
    DKV_TRY(auto next, review(false));
    if (!next.plan.rebuilds_keepers) return {};
    now = std::move(next);
  }
  return Error{Errc::unavailable, "the keepers are not rebuilt yet: " + reason};
}

/// Stops when the review is too old to rely on.
Result<void> RecoveryRun::force_promotions(const Review& now, Error& last_refusal) {
  const Wait validity(Wait::kSilent, kRecoveryLookTime);
  for (const PrimaryChoice& choice : now.plan.primaries) {
    if (choice.action != ShardAction::force || forced_.contains(choice.shard) || !validity.has_time())
      continue;
    const std::string& shard = now.plan.topology->find_shard(choice.shard)->name;
    const NodeInfo& node = *now.plan.topology->find_node(choice.primary);
    const auto promoted = send(node, {rpc::ControlAction::promote, shard, node.name});
    if (!promoted && !is_transient(promoted.error())) return promoted.error();
    if (promoted) {
      forced_.insert(choice.shard);
      print_escaped("shard " + shard + ": promoted " + node.name + " at event " +
                        std::to_string(choice.last_event.value_or(Seq{}).value),
                    stderr);
    } else {
      last_refusal.message =
          "shard " + shard + " was not promoted on " + node.name + ": " + promoted.error().message;
    }
  }
  return {};
}

/// Ends when every shard serves or is blocked.
Result<RecoveryRun::Review> RecoveryRun::restore_service() {
  Error failure{Errc::unavailable, "some shards do not serve yet: see distrikv status"};
  Wait failover(Wait::kSilent, kOrdinaryFailoverTime);
  for (Wait wait("the primaries", client_.deadline + kOrdinaryFailoverTime);; wait.pause(kRecoveryPause)) {
    auto now = review(!failover.has_time());
    if (!now) return now;
    const RecoveryPlan& plan = now->plan;
    const std::size_t forced_before = forced_.size();
    if (!plan.rebuilds_keepers) {
      if (const auto forced = force_promotions(*now, failure); !forced) return forced.error();
    }
    if (forced_.size() > forced_before) wait.restart();
    const bool awaits_logs = has_opening_copy(plan) && wait.has_time();
    if (awaits_logs) failover.restart();
    if (!awaits_logs && !plan.rebuilds_keepers && !has_shard_action(plan, ShardAction::force) &&
        !has_shard_action(plan, ShardAction::elect))
      return now;
    if (!wait.has_time()) return failure;
  }
}

// ---- layout changes

/// Returns once the command is done or, for a removal, has begun.
Result<void> RecoveryRun::submit(const rpc::Control& command, const Review& now) {
  std::vector<const NodeInfo*> nodes;
  for (const Answer& answer : now.view.answers) {
    if (answer.status) nodes.push_back(answer.node);
  }
  std::size_t failures = 0;
  for (Wait wait("the change", client_.deadline);; wait.pause(kRecoveryPause)) {
    const NodeInfo& node = *nodes[failures % nodes.size()];
    const auto answer = send(node, command);
    if (answer) return {};
    if (compat::step_in_progress(answer.error())) {
      wait.restart();
    } else if (++failures; !is_transient(answer.error()) || !wait.has_time()) {
      return answer.error();
    }
    if (command.action != rpc::ControlAction::remove_node) continue;
    const auto topology = Client(with_deadline(client_, kRecoveryLookTime)).whole_topology_of(node.rpc);
    const NodeInfo* subject = topology ? topology->find_node(command.node) : nullptr;
    if (subject != nullptr && contains(topology->leaving, subject->id)) return {};
  }
}

Result<void> RecoveryRun::replace_keepers(const RecoveryPlan& plan) {
  if (!plan.changes_seats()) return {};
  const std::vector<std::string> names = node_names_of(*plan.topology, plan.replacements.keepers);
  print_escaped("making " + list(names) + " the keepers", stderr);
  const auto done = run_layout_command(options_, {rpc::ControlAction::give_keepers, "", "", names});
  has_begun_ = has_begun_ || done || is_transient(done.error());
  return done ? Result<void>() : done.error();
}

/// The new copy comes first, so an interruption leaves a copy too many and never one too few.
Result<void> RecoveryRun::swap_copies(const Review& now) {
  for (const CopySwap& swap : now.plan.replacements.swaps) {
    const std::string& shard = now.plan.topology->find_shard(swap.shard)->name;
    const std::string& from = now.view.name_of(swap.from);
    const std::string to = swap.to ? now.view.name_of(*swap.to) : "";
    print_escaped(std::string("shard ")
                      .append(shard)
                      .append(swap.to ? ": replacing" : ": removing")
                      .append(" the copy on ")
                      .append(from)
                      .append(swap.to ? " with one on " : "")
                      .append(to),
                  stderr);
    Result<void> done = swap.to ? submit({rpc::ControlAction::add_copy, shard, to}, now) : Result<void>();
    if (done) done = submit({rpc::ControlAction::remove_copy, shard, from}, now);
    if (!done) return done;
  }
  return {};
}

/// A removal may wait for the other copies of its shards, unless their nodes are being removed too. So all
/// begin before any is awaited.
Result<void> RecoveryRun::remove_nodes(const Review& now) {
  std::vector<rpc::Control> removals;
  for (const std::string& name : node_names_of(*now.plan.topology, now.plan.replacements.removals)) {
    removals.push_back({rpc::ControlAction::remove_node, "", name});
    compat::set_allows_fewer_copies(removals.back(), request_.allows_fewer_copies);
    print_escaped("removing " + name, stderr);
    if (auto begun = submit(removals.back(), now); !begun) return begun;
  }
  for (const rpc::Control& removal : removals) {
    if (const auto done = run_layout_command(options_, removal); !done) return done.error();
  }
  return {};
}

// ---- the result

/// Only a new look at the cluster shows whether the changes have had their effect.
Result<RecoveryPlan> RecoveryRun::await_settled() {
  std::uint64_t progress = 0;
  Wait silence(Wait::kSilent, kCatchUpNoteInterval);
  for (Wait wait("the copies", client_.deadline);; wait.pause(kRecoveryPause)) {
    DKV_TRY(auto now, review(false));
    RecoveryPlan& plan = now.plan;
    if (const std::uint64_t sum = catch_up_progress(now.view, plan); std::exchange(progress, sum) != sum)
      wait.restart();
    if (plan.is_settled() || !wait.has_time()) {
      if (!plan.is_settled()) plan.next_steps.push_back(step_for_unsettled(now.view, plan));
      if (plan.next_steps.empty() && plan.changes_anything())
        plan.next_steps.push_back(
            {"The cluster has changed since the plan was shown. Check it.", {"status"}});
      return std::move(plan);
    }
    if (silence.has_time()) continue;
    print_catch_up(now.view, plan);
    silence.restart();
  }
}

}  // namespace dkv::cli
