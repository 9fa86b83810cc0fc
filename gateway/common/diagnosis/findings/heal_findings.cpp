#include "gateway/common/diagnosis/findings/heal_findings.hpp"

#include <algorithm>
#include <map>
#include <nlohmann/json.hpp>
#include <set>
#include <tuple>

#include "gateway/common/diagnosis/finding.hpp"
#include "gateway/common/diagnosis/findings/damage_findings.hpp"
#include "gateway/common/diagnosis/measures/fill_progress.hpp"
#include "gateway/common/diagnosis/measures/tolerance.hpp"
#include "topology/stand_ins.hpp"

namespace dkv {

namespace {

/// Rounds up to a second, so that a countdown never shows 0.
std::string format_time_left(std::uint64_t ms) { return format_age(std::min(ms, kMaxHealMs) + 999); }

std::uint64_t pause_left_ms(const ClusterView& view) {
  std::uint64_t left = view.topology->healing.pause_ms;
  for (const Answer& answer : view.answers) {
    if (!answer.status || !answer.status->healing || answer.status->healing->pause_left_ms == 0) continue;
    left = std::min(left, answer.status->healing->pause_left_ms);
  }
  return left;
}

/// Null if the healer on the shard's primary is in charge.
const char* why_unattended(const ClusterView& view, const ShardInfo& shard) {
  if (view.topology->change == 0) return "the cluster has not formed";
  if (!view.topology->format_8) return "the upgrade is not complete";
  if (shard.store == StoreKind::memory) return "volatile shards are left out";
  return view.server_of(shard.id) == nullptr ? "there is no serving primary to copy from" : nullptr;
}

/// " (1200 of about 5000 records, about 40 s left)", while the task's target fills.
std::string progress_of_task(const ClusterView& view, const HealTask& task) {
  const ShardInfo* shard = view.topology->find_shard(task.shard);
  const NodeInfo* target = view.topology->find_node(task.target);
  if (shard == nullptr || target == nullptr) return {};
  const auto fill = fill_progress(view, *shard, target->id);
  return fill && fill->done != 0 ? " (" + describe(*fill) + ")" : "";
}

std::string describe_copy_task(const HealTask& task, const std::vector<std::string>& names,
                               const std::string& when) {
  const std::string shards = name_shards(names);
  const std::string stand_in = task.target.empty() ? "stand-in" : "stand-in on " + task.target;
  switch (task.state) {
    case HealState::waiting:
      return "Healing of " + shards + (when.empty() ? " is waiting" : " is due" + when);
    case HealState::working:
      return "A " + stand_in + " is filling for " + shards;
    case HealState::covered:
      return shards + (names.size() == 1 ? " has a " : " have a ") + stand_in;
    case HealState::retiring:
      return "The " + stand_in + " for " + shards + " will be removed" + when;
    default:
      return shards + " cannot heal";
  }
}

bool is_held_up(const HealTask& task) {
  return task.state == HealState::stopped || task.state == HealState::blocked;
}

/// Tasks that differ only in their shards and nodes.
struct HealGroup {
  HealTask latest;
  std::set<std::string> shards;
  std::set<std::string> nodes;
};

std::string describe_task(const HealGroup& group) {
  const HealTask& task = group.latest;
  const std::vector<std::string> shards(group.shards.begin(), group.shards.end());
  const std::string nodes = list({group.nodes.begin(), group.nodes.end()});
  const std::string when = task.due_ms == 0 ? "" : " in " + format_time_left(task.due_ms);
  if (task.subject == HealSubject::copy) return describe_copy_task(task, shards, when);
  const std::string what = task.subject == HealSubject::keeper
                               ? (group.nodes.size() == 1 ? "The keeper on " : "The keepers on ") + nodes
                           : task.subject == HealSubject::primary
                               ? "The primary of " + name_shards(shards)
                               : "The copy of " + name_shards(shards) + " on " + nodes;
  const std::string to = task.target.empty() ? "" : " to " + task.target;
  if (is_held_up(task)) return what + " cannot move" + to;
  return what + (task.state == HealState::working ? " is moving" + to : " will move" + to + when);
}

/// Those that already have a copy on every node that could take a stand-in.
std::vector<std::string> shards_without_spare_node(const ClusterView& view) {
  const std::vector<NodeId> nodes = view.willing_nodes();
  std::vector<std::string> names;
  for (const ShardInfo& shard : view.topology->shards) {
    if (std::ranges::all_of(nodes, [&](NodeId node) { return is_member(shard, node); }))
      names.push_back(shard.name);
  }
  return names;
}

/// Whether a seat is held up for the same reason as a copy. The healer words a lack of nodes differently for
/// each.
bool shares_obstacle(const ClusterView& view, const HealTask& seat, const HealTask& copy) {
  if (seat.subject != HealSubject::keeper || copy.subject != HealSubject::copy || !is_held_up(seat) ||
      copy.state != seat.state)
    return false;
  const ShardInfo* shard = view.topology->find_shard(copy.shard);
  const auto is_taken = [&](NodeId node) {
    return is_keeper(*view.topology, node) && is_member(*shard, node);
  };
  return seat.reason == copy.reason ||
         (shard != nullptr && std::ranges::all_of(view.willing_nodes(), is_taken));
}

std::string describe_heal_settings(const ClusterView& view) {
  const HealSettings& settings = view.topology->healing;
  if (!view.has_register_majority()) return "Healing needs a majority of the keepers.";
  if (view.topology->change == 0) return "Healing begins when the cluster has formed.";
  if (!view.topology->format_8) return "Healing is off until the upgrade is complete.";
  if (settings.after_ms == 0) return "Healing is off. To turn it on, run: distrikv heal after 10m";
  if (settings.pause_ms != 0) {
    return "Healing is paused for another " + format_time_left(pause_left_ms(view)) +
           ". To resume it now, run: distrikv heal pause 0";
  }
  const std::string text = "Healing starts after " + format_age(settings.after_ms);
  const std::vector<std::string> crowded = shards_without_spare_node(view);
  if (crowded.empty()) return text + ".";
  return text + ", but there is no spare node" +
         (crowded.size() == view.topology->shards.size() ? "" : " for " + name_shards(crowded)) + ".";
}

}  // namespace

std::vector<HealTask> heal_tasks(const ClusterView& view) {
  const Topology& topology = *view.topology;
  std::vector<HealTask> tasks;
  for (const Answer& answer : view.answers) {
    if (!answer.status || !answer.status->healing) continue;
    for (const HealTask& task : answer.status->healing->tasks) {
      // A node that was cut off may still report on what others have taken over.
      const ShardInfo* shard = topology.find_shard(task.shard);
      const bool leads =
          shard != nullptr && shard->primary == answer.node->id && why_unattended(view, *shard) == nullptr;
      if (task.subject == HealSubject::keeper ? !answer.status->isolated : leads) tasks.push_back(task);
    }
  }
  for (const ShardInfo& shard : topology.shards) {
    const char* reason = why_unattended(view, shard);
    for (const Answer& answer : view.answers) {
      if (reason == nullptr || answer.status || !is_member(shard, answer.node->id)) continue;
      tasks.push_back(
          {.state = HealState::blocked, .shard = shard.name, .node = answer.node->name, .reason = reason});
    }
  }
  return tasks;
}

bool cannot_heal(const std::vector<HealTask>& tasks, const std::string& shard) {
  return std::ranges::any_of(tasks, [&](const HealTask& task) {
    return task.subject == HealSubject::copy && task.shard == shard && is_held_up(task);
  });
}

bool will_move_a_primary(const std::vector<HealTask>& tasks) {
  return std::ranges::any_of(
      tasks, [](const HealTask& task) { return task.subject == HealSubject::primary && !is_held_up(task); });
}

std::vector<std::string> describe_heal_tasks(const ClusterView& view, const std::vector<HealTask>& tasks,
                                             const std::vector<std::string>& nodes) {
  std::map<std::tuple<HealSubject, HealState, std::string, std::string>, HealGroup> groups;
  for (const HealTask& task : tasks) {
    if (std::ranges::find(nodes, task.node) == nodes.end()) continue;
    HealGroup& group = groups[{task.subject, task.state, task.target, task.reason}];
    if (task.due_ms >= group.latest.due_ms) group.latest = task;
    group.shards.insert(task.shard + progress_of_task(view, task));
    group.nodes.insert(task.node);
  }
  std::vector<std::string> sentences;
  for (const auto& entry : groups) {
    const HealTask& task = entry.second.latest;
    const bool is_explained = std::ranges::any_of(
        groups, [&](const auto& other) { return shares_obstacle(view, task, other.second.latest); });
    const std::string reason = is_explained ? " either" : task.reason.empty() ? "" : ": " + task.reason;
    sentences.push_back(as_sentence(describe_task(entry.second) + reason + "."));
  }
  return sentences;
}

std::vector<std::string> healing_summary(const ClusterView& view) {
  std::vector<std::string> lines = describe_tolerance(view);
  lines.push_back(describe_heal_settings(view));
  return lines;
}

nlohmann::ordered_json healing_json(const ClusterView& view) {
  const std::vector<HealTask> all = heal_tasks(view);
  std::vector<std::string> blocked;
  for (const ShardInfo& shard : view.topology->shards) {
    if (cannot_heal(all, shard.name)) blocked.push_back(shard.name);
  }
  auto tasks = nlohmann::ordered_json::array();
  for (const HealTask& task : all) {
    tasks.push_back({{"subject", name_of(task.subject)},
                     {"state", name_of(task.state)},
                     {"shard", task.shard},
                     {"node", task.node},
                     {"target", task.target},
                     {"due_ms", task.due_ms},
                     {"reason", task.reason}});
  }
  return {{"after_ms", view.topology->format_8 ? view.topology->healing.after_ms : 0},
          {"pause_left_ms", pause_left_ms(view)},
          {"summary", healing_summary(view)},
          {"blocked_shards", blocked},
          {"tasks", std::move(tasks)}};
}

}  // namespace dkv
