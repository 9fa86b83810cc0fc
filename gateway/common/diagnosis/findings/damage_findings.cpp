#include "gateway/common/diagnosis/findings/damage_findings.hpp"

#include <algorithm>
#include <utility>

#include "gateway/common/diagnosis/findings/reported_conditions.hpp"
#include "gateway/common/diagnosis/measures/write_risk.hpp"
#include "messages/admin/repair.hpp"
#include "messages/compat.hpp"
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

Remedy salvage_remedy(const ClusterView& view, const ShardInfo& shard, const NodeInfo& target,
                      const std::string& condition) {
  std::vector<std::string> others;
  for (const NodeInfo& node : view.topology->nodes) {
    if (node.id != target.id && is_member(shard, node.id)) others.push_back(node.name);
  }
  return {condition + ", stop the shard's nodes, and on " + target.name + " run:",
          salvage_command_line(shard.name, others),
          "keeps what is readable and names the lost key ranges, which you can restore from a backup" +
              salvage_explanation(shard.name, others),
          Risk::data_loss};
}

/// Requires a damaged copy, and no sound one in sync.
Finding manual_repair(const ClusterView& view, const ShardInfo& shard, const RepairSources& sources) {
  const NodeInfo& target = node_to_salvage(shard, sources.damaged);
  Finding finding{.code = FindingCode::no_sound_copy,
                  .subject = {.shard = shard.name},
                  .what = "shard " + shard.name + ": ",
                  .impact = {"Some of its keys may be unreadable."},
                  .automatic = {"Nothing is repaired or deleted automatically."}};
  auto& actions = finding.actions;
  if (!sources.silent_in_sync.empty()) {
    finding.what += "no sound in-sync copy is running.";
    finding.automatic = {"The repair continues when a sound copy is back."};
    actions.push_back({"Start " + list(sources.silent_in_sync) + " with the existing data."});
    actions.push_back(salvage_remedy(view, shard, target, "Only if that data is permanently lost"));
    return finding;
  }
  if (sources.newest_behind == nullptr && sources.silent_behind.empty()) {
    finding.what += "no copy is sound.";
    actions.push_back(salvage_remedy(view, shard, target, "To recover"));
    return finding;
  }
  finding.what += "every in-sync copy is damaged.";
  if (sources.newest_behind == nullptr)
    actions.push_back(
        {"First start " + list(sources.silent_behind) + ", which may have an older sound copy."});
  actions.push_back(salvage_remedy(view, shard, target, "To keep the latest writes"));
  if (sources.newest_behind == nullptr) return finding;
  const std::string& other = sources.newest_behind->name;
  const NodeInfo* server = view.server_of(shard.id);
  finding.details = {"The copy on " + other + " has no known damage, but is not in sync."};
  actions.push_back(
      {.text = "To use the copy on " + other + " instead and lose the writes that it lacks, " +
               (server == nullptr ? "" : "stop " + server->name + " and ") + "run:",
       .command = AdvisedCommand::for_cluster({"promote", shard.name, "--to", other, "--force"}),
       .risk = Risk::data_loss});
  return finding;
}

void add_shard_damage(const ClusterView& view, const ShardInfo& shard, Diagnosis& diagnosis) {
  const RepairSources sources = repair_sources(view, shard);
  const Cause no_sound_copy{.node = {}, .shared = "damage " + shard.name};
  for (const NodeInfo* node : sources.damaged) {
    const MemberStatus& copy = *view.member(node->id, shard.id);
    Finding finding{.code = FindingCode::copy_damaged, .what = "damaged: " + copy.damage};
    // A copy's own text says what it does next, but it knows only its side.
    if (!copy.problem.empty() && (!sources.in_sync.empty() || copy.damage.empty())) {
      finding = finding_from(finding.code, problem_of(copy));
      finding.automatic = std::exchange(finding.details, {});
    }
    finding.subject = {node->name, shard.name};
    finding.what.insert(0, describe_copy(node->name, copy) + ": ");
    if (sources.in_sync.empty()) {
      finding.cause = no_sound_copy;
    } else if (write_risk(view, shard) == WriteRisk::no) {
      finding.impact = {"Every committed write is also on " + list(sources.in_sync) + "."};
    } else {
      finding.impact = {"No damage is known on " + list(sources.in_sync) + "."};
    }
    diagnosis.add(std::move(finding));
  }
  if (sources.damaged.empty() || !sources.in_sync.empty()) return;
  Finding repair = manual_repair(view, shard, sources);
  repair.cause = no_sound_copy;
  diagnosis.add(std::move(repair));
}

Finding failing_disk_problem(const std::string& node, const DiskHealth& disk) {
  return {
      .code = FindingCode::disk_failing,
      .subject = {node},
      .what = "the disk of " + node + " is failing: its replicas were rebuilt after damage " +
              std::to_string(disk.recent_repairs) + " times in the last week.",
      .actions = {
          {"If you have fixed the cause, delete the file repairs in its data folder."},
          {.text = "Replace the disk or the node once the other copies of its shards are sound and in sync.",
           .risk = Risk::lasting}}};
}

}  // namespace

bool lacks_repair_source(const ClusterView& view, const ShardInfo& shard) {
  const RepairSources sources = repair_sources(view, shard);
  return !sources.damaged.empty() && sources.in_sync.empty();
}

void add_damage_findings(const ClusterView& view, Diagnosis& diagnosis) {
  for (const ShardInfo& shard : view.topology->shards) add_shard_damage(view, shard, diagnosis);
  for (const Answer& answer : view.answers) {
    if (answer.status && answer.status->disk && answer.status->disk->is_failing)
      diagnosis.add(failing_disk_problem(answer.node->name, *answer.status->disk));
  }
}

void add_scrub_warnings(const ClusterView& view, std::uint64_t now_ms, Diagnosis& diagnosis) {
  for (const Answer& answer : view.answers) {
    if (!answer.status || !answer.status->disk || answer.status->disk->scrub_interval_ms == 0) continue;
    // The pass itself takes time too. DistrikvScrubOverdue has the same limit.
    const std::uint64_t limit_ms = 2 * answer.status->disk->scrub_interval_ms + kDaySeconds * 1000;
    const std::uint64_t uptime_ms = answer.status->usage ? answer.status->usage->uptime_ms : 0;
    for (const MemberStatus& copy : answer.status->members) {
      const std::uint64_t age_ms =
          copy.scrubbed_ms == 0 ? uptime_ms : now_ms - std::min(now_ms, copy.scrubbed_ms);
      if (copy.is_volatile || !copy.ready || is_damaged(copy) || age_ms <= limit_ms) continue;
      diagnosis.add({.code = FindingCode::scrub_overdue,
                     .subject = {answer.node->name, copy.shard_name},
                     .what = "the scrub of shard " + copy.shard_name + " on " + answer.node->name +
                             " is overdue: " +
                             (copy.scrubbed_ms == 0 ? "none has completed yet."
                                                    : "the last one ended " + format_age(age_ms) + " ago."),
                     .impact = {"Damage to that copy could go unnoticed."},
                     .actions = {{"If this lasts, check the node's log or raise its --scrub-rate."}}});
    }
  }
}

std::string format_age(std::uint64_t ms) {
  const std::uint64_t seconds = ms / 1000;
  if (seconds < 120) return std::to_string(seconds) + " s";
  if (seconds < 7200) return std::to_string(seconds / 60) + " min";
  if (seconds < 2 * kDaySeconds) return std::to_string(seconds / 3600) + " h";
  return std::to_string(seconds / kDaySeconds) + " d";
}

}  // namespace dkv
