// `distrikv recover`: shows one plan for the loss of some machines, asks once, and carries it out.
#include <algorithm>
#include <chrono>
#include <sstream>

#include "gateway/cli/commands.hpp"
#include "gateway/cli/recover/plan_output.hpp"
#include "gateway/cli/recover/recovery_run.hpp"
#include "gateway/cli/shell_command.hpp"
#include "messages/try.hpp"
#include "topology/check.hpp"

namespace dkv::cli {

namespace {

constexpr std::chrono::seconds kRecoverTimeout{30};

/// Errors: bad_request.
Result<std::vector<std::string>> read_lost_names(const std::vector<std::string>& lists) {
  std::vector<std::string> names;
  for (const std::string& text : lists) {
    std::istringstream parts(text + ',');
    for (std::string name; std::getline(parts, name, ',');) {
      if (!is_name(name)) return Error{Errc::bad_request, "--lost: \"" + name + "\" is not a node's name"};
      if (std::ranges::find(names, name) == names.end()) names.push_back(name);
    }
  }
  return names;
}

std::string verdict_of(const RecoveryPlan& shown, const RecoveryRequest& request) {
  if (!shown.changes_anything()) return "Nothing is left to recover.";
  const std::string text = "The cluster has recovered. ";
  if (shown.replaced.empty()) return text + "Never start the lost nodes with their old data folders.";
  const std::vector<std::string> staying = node_names_of(*shown.topology, shown.replaced);
  std::vector<std::string> gone = request.lost;
  std::erase_if(gone, [&](const std::string& name) { return std::ranges::count(staying, name) != 0; });
  return text + "Keep " + list(staying) + " running." +
         (gone.empty() ? "" : " Never start " + list(gone) + " with an old data folder.");
}

class RecoverCommand final : public Command {
 public:
  Help help() const override {
    return {
        .name = "recover",
        .summary = "Continue without machines that are lost for good; may lose writes",
        .details =
            "Shows one plan and asks once. It then rebuilds the keepers if they have no majority, gives each "
            "shard a primary, replaces the lost copies and removes the lost nodes. All other nodes must run. "
            "If you can start a lost node with its data folder, do that instead. The command can be "
            "interrupted and run again. Each run ends with what may be lost, and how to restore it. "
            "Here --timeout limits each step that makes no progress, and "
            "defaults to 30.",
        .examples =
            "distrikv recover --lost delhi,mumbai --dry-run\n"
            "distrikv recover --lost delhi,mumbai\n",
        .exit_codes =
            "0 success, 2 usage error, a lost node answers or not confirmed, 3 another node is unreachable "
            "or "
            "steps are left for you",
        .needs_admin = true};
  }

  void declare(Usage& usage) override {
    usage.option("--lost", "NODE", lost_, "Nodes that are stopped for good (comma-separated or repeated)")
        .required();
    usage.flag("--dry-run", is_dry_run_, "Only show the plan");
    usage.flag("--yes", yes_, "Do not ask for confirmation");
    usage.flag("--fewer-copies", request_.allows_fewer_copies,
               "Accept fewer replicas, or a single rebuilt keeper, if too few nodes are left");
  }

  Result<int> run(const GlobalOptions& options) override {
    DKV_TRY(request_.lost, read_lost_names(lost_));
    DKV_TRY(const auto client, client_options(options, kRecoverTimeout));
    RecoveryRun recovery(options, client, request_);
    const auto plan = recovery.prepare();
    if (!plan) return explained(plan.error(), recovery, options);
    for (const std::string& name : request_.lost) {
      if (plan->topology->find_node(name) == nullptr)
        warn("there is no node \"" + name + "\"; it may have been removed already");
    }
    const bool asks = !is_dry_run_ && !yes_ && plan->changes_anything();
    if (!options.json || asks) show(*plan, options);
    if (asks && !is_loss_confirmed(*plan))
      return Error{Errc::bad_request, "not confirmed: nothing was changed. In a script, add --yes"};
    if (is_dry_run_) return conclude_with(*plan, *plan, options);
    const auto last = recovery.carry_out(*plan);
    if (!last) return explained(last.error(), recovery, options);
    return conclude_with(*plan, *last, options);
  }

 private:
  std::string own_words() const {
    std::string words = "recover --lost ";
    for (const std::string& name : request_.lost) words += name + ',';
    words.pop_back();
    return words + (request_.allows_fewer_copies ? " --fewer-copies" : "");
  }

  std::vector<NextStep> steps_after(const RecoveryPlan& plan) const {
    std::vector<NextStep> steps = plan.next_steps;
    if (!steps.empty()) steps.push_back({"Then finish the recovery.", {own_words()}});
    return steps;
  }

  void show(const RecoveryPlan& plan, const GlobalOptions& options) const {
    std::FILE* stream = options.json ? stderr : stdout;
    print_recovery_plan(plan, stream);
    if (!plan.next_steps.empty() && (is_dry_run_ || plan.changes_anything()))
      print_escaped("\nAfterwards, this is left for you:" + describe_next_steps(steps_after(plan), options),
                    stream);
    print_escaped("", stream);
    std::fflush(stream);
  }

  static bool is_loss_confirmed(const RecoveryPlan& plan) {
    if (const auto lost = node_names_of(*plan.topology, plan.lost); !lost.empty()) {
      print_escaped(
          std::string(lost.size() == 1 ? "Is " : "Are ") + list(lost) +
              " stopped for good? A node that still runs elsewhere may acknowledge writes that are lost.",
          stderr);
    }
    return is_confirmed("cluster", plan.topology->name);
  }

  Error explained(Error error, const RecoveryRun& recovery, const GlobalOptions& options) const {
    if (error.code == Errc::unauthenticated)
      error.message +=
          ". Without the keepers, a restarted node may accept only a node's folder as --credentials";
    error.message += recovery.has_begun() ? ". To continue, run: " + cluster_command(own_words(), options)
                                          : ". Nothing was changed";
    return error;
  }

  int conclude_with(const RecoveryPlan& shown, const RecoveryPlan& last, const GlobalOptions& options) const {
    const std::vector<NextStep> steps = steps_after(last);
    const LossAccount account = account_of_recovery(shown, last);
    if (options.json) {
      Json result = recovery_json(shown, last, account);
      add_losses_json(account, options, result);
      result["done"] = !is_dry_run_ && steps.empty();
      result["next_steps"] = next_steps_json(steps, options);
      result["later_steps"] = next_steps_json(shown.later_steps, options);
      print(result);
    } else {
      if (!shown.later_steps.empty())
        print_escaped("After the recovery:" + describe_next_steps(shown.later_steps, options) + "\n");
      if (is_dry_run_ || steps.empty())
        print_escaped(is_dry_run_ ? "Nothing was changed." : verdict_of(shown, request_));
      if (!is_dry_run_) print_losses(account, options);
    }
    if (is_dry_run_ || steps.empty()) return kOk;
    const std::string state = shown.changes_anything() ? "" : ", and nothing was changed";
    return report({Errc::unavailable,
                   "the recovery is not finished" + state + ":" + describe_next_steps(steps, options)},
                  false);
  }

  std::vector<std::string> lost_;
  RecoveryRequest request_;
  bool is_dry_run_ = false;
  bool yes_ = false;
};

}  // namespace

void add_recover_command(Commands& commands) { add<RecoverCommand>(commands); }

}  // namespace dkv::cli
