#include "gateway/server/node/conditions/own_conditions.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "gateway/common/diagnosis/cluster_view.hpp"
#include "gateway/common/diagnosis/findings/disk_findings.hpp"
#include "gateway/common/diagnosis/findings/reported_conditions.hpp"
#include "messages/compat.hpp"
#include "topology/access/expiry.hpp"

namespace dkv {

namespace {

/// Why this copy knows of no serving primary, or an empty string. The replay of a log is part of a normal
/// start.
std::string reason_for_outage(const MemberStatus& copy, bool is_registered_primary) {
  if (copy.primary)
    return copy.ready || is_read_only(copy)
               ? ""
               : "this node is the primary, but cannot serve (" + copy.state + ")";
  if (is_registered_primary) {
    return compat::state_of(copy) == compat::State::recovering
               ? ""
               : "this node should be the primary, but cannot lead (" + copy.state + ")";
  }
  return problem_of(copy).hears_no_primary ? "this node hears from no primary" : "";
}

bool has_backup_stalled(const MemberStatus& copy, const NodeCircumstances& node) {
  if (!copy.ready) return false;
  const auto shards = node.measures.shards();
  const auto measures = shards.find(copy.shard_name);
  if (measures == shards.end()) return false;
  const std::uint64_t followed_ms = measures->second->followed_ms.value();
  return followed_ms != 0 && followed_ms == measures->second->backed_up_ms.value() &&
         node.now_ms >= followed_ms + kBackupStallMs;
}

void add_copy_conditions(const MemberStatus& copy, const ShardInfo& shard, const NodeCircumstances& node,
                         std::vector<NodeCondition>& found) {
  const auto add = [&](FindingCode code, std::string text) {
    found.push_back({.code = std::string(name_of(code)), .shard = shard.name, .text = std::move(text)});
  };
  const CopyProblem problem = problem_of(copy);
  const bool is_registered_primary = shard.primary == node.self;
  if (const std::string reason = reason_for_outage(copy, is_registered_primary);
      !reason.empty() && std::ranges::count(node.topology->slots, shard.id) != 0)
    add(FindingCode::shard_unavailable, reason + ". Run distrikv status");
  if (is_damaged(copy)) {
    add(FindingCode::copy_damaged, problem.own);
    // A sound replica that is in sync takes over within the delay of this condition.
    if (is_registered_primary || problem.hears_no_primary)
      add(FindingCode::no_sound_copy,
          "no sound copy has taken over from the damaged one. Run distrikv status");
  } else if (is_read_only(copy)) {
    add(FindingCode::disk_full, problem.own);
  } else if (problem.cannot_set_aside || problem.is_repair_blocked) {
    add(FindingCode::copy_problem, problem.own);
  }
  if (compat::lacks_copies(copy)) add(FindingCode::too_few_copies, problem.own);
  if (has_backup_stalled(copy, node))
    add(FindingCode::backup_stalled, "backup --follow has stored no restore point for three minutes or more");
}

std::string describe_certificate_expiry(std::int64_t seconds_left) {
  const std::string when = seconds_left <= 0 ? "has expired, so HTTPS fails"
                           : seconds_left < kSecondsPerDay
                               ? "expires within a day"
                               : "expires in " + std::to_string(seconds_left / kSecondsPerDay) + " days";
  return "this node's certificate, or its CA, " + when + ". Run distrikv status";
}

}  // namespace

std::vector<NodeCondition> find_conditions(const NodeStatus& status, const NodeCircumstances& node) {
  std::vector<NodeCondition> found;
  const auto add = [&](FindingCode code, std::string text, std::string subject = {}) {
    found.push_back(
        {.code = std::string(name_of(code)), .subject = std::move(subject), .text = std::move(text)});
  };
  if (status.isolated) {
    add(FindingCode::no_keeper_majority,
        "this node cannot reach a majority of the keepers, which failover needs. Run distrikv status");
  }
  if (status.health && is_almost_full(*status.health)) {
    add(FindingCode::disk_almost_full,
        "less than " + std::to_string(kLowDiskPercent) + "% of this node's disk is free. Run distrikv usage");
  }
  if (!node.memory_shortage.empty()) add(FindingCode::memory_too_small, node.memory_shortage);
  if (status.disk && status.disk->is_failing) {
    add(FindingCode::disk_failing, "this node has rebuilt " + std::to_string(status.disk->recent_repairs) +
                                       " damaged copies in the last week; its disk is probably failing");
  }
  const auto now_s = static_cast<std::int64_t>(node.now_ms / 1000);
  if (const auto& trust = node.security.trust; trust && now_s >= trust->renewal_due)
    add(FindingCode::certificate_expiring,
        describe_certificate_expiry(node.security.certificate_expires - now_s));
  for (const std::string& problem : node.security.problems)
    add(FindingCode::credentials_problem, problem, problem);
  for (const MemberStatus& copy : status.members) {
    if (const ShardInfo* shard = node.topology ? node.topology->find_shard(copy.shard) : nullptr)
      add_copy_conditions(copy, *shard, node, found);
  }
  return found;
}

}  // namespace dkv
