// `distrikv heal`: shows what healing does or waits for. layout_commands.cpp has its settings.
#include "gateway/cli/cluster/prose.hpp"
#include "gateway/cli/commands.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/common/diagnosis/findings/heal_findings.hpp"
#include "topology/stand_ins.hpp"

namespace dkv::cli {

namespace {

void print_healing(const ClusterView& view) {
  const Topology& topology = *view.topology;
  for (const std::string& line : healing_summary(view)) print_prose(line);
  const std::vector<HealTask> tasks = heal_tasks(view);
  for (const Answer& answer : view.answers) {
    const std::string& name = answer.node->name;
    const std::vector<std::string> healing = describe_heal_tasks(view, tasks, {name});
    if (answer.status && healing.empty()) continue;
    std::string line = "Node " + name + (answer.status ? " is running." : " is unreachable.");
    for (const std::string& sentence : healing) line += " " + sentence;
    print_prose(line);
  }
  if (!tasks.empty() || !view.silent_nodes().empty()) return;
  const bool is_whole = std::ranges::all_of(topology.shards, [&](const ShardInfo& shard) {
    return view.server_of(shard.id) != nullptr && has_all_copies(shard) && shard.stand_ins.empty();
  });
  print_prose(is_whole ? "There is nothing to heal." : "Some shards are changing: see distrikv status");
}

class HealCommand final : public Command {
 public:
  Help help() const override {
    return {.name = "heal",
            .summary = "Show or control how missing copies are rebuilt",
            .details =
                "A copy that stays out of sync gets a stand-in on another node, until it is back. Without a "
                "command, this shows what healing does or waits for.",
            .examples = "distrikv heal\ndistrikv heal pause 2h\n",
            .exit_codes = "0 success, 2 usage error or credentials refused, 3 no node is reachable"};
  }

  Result<int> run(const GlobalOptions& options) override {
    const auto made = client_options(options);
    if (!made) return made.error();
    Observer observer(*made);
    observer.allow_detours();
    const auto view = look_at_cluster(observer, StatusDetail::usage);
    if (!view) return view.error();
    // The settings are only in the topology that an answering node gives.
    if (view->silent_nodes().size() == view->answers.size())
      return Error{Errc::unavailable, "no node is reachable"};
    if (options.json) {
      print(healing_json(*view));
    } else {
      print_healing(*view);
    }
    return kOk;
  }
};

}  // namespace

void add_heal_command(Commands& commands) { add<HealCommand>(commands); }

}  // namespace dkv::cli
