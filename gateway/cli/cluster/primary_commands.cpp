// `distrikv failover` and `distrikv promote`: an operator says who leads a shard. The first hands over
// without losing anything; the second goes on with a copy that may lack what was acknowledged, so it says
// what that may lose, and wants to be sure.
#include <algorithm>
#include <cstdio>
#include <optional>

#include "gateway/cli/cluster/promotion_risk.hpp"
#include "gateway/cli/commands.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/wait.hpp"
#include "gateway/common/diagnosis/cluster_view.hpp"
#include "gateway/common/diagnosis/findings/keeper_findings.hpp"
#include "topology/members.hpp"
#include "topology/min_in_sync.hpp"

namespace dkv::cli {

namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;

// For what a node that lives answers at once: one that is down must not use up the command's time.
constexpr std::chrono::milliseconds kQuestionTime{500};
// A command that is sent just before the timeout still gets this long, so that its outcome is known.
constexpr std::chrono::milliseconds kLastCommandTime{2000};
// Between asking a cluster that is changing and asking it again.
constexpr std::chrono::milliseconds kPause{50};
// What a register that begins anew may take before it is asked again, which begins that from the start; and
// what members may take then to find out who of them has everything.
constexpr std::chrono::milliseconds kBeginAnew{4000};
constexpr std::chrono::milliseconds kFindPrimary{5000};
// Defaults of --timeout. A primary may wait five seconds for its replica before it rejects a handover.
constexpr std::chrono::seconds kHandoverTimeout{10};
constexpr std::chrono::seconds kGiveUpTimeout{30};

/// A command's time, and the clients that it asks with.
class Attempt {
 public:
  explicit Attempt(ClientOptions options)
      : options_(std::move(options)), began_(Clock::now()), ends_(began_ + options_.deadline) {}

  bool has_time() const { return Clock::now() < ends_; }
  double seconds() const { return std::chrono::duration<double>(Clock::now() - began_).count(); }
  /// A question about the cluster.
  Result<ClusterView> look() const {
    Observer client(with_deadline(options_, std::min(kQuestionTime, options_.deadline)));
    return look_at_cluster(client);
  }
  Result<std::string> ask(const NodeInfo& node, rpc::Control control) const {
    Client client(with_deadline(options_, std::max(std::min(kLastCommandTime, options_.deadline), left())));
    return client.control(node.rpc, std::move(control));
  }
  std::chrono::milliseconds interval() const { return std::min(kPause, left()); }

 private:
  std::chrono::milliseconds left() const {
    return std::max(1ms, std::chrono::duration_cast<std::chrono::milliseconds>(ends_ - Clock::now()));
  }

  ClientOptions options_;
  Clock::time_point began_;
  Clock::time_point ends_;
};

/// The shard and, where one is named, the node of it that is to lead. Errors: bad_request.
Result<const ShardInfo*> find(const ClusterView& view, const std::string& shard_name,
                              const std::string& node_name) {
  const ShardInfo* shard = view.topology->find_shard(shard_name);
  if (shard == nullptr) {
    std::string names;
    for (const ShardInfo& one : view.topology->shards) names += (names.empty() ? "" : ", ") + one.name;
    return Error{Errc::bad_request, "there is no shard \"" + shard_name + "\"; the shards are " + names};
  }
  if (node_name.empty()) return shard;
  const NodeInfo* node = view.topology->find_node(node_name);
  if (node == nullptr || !is_member(*shard, node->id)) {
    std::string names = view.name_of(shard->primary);
    for (const NodeId replica : shard->replicas) names += ", " + view.name_of(replica);
    return Error{Errc::bad_request, "node \"" + node_name + "\" has no replica of shard " + shard_name +
                                        "; the shard's nodes are " + names};
  }
  return shard;
}

/// The view in which the shard is served in a later epoch. Errors: unavailable when time was up before.
Result<ClusterView> await_new_primary(const Attempt& attempt, const ShardInfo& before) {
  for (const Wait wait("the new primary");; wait.pause(attempt.interval())) {
    auto view = attempt.look();
    if (!view && !attempt.has_time()) return view.error();
    if (view) {
      const ShardInfo* shard = view->topology->find_shard(before.id);
      const NodeInfo* server = view->server_of(before.id);
      if (server != nullptr && shard->epoch > before.epoch && server->id == shard->primary) return view;
      if (!attempt.has_time()) {
        return Error{Errc::unavailable, "the change was accepted, but " + view->name_of(shard->primary) +
                                            " does not serve the shard yet: see distrikv status"};
      }
    }
  }
}

/// Only a promotion has a `risk`.
int report_leader(const GlobalOptions& options, const Attempt& attempt, const ShardInfo& shard,
                  const std::string& leader, const std::string& before, const std::string& done,
                  std::optional<WriteRisk> risk = {}) {
  erase_progress_line();  // a failover may still be in its Wait
  if (options.json) {
    Json result{{"shard", shard.name},        {"from", before},               {"to", leader},
                {"epoch", shard.epoch.value}, {"seconds", attempt.seconds()}, {"message", done}};
    if (risk) result["writes_at_risk"] = name_of(*risk);
    print(result);
  } else if (leader == before) {
    std::printf("%s is the primary of shard %s: %s.\n", leader.c_str(), shard.name.c_str(), done.c_str());
  } else {
    std::printf("%s is the primary of shard %s in epoch %llu (previously %s). Completed in %.2f s.\n",
                leader.c_str(), shard.name.c_str(), static_cast<unsigned long long>(shard.epoch.value),
                before.c_str(), attempt.seconds());
  }
  return kOk;
}

/// Waits until the new primary serves, and says who it is; returns the exit code.
Result<int> report_new_primary(const GlobalOptions& options, const Attempt& attempt, const ShardInfo& before,
                               const std::string& old_primary, const std::string& done,
                               std::optional<WriteRisk> risk = {}) {
  const auto view = await_new_primary(attempt, before);
  if (!view) return view.error();
  const ShardInfo& shard = *view->topology->find_shard(before.id);
  if (risk && has_too_few_in_sync(*view->topology, shard)) {
    warn(describe_shortage(*view->topology, shard) +
         ". It refuses writes until enough replicas have caught up: see distrikv status");
  }
  return report_leader(options, attempt, shard, view->name_of(shard.primary), old_primary, done, risk);
}

// ---- promote

/// Empty, or why no node may be given up: the register would go on twice.
std::string why_not_anew(const ClusterView& view, const NodeInfo& node) {
  if (view.silent_nodes().empty()) {
    if (const auto lost = find_lost_keepers(view)) return lost->problem.text;
    return "all nodes are reachable, so none can be given up. The keepers recover within seconds if the "
           "nodes can reach each other's peer ports";
  }
  for (const Answer& answer : view.answers) {
    if (answer.status && !answer.status->isolated) {
      return answer.node->name + " reaches a majority of the keepers, but " + node.name +
             " does not: check the network between " + node.name + " and the others (peer ports)";
    }
  }
  return {};
}

bool is_isolated(const ClusterView& view, const NodeInfo& node) {
  return std::any_of(view.answers.begin(), view.answers.end(), [&](const Answer& answer) {
    return answer.node->id == node.id && answer.status && answer.status->isolated;
  });
}

/// Whether the node answers, but has not opened the copy that it has just been given.
bool is_opening_copy(const ClusterView& view, const std::string& shard_name, const std::string& node_name) {
  const auto shard = find(view, shard_name, node_name);
  const NodeInfo* node = view.topology->find_node(node_name);
  if (!shard || node == nullptr || !view.answers_at(node->id) || is_isolated(view, *node)) return false;
  const MemberStatus* copy = view.member(node->id, (*shard)->id);
  return copy == nullptr || !is_known(*copy);
}

/// Asks for it until `node` reaches a majority of the keepers; what the cluster looks like then.
Result<ClusterView> begin_register_anew(const Attempt& attempt, const ShardInfo& shard,
                                        const NodeInfo& node) {
  Error last{Errc::unavailable, "the keepers have not recovered yet"};
  Clock::time_point ask_at{};
  for (const Wait wait("the keepers"); attempt.has_time(); wait.pause(attempt.interval())) {
    auto view = attempt.look();
    if (view && !is_isolated(*view, node)) return view;
    if (Clock::now() >= ask_at) {
      const auto done =
          attempt.ask(node, {rpc::ControlAction::promote_without_missing, shard.name, node.name});
      if (!done) last = done.error();
      if (last.code != Errc::unavailable && last.code != Errc::overloaded) return last;
      ask_at = Clock::now() + kBeginAnew;
    }
  }
  last.message += ". Timed out; run the command again to continue";
  return last;
}

/// Somebody leads in an epoch after that of `before`.
bool is_led_anew(const ClusterView& view, const ShardInfo& before) {
  const NodeInfo* server = view.server_of(before.id);
  return server != nullptr && view.member(server->id, before.id)->epoch > before.epoch;
}

/// Members that all answer find out who of them has everything, and that one leads. Waits for it, or until it
/// is clear that nobody will.
Result<ClusterView> await_a_leader(const Attempt& attempt, const ShardInfo& shard, const NodeInfo& node) {
  for (const Wait wait("a primary", kFindPrimary);; wait.pause(attempt.interval())) {
    auto view = attempt.look();
    const MemberStatus* copy = view ? view->member(node.id, shard.id) : nullptr;
    const bool all_answer =
        view && std::all_of(view->answers.begin(), view->answers.end(),
                            [&](const Answer& one) { return one.status || !is_member(shard, one.node->id); });
    const bool is_clear = copy != nullptr && is_known(*copy) && !all_answer;
    if (is_clear || (view && is_led_anew(*view, shard)) || !wait.has_time() || !attempt.has_time())
      return view;
  }
}

/// Tries again while nothing was done: the copy may still be opening its log.
Result<std::string> force(const Attempt& attempt, const ShardInfo& shard, const NodeInfo& node) {
  for (const Wait wait("the promotion");; wait.pause(attempt.interval())) {
    auto done = attempt.ask(node, {rpc::ControlAction::promote, shard.name, node.name});
    if (done || done.error().code != Errc::unavailable || !attempt.has_time()) return done;
  }
}

/// Has the register begin anew, then the copy lead; unless the members that are left have found a primary by
/// themselves, with everything that any of them has.
Result<int> promote_without_missing(const GlobalOptions& options, const ClientOptions& client,
                                    const ClusterView& before, const ShardInfo& shard, const NodeInfo& node,
                                    bool yes) {
  const std::string& old_primary = before.name_of(shard.primary);
  const Attempt attempt(client);
  const auto begun = begin_register_anew(attempt, shard, node);
  if (!begun) return begun.error();
  const auto view = await_a_leader(attempt, shard, node);
  if (!view) return view.error();
  if (is_led_anew(*view, shard))
    return report_new_primary(options, attempt, shard, old_primary, "the keepers have recovered",
                              write_risk(before, shard));
  const ShardInfo& now = *view->topology->find_shard(shard.id);
  if (!yes && !is_known(*before.member(node.id, shard.id)) && view->member(node.id, shard.id) != nullptr) {
    std::fprintf(stderr, "The keepers have recovered.\n%s", risk_of(*view, now, node).c_str());
    if (!is_confirmed("shard", shard.name))
      return Error{Errc::bad_request, "not confirmed: no replica was promoted"};
  }
  const Attempt last(client);
  const auto done = force(last, shard, node);
  if (!done) return done.error();
  return report_new_primary(options, last, now, old_primary, *done, write_risk(before, shard, node.id));
}

// ---- failover

/// One try: the command's result, or nothing when it is worth another; `why` says for what reason, then.
std::optional<Result<int>> try_failover(const GlobalOptions& options, const Attempt& attempt,
                                        const std::string& shard_name, const std::string& to, Error& why) {
  const auto view = attempt.look();
  if (!view) {
    why = view.error();
    if (exit_code_of(why.code) == kUsage) return why;  // access is denied
    return std::nullopt;
  }
  const auto found = find(*view, shard_name, to);
  if (!found) return found.error();
  const ShardInfo& shard = **found;
  const NodeInfo& primary = *view->topology->find_node(shard.primary);
  const bool stays = primary.name == to;
  if (shard.replicas.empty() && !stays)
    return Error{Errc::bad_request, "shard " + shard_name + " has no replica to fail over to"};
  if (!view->answers_at(primary.id)) {
    why = {Errc::unavailable, "the primary " + primary.name +
                                  " is unreachable. An in-sync replica takes over automatically within "
                                  "seconds; if there is none, see distrikv promote --help"};
    return std::nullopt;
  }
  if (shard.in_sync.empty() && !stays) {
    why = {Errc::unavailable, "the shard has no in-sync replica to take over: see distrikv status"};
    return std::nullopt;
  }
  const auto done = attempt.ask(primary, {rpc::ControlAction::hand_over, shard_name, to});
  if (done && stays) return report_leader(options, attempt, shard, to, to, "it already had that role");
  if (done) return report_new_primary(options, attempt, shard, primary.name, *done);
  why = done.error();
  if (why.code == Errc::unavailable || why.code == Errc::overloaded) return std::nullopt;
  return why;
}

class FailoverCommand final : public Command {
 public:
  Help help() const override {
    return {.name = "failover",
            .summary = "Make an in-sync replica the primary, without data loss",
            .details =
                "Requests to the shard pause until the replica has caught up and taken over, usually for "
                "less than a second. For this command, --timeout defaults to 10.",
            .examples =
                "distrikv failover delhi\n"
                "distrikv failover delhi --to delhi-replica\n",
            .exit_codes = "0 success, 2 usage error, 3 cluster unavailable or outcome unknown",
.needs_admin = true};
  }

  void declare(Usage& usage) override {
    usage.argument("SHARD", shard_name_, "Shard name");
    usage.option("--to", "NODE", to_, "New primary (default: any in-sync replica)").not_empty();
  }

  Result<int> run(const GlobalOptions& options) override {
    auto made = client_options(options, kHandoverTimeout);
    if (!made) return made.error();
    const Attempt attempt(std::move(*made));
    std::optional<Error> last;
    // Who is primary may change between being told and being asked.
    for (const Wait wait("the handover");; wait.pause(attempt.interval())) {
      Error why;
      if (const auto code = try_failover(options, attempt, shard_name_, to_, why)) return *code;
      // A try that time cut short says only that.
      if (!last || attempt.has_time()) last = std::move(why);
      if (!attempt.has_time()) return *last;
    }
  }

 private:
  std::string shard_name_;
  std::string to_;
};

class PromoteCommand final : public Command {
 public:
  Help help() const override {
    return {.name = "promote",
            .summary = "Force a replica to become primary; may lose writes",
            .details =
                "Use this only if the primary and all in-sync replicas are permanently lost. If you can "
                "restart one of them, the shard recovers without data loss. For this command, --timeout "
                "defaults to 10, or 30 with --give-up-missing.",
            .examples =
                "distrikv promote delhi --to delhi-replica\n"
                "distrikv promote delhi --to delhi-replica --force\n",
            .exit_codes =
                "0 success, 2 usage error, not forced or not confirmed, 3 cluster unavailable or outcome "
                "unknown",
.needs_admin = true};
  }

  void declare(Usage& usage) override {
    usage.argument("SHARD", shard_name_, "Shard name");
    usage.option("--to", "NODE", to_, "New primary").required();
    usage.flag("--force", force_, "Promote the replica; without this, only show what would be lost");
    usage.flag("--yes", yes_, "Do not ask for confirmation");
    usage.flag("--give-up-missing", gives_up_missing_,
               "If a majority of the keepers is permanently lost, continue without the unreachable nodes");
  }

  Result<int> run(const GlobalOptions& options) override {
    auto made = client_options(options, gives_up_missing_ ? kGiveUpTimeout : kHandoverTimeout);
    if (!made) return made.error();
    const auto view = await_open_replica(Attempt(*made));
    if (!view) return view.error();
    const auto found = find(*view, shard_name_, to_);
    if (!found) return found.error();
    const ShardInfo& shard = **found;
    const NodeInfo& node = *view->topology->find_node(to_);
    const bool begins_anew = gives_up_missing_ && is_isolated(*view, node);
    if (const auto allowed = check_allowed(*view, shard, node, begins_anew); !allowed) return allowed.error();
    std::string words = risk_of(*view, shard, node);
    if (begins_anew) {
      words += risk_of_giving_up(*view, shard, node);
    } else if (is_isolated(*view, node)) {
      words += node.name +
               " cannot be promoted until it reaches a majority of the keepers: start them. Only if they are "
               "permanently lost, add --give-up-missing.\n";
    }
    std::fprintf(stderr, "%s", words.c_str());
    if (!force_) {
      return Error{Errc::bad_request,
                   "nothing was changed. Restart the primary or an in-sync replica to recover without data "
                   "loss, or add --force to promote this replica"};
    }
    if (!yes_ && !is_confirmed("shard", shard_name_))
      return Error{Errc::bad_request, "not confirmed: nothing was changed"};
    if (begins_anew) return promote_without_missing(options, *made, *view, shard, node, yes_);
    const Attempt attempt(std::move(*made));  // the time that a person took does not count
    const auto done = attempt.ask(node, {rpc::ControlAction::promote, shard_name_, to_});
    if (!done) return done.error();
    return report_new_primary(options, attempt, shard, view->name_of(shard.primary), *done,
                              write_risk(*view, shard, node.id));
  }

 private:
  Result<ClusterView> await_open_replica(const Attempt& looking) const {
    auto view = looking.look();
    if (!view && view.error().code == Errc::forbidden) return view;
    const Wait wait("the replica");
    while ((!view || is_opening_copy(*view, shard_name_, to_)) && looking.has_time()) {
      wait.pause(looking.interval());
      // An answer that the deadline has cut short would show nodes as down.
      if (auto next = looking.look(); !view || looking.has_time()) view = std::move(next);
    }
    return view;
  }

  Result<void> check_allowed(const ClusterView& view, const ShardInfo& shard, const NodeInfo& node,
                             bool begins_anew) const {
    const MemberStatus* copy = view.member(node.id, shard.id);
    if (copy == nullptr && view.answers_at(node.id)) {
      return Error{Errc::unavailable,
                   "node " + node.name +
                       " has not started its replica yet: try again, or check its log. Nothing was changed"};
    }
    if (copy == nullptr) {
      return Error{Errc::unavailable, "node " + node.name + " is unreachable at " + node.rpc +
                                          ": start it first. Nothing was changed"};
    }
    const NodeInfo* server = view.server_of(shard.id);
    if (server != nullptr && !begins_anew) {
      return Error{
          Errc::bad_request,
          "shard " + shard_name_ + " is available on " + server->name +
              " and needs no promotion. To change its primary without data loss, run: distrikv failover " +
              shard_name_ + " --to " + to_};
    }
    if (const std::string why = begins_anew ? why_not_anew(view, node) : ""; !why.empty())
      return Error{Errc::unavailable, why + ". Nothing was changed"};
    return {};
  }

  std::string shard_name_;
  std::string to_;
  bool force_ = false;
  bool yes_ = false;
  bool gives_up_missing_ = false;
};

}  // namespace

void add_primary_commands(Commands& commands) { add<FailoverCommand, PromoteCommand>(commands); }

}  // namespace dkv::cli
