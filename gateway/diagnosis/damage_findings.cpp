#include "gateway/diagnosis/damage_findings.hpp"

#include <algorithm>

#include "messages/compat.hpp"
#include "messages/repair.hpp"
#include "topology/members.hpp"

namespace dkv {

namespace {

constexpr std::uint64_t kDaySeconds = 86400;

/// A shard's copies, by what they offer for a repair.
struct RepairSources {
  std::vector<const NodeInfo*> damaged;
  std::vector<std::string> in_sync;         // sound, with every committed write
  std::vector<std::string> silent_in_sync;  // unreachable, and may be sound
  std::vector<std::string> silent_behind;
  const NodeInfo* newest_behind = nullptr;  // the best of the sound copies that lack writes
};

RepairSources repair_sources(const ClusterView& view, const ShardInfo& shard) {
  RepairSources sources;
  Seq newest;
  for (const Answer& answer : view.answers) {
    const NodeId node = answer.node->id;
    if (!is_member(shard, node)) continue;
    const bool is_in_sync = node == shard.primary || view.sync_state(shard, node) == SyncState::in_sync;
    const MemberStatus* copy = view.member(node, shard.id);
    const bool is_copying = copy != nullptr && compat::state_of(*copy) == compat::State::copying;
    if (copy == nullptr || compat::state_of(*copy) == compat::State::failed) {
      (is_in_sync ? sources.silent_in_sync : sources.silent_behind).push_back(answer.node->name);
    } else if (is_damaged(*copy)) {
      sources.damaged.push_back(answer.node);
    } else if (is_copying && copy->copied_records > 0) {
      continue;  // until the first chunk, which a damaged primary refuses, the old copy is whole
    } else if (is_in_sync && !is_copying && !waits_for_operator(*copy)) {
      sources.in_sync.push_back(answer.node->name);
    } else if (copy->durable > newest) {
      newest = copy->durable;
      sources.newest_behind = answer.node;
    }
  }
  return sources;
}

/// The primary has every committed write. Next best is an in-sync replica.
const NodeInfo& node_to_salvage(const ShardInfo& shard, const std::vector<const NodeInfo*>& damaged) {
  const auto rank = [&](const NodeInfo* node) {
    return node->id == shard.primary ? 0 : contains(shard.in_sync, node->id) ? 1 : 2;
  };
  return **std::ranges::min_element(damaged, {}, rank);
}

/// Requires a damaged copy, and no sound one in sync.
std::string manual_repair(const ClusterView& view, const ShardInfo& shard, const RepairSources& sources) {
  const NodeInfo& target = node_to_salvage(shard, sources.damaged);
  std::vector<std::string> others;
  for (const NodeInfo& node : view.topology->nodes) {
    if (node.id != target.id && is_member(shard, node.id)) others.push_back(node.name);
  }
  const std::string salvage =
      "stop the shard's nodes, and on " + target.name + " run: " + salvage_advice(shard.name, others) +
      ". The command keeps what is readable and names the lost key ranges, which you can "
      "restore from a backup.";
  if (!sources.silent_in_sync.empty()) {
    return "no sound in-sync copy is running. Start " + list(sources.silent_in_sync) +
           " with the existing data: the repair then continues automatically. Only if that data is "
           "permanently lost, " +
           salvage;
  }
  if (sources.newest_behind == nullptr && sources.silent_behind.empty())
    return "no copy is sound, so nothing is repaired or deleted automatically. To recover, " + salvage;
  const std::string problem = "every in-sync copy is damaged. To keep the latest writes, " + salvage;
  if (sources.newest_behind == nullptr)
    return problem + " First start " + list(sources.silent_behind) + ", which may have an older sound copy.";
  const std::string& other = sources.newest_behind->name;
  const NodeInfo* server = view.server_of(shard.id);
  return problem + " The copy on " + other +
         " has no known damage, but is not in sync. To use it instead and lose the writes that it lacks, " +
         (server == nullptr ? "" : "stop " + server->name + " and ") + "run: distrikv promote " + shard.name +
         " --to " + other + " --force";
}

void add_shard_damage(const ClusterView& view, const ShardInfo& shard, std::vector<std::string>& problems) {
  const RepairSources sources = repair_sources(view, shard);
  for (const NodeInfo* node : sources.damaged) {
    const MemberStatus& copy = *view.member(node->id, shard.id);
    // A copy's own text says what it does next, but it knows only its side.
    const bool tells_next_step = !copy.problem.empty() && (!sources.in_sync.empty() || copy.damage.empty());
    problems.push_back(describe_copy(node->name, copy) + ": " +
                       (tells_next_step ? copy.problem : "damaged: " + copy.damage));
  }
  if (!sources.damaged.empty() && sources.in_sync.empty())
    problems.push_back("shard " + shard.name + ": " + manual_repair(view, shard, sources));
}

std::string failing_disk_problem(const std::string& node, const DiskHealth& disk) {
  return "the disk of " + node + " is failing: its replicas were rebuilt after damage " +
         std::to_string(disk.recent_repairs) +
         " times in the last week. Replace the disk or the node once the other copies of its shards are "
         "sound and in sync. If you have fixed the cause, delete the file repairs in its data folder.";
}

}  // namespace

bool lacks_repair_source(const ClusterView& view, const ShardInfo& shard) {
  const RepairSources sources = repair_sources(view, shard);
  return !sources.damaged.empty() && sources.in_sync.empty();
}

std::vector<std::string> damage_problems(const ClusterView& view) {
  std::vector<std::string> problems;
  for (const ShardInfo& shard : view.topology->shards) add_shard_damage(view, shard, problems);
  for (const Answer& answer : view.answers) {
    if (answer.status && answer.status->disk && answer.status->disk->is_failing)
      problems.push_back(failing_disk_problem(answer.node->name, *answer.status->disk));
  }
  return problems;
}

std::vector<std::string> scrub_warnings(const ClusterView& view, std::uint64_t now_ms) {
  std::vector<std::string> warnings;
  for (const Answer& answer : view.answers) {
    if (!answer.status || !answer.status->disk || answer.status->disk->scrub_interval_ms == 0) continue;
    // The pass itself takes time too. DistrikvScrubOverdue has the same limit.
    const std::uint64_t limit_ms = 2 * answer.status->disk->scrub_interval_ms + kDaySeconds * 1000;
    const std::uint64_t uptime_ms = answer.status->usage ? answer.status->usage->uptime_ms : 0;
    for (const MemberStatus& copy : answer.status->members) {
      const std::uint64_t age_ms =
          copy.scrubbed_ms == 0 ? uptime_ms : now_ms - std::min(now_ms, copy.scrubbed_ms);
      if (copy.is_volatile || !copy.ready || is_damaged(copy) || age_ms <= limit_ms) continue;
      warnings.push_back("the scrub of shard " + copy.shard_name + " on " + answer.node->name +
                         " is overdue: " +
                         (copy.scrubbed_ms == 0 ? "none has completed yet"
                                                : "the last one ended " + format_age(age_ms) + " ago") +
                         ". If this lasts, check the node's log or raise its --scrub-rate.");
    }
  }
  return warnings;
}

std::vector<std::string> kept_folder_warnings(const ClusterView& view) {
  std::vector<std::string> warnings;
  for (const Answer& answer : view.answers) {
    if (!answer.status) continue;
    for (const std::string& problem : answer.status->problems) {
      if (problem.starts_with(kKeptFolder)) warnings.push_back("node " + answer.node->name + ": " + problem);
    }
  }
  return warnings;
}

std::string format_age(std::uint64_t ms) {
  const std::uint64_t seconds = ms / 1000;
  if (seconds < 120) return std::to_string(seconds) + " s";
  if (seconds < 7200) return std::to_string(seconds / 60) + " min";
  if (seconds < 2 * kDaySeconds) return std::to_string(seconds / 3600) + " h";
  return std::to_string(seconds / kDaySeconds) + " d";
}

}  // namespace dkv
