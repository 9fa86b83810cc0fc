#include "gateway/common/diagnosis/advice/outage_summary.hpp"

#include <algorithm>

#include "gateway/common/diagnosis/advice/down_nodes.hpp"
#include "gateway/common/diagnosis/findings/copy_findings.hpp"
#include "gateway/common/diagnosis/findings/heal_findings.hpp"
#include "gateway/common/diagnosis/findings/outage_findings.hpp"
#include "gateway/common/diagnosis/measures/write_risk.hpp"

namespace dkv {

namespace {

std::vector<const ShardInfo*> shards_in_outage(const ClusterView& view) {
  std::vector<const ShardInfo*> shards;
  for (const ShardInfo& shard : view.topology->shards) {
    if (outage_of(view, shard)) shards.push_back(&shard);
  }
  return shards;
}

void add_outage_cause(const ClusterView& view, const std::vector<std::string>& down, Finding& summary) {
  if (down.empty()) {
    summary.what = "no node reaches a majority of the keepers.";
    summary.actions = {{"If this persists, check the network between the peer ports."}};
    return;
  }
  std::vector<std::string> addresses;
  std::vector<std::string> heard;
  for (const std::string& name : down) {
    addresses.push_back(view.topology->find_node(name)->rpc);
    if (is_heard_by_others(view, name)) heard.push_back(name);
  }
  summary.what = list_briefly(down) + (down.size() == 1 ? " is" : " are") + " unreachable at " +
                 list_briefly(addresses) + ".";
  if (down.size() == 1) summary.subject.node = down.front();
  if (!heard.empty()) summary.details = {"Other nodes have just heard from " + list_briefly(heard) + "."};
  summary.actions = start_remedies(view, down);
  for (Remedy& check : silence_checks(view, down)) summary.actions.push_back(std::move(check));
  const AdvisedCommand recover = recover_command(view);
  if (recover.empty() || !is_recovery_unfinished(view)) return;
  summary.details.emplace_back(
      "A recovery is unfinished: the keepers were rebuilt, but some shards lack a primary.");
  // This comes first, because a node that was given up must not be started with its old folder.
  summary.actions.insert(summary.actions.begin(),
                         {"If these are the lost nodes, finish the recovery:", recover,
                          "shows what would be lost and asks for confirmation"});
}

/// Which requests fail, and whether the data of the shards that nobody serves is safe.
void add_outage_impact(const ClusterView& view, Finding& summary) {
  const std::vector<const ShardInfo*> shards = shards_in_outage(view);
  std::size_t slots = 0;
  WriteRisk worst = WriteRisk::no;
  std::vector<std::string> uncertain;
  std::vector<std::string> stranded;
  for (const ShardInfo* shard : shards) {
    if (view.server_of(shard->id) != nullptr) continue;
    slots += view.slots_of(shard->id);
    const WriteRisk risk = write_risk(view, *shard);
    worst = std::max(worst, risk);
    const auto is_down_member = [&](const Answer& answer) {
      return is_down(answer) && is_member(*shard, answer.node->id);
    };
    if (risk == WriteRisk::unknown) uncertain.push_back(shard->name);
    if (risk == WriteRisk::yes && std::ranges::any_of(view.answers, is_down_member))
      stranded.push_back(shard->name);
  }
  summary.impact = impact_on_shards(view, shards);
  if (shards.empty()) summary.impact = {"No shard is affected."};
  if (slots == 0) return;
  summary.impact.insert(summary.impact.begin(), describe_failing_keys(slots));
  if (worst == WriteRisk::no) summary.impact.emplace_back("Running nodes have every committed write.");
  if (!uncertain.empty()) summary.impact.push_back(describe_unknown_risk(view, name_shards(uncertain)));
  if (!stranded.empty()) {
    summary.impact.push_back("The latest writes to " + name_shards(stranded) +
                             " may be only on the unreachable nodes.");
  }
}

std::string describe_keeper_majority(const ClusterView& view) {
  const std::size_t seats = view.topology->keepers.size();
  const std::size_t alive = seats - view.missing_keepers().size();
  const std::string count = std::to_string(alive) + " of " + std::to_string(seats) + " keepers " +
                            (alive == 1 ? "remains" : "remain");
  if (view.has_register_majority())
    return count + ", and a majority is " + std::to_string(seats / 2 + 1) + ".";
  return (alive > seats / 2 ? "The keepers have no majority" : count + ", which is no majority") +
         ": no replica can take over, and the topology cannot change.";
}

}  // namespace

Finding summarize_outage(const ClusterView& view, const Findings& parts) {
  const std::vector<std::string> down = down_nodes(view);
  Finding summary{parts.front().code};
  add_outage_cause(view, down, summary);
  add_outage_impact(view, summary);
  const bool has_majority = view.has_register_majority();
  if (!has_majority || !view.missing_keepers().empty())
    summary.impact.push_back(describe_keeper_majority(view));
  if (!has_majority) {
    summary.automatic = {"The cluster continues when a majority of the keepers is back."};
    return summary;
  }
  for (const Finding& part : parts) {
    if (part.subject.node.empty()) absorb(summary, {.code = part.code, .automatic = part.automatic});
  }
  // The impact already says which shards have no primary to copy from. A shard may have a stand-in for one
  // node and none for another, which is what matters.
  const std::vector<HealTask> all = heal_tasks(view);
  std::vector<HealTask> tasks = all;
  std::erase_if(tasks, [&](const HealTask& task) {
    const ShardInfo* shard = view.topology->find_shard(task.shard);
    return shard != nullptr && (view.server_of(shard->id) == nullptr ||
                                (task.state == HealState::covered && cannot_heal(all, task.shard)));
  });
  absorb(summary, {.code = summary.code, .automatic = describe_heal_tasks(view, tasks, down)});
  return summary;
}

}  // namespace dkv
