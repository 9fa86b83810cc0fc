// `distrikv rebuild-keepers`: ends the wait for the data folders of most keepers (R28).
#include <algorithm>
#include <chrono>
#include <cstdio>

#include "gateway/cli/commands.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/recover/plan_output.hpp"
#include "gateway/cli/restore/new_epochs.hpp"
#include "gateway/cli/wait.hpp"
#include "gateway/common/diagnosis/findings/keeper_findings.hpp"

namespace dkv::cli {

namespace {

constexpr std::chrono::seconds kKeeperRebuildTimeout{30};
constexpr std::chrono::milliseconds kKeeperSurveyTime{3'000};
constexpr std::chrono::milliseconds kKeeperSurveyPause{100};

class RebuildKeepersCommand final : public Command {
 public:
  Help help() const override {
    return {
        .name = "rebuild-keepers",
        .summary = "Continue after most keepers lost their data; may lose writes",
        .details =
            "Use this only if status advises it, and the data folders are permanently lost. All nodes must "
            "run. Each shard continues with its most complete remaining copy. For this command, --timeout "
            "defaults to 30.",
        .examples = "distrikv rebuild-keepers\n",
        .exit_codes =
            "0 success, 2 usage error, not needed or not confirmed, 3 a node is unreachable or outcome "
            "unknown",
        .needs_admin = true};
  }

  void declare(Usage& usage) override { usage.flag("--yes", yes_, "Do not ask for confirmation"); }

  Result<int> run(const GlobalOptions& options) override {
    const auto client = client_options(options, kKeeperRebuildTimeout);
    if (!client) return client.error();
    const auto view = survey(*client);
    if (!view) return view.error();
    if (const auto silent = view->silent_nodes(); !silent.empty()) {
      return Error{Errc::unavailable, "all nodes must run, because any may have newer data: start " +
                                          list(silent) + ", or see distrikv status. Nothing was changed"};
    }
    const auto lost = find_lost_keepers(*view);
    if (!lost)
      return Error{Errc::bad_request,
                   "no node is waiting for the keepers' data folders; nothing was changed"};
    if (!yes_) {
      warn("acknowledged writes and topology changes that only the missing data folders hold will be lost");
      if (has_users(*view))
        warn("that includes changes to users and tokens, so a revoked token may work again");
      if (!is_confirmed("cluster", view->topology->name))
        return Error{Errc::bad_request, "not confirmed: nothing was changed"};
    }
    const auto begun =
        Client(*client).control(lost->reporter->rpc, {rpc::ControlAction::rebuild_keepers, "", ""});
    if (!begun) {
      Error error = begun.error();
      if (!credentials_path(options).empty())
        error.message +=
            ". Without the keepers, a node may not accept the first admin's token: pass a node's folder as "
            "--credentials";
      return error;
    }
    if (const auto done = await_rebuild(*client, view->topology->version); !done) return done.error();
    // The lost keepers may have known higher epochs. A shard may wait for `promote`, and so have no primary.
    if (const auto raised = raise_epochs(*client, 0, client->deadline, false); !raised) {
      return Error{Errc::unavailable,
                   "the keepers are rebuilt, but fencing tokens could repeat: " + raised.error().message +
                       ". When the shards serve, run: distrikv import --new-versions </dev/null"};
    }
    const std::string message =
        "The keepers are rebuilt. The shards now compare their copies; check them with distrikv status.";
    const LossAccount account = account_of_rebuild(*view);
    Json result{{"message", message}};
    add_losses_json(account, options, result);
    print_answer(options.json, result, message);
    if (!options.json) print_losses(account, options);
    return kOk;
  }

 private:
  static Result<ClusterView> survey(const ClientOptions& client) {
    Observer observer(with_deadline(client, std::min(client.deadline, kKeeperSurveyTime)));
    return look_at_cluster(observer);
  }

  static Result<void> await_rebuild(const ClientOptions& client, std::uint64_t old_version) {
    for (const Wait wait("the keepers", client.deadline); wait.has_time(); wait.pause(kKeeperSurveyPause)) {
      const auto view = survey(client);
      if (view && view->topology->version > old_version && view->has_register_majority() &&
          !find_lost_keepers(*view))
        return {};
    }
    return Error{Errc::unavailable, "the keepers are not rebuilt yet: see distrikv status"};
  }

  bool yes_ = false;
};

}  // namespace

void add_rebuild_keepers_command(Commands& commands) { add<RebuildKeepersCommand>(commands); }

}  // namespace dkv::cli
