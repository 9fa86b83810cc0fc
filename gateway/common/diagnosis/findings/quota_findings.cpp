#include "gateway/common/diagnosis/findings/quota_findings.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "gateway/text/quota_text.hpp"

namespace dkv {

namespace {

/// The alert DistrikvQuotaAlmostFull has the same threshold.
constexpr std::uint64_t kNearlyFullPercent = 90;

std::uint64_t lasting_bytes(const QuotaStatus& quota) {
  return quota.bytes - (quota.evicts ? std::min(quota.evictable_bytes, quota.bytes) : 0);
}

AdvisedCommand usage_command_for(const std::string& prefix) {
  AdvisedCommand::Words words{"usage"};
  if (prefix.starts_with('-')) words.emplace_back("--");
  if (!prefix.empty()) words.push_back(prefix);
  return AdvisedCommand::for_cluster(std::move(words));
}

Finding full_quota_warning(const QuotaStatus& quota) {
  const char* state = lasting_bytes(quota) >= quota.max_bytes ? " is full, and refuses writes: "
                      : quota.is_refusing                     ? " has just refused writes: "
                                                              : " is nearly full: ";
  return {.code = FindingCode::quota_full,
          .subject = {.quota = quota.prefix},
          .what = "the quota on " + quota_subject(quota.prefix) + state + format_size(quota.bytes) + " of " +
                  format_size(quota.max_bytes) + " used" +
                  (quota.evicts ? ", of which " + format_size(lasting_bytes(quota)) + " cannot be evicted."
                                : "."),
          .actions = {{"Delete keys, or raise the quota."},
                      {"To see what uses it, run:", usage_command_for(quota.prefix)}}};
}

}  // namespace

void add_node_to_quota(const NodeStatus& node, QuotaStatus& sum) {
  const auto seen = std::ranges::find(node.quotas, sum.prefix, &QuotaStatus::prefix);
  if (seen == node.quotas.end()) return;
  sum.refused_writes += seen->refused_writes;
  sum.evicted_keys += seen->evicted_keys;
  sum.is_refusing = sum.is_refusing || seen->is_refusing;
  sum.evicts_new_keys = sum.evicts_new_keys || seen->evicts_new_keys;
  if (std::pair(seen->is_counted, seen->is_fresh) < std::pair(sum.is_counted, sum.is_fresh)) return;
  sum.bytes = seen->bytes;
  sum.keys = seen->keys;
  sum.evictable_bytes = seen->evictable_bytes;
  sum.is_counted = seen->is_counted;
  sum.is_fresh = seen->is_fresh;
}

std::vector<QuotaStatus> quotas_of(const ClusterView& view) {
  std::vector<QuotaStatus> quotas;
  for (const Quota& quota : view.topology->quotas) {
    QuotaStatus& sum = quotas.emplace_back(QuotaStatus{quota.prefix, quota.max_bytes, quota.evicts});
    for (const Answer& answer : view.answers) {
      if (answer.status) add_node_to_quota(*answer.status, sum);
    }
  }
  return quotas;
}

Finding new_keys_warning(const QuotaStatus& quota) {
  return {.code = FindingCode::quota_evicts_new_keys,
          .subject = {.quota = quota.prefix},
          .what = "the quota on " + quota_subject(quota.prefix) +
                  " is full, and new entries are evicted at once, because the older ones expire later.",
          .actions = {{"Give new entries a longer TTL, delete the older ones, or raise the quota."}}};
}

bool is_nearly_full(const QuotaStatus& quota) {
  return lasting_bytes(quota) * 100 > quota.max_bytes * kNearlyFullPercent;
}

void add_quota_findings(const ClusterView& view, Diagnosis& diagnosis) {
  for (const QuotaStatus& quota : quotas_of(view)) {
    if (quota.is_refusing || is_nearly_full(quota)) diagnosis.add(full_quota_warning(quota));
    if (quota.evicts_new_keys) diagnosis.add(new_keys_warning(quota));
    if (quota.is_counted) continue;
    diagnosis.add({FindingCode::quota_uncounted,
                   {.quota = quota.prefix},
                   "Not every shard has counted its keys for the quota on " + quota_subject(quota.prefix) +
                       " yet, so they can exceed it."});
  }
}

}  // namespace dkv
