// What the nodes report about quotas. A full quota is a warning, not a problem: the cluster is healthy, and
// a rolling restart must not wait for one application's data.
#pragma once

#include <string>
#include <vector>

#include "gateway/common/diagnosis/diagnosis.hpp"

namespace dkv {

/// One for each quota of the topology, with the sizes from the best-informed node and the counters of all.
std::vector<QuotaStatus> quotas_of(const ClusterView& view);
/// One step of that.
void add_node_to_quota(const NodeStatus& node, QuotaStatus& sum);

/// For a quota with QuotaStatus::evicts_new_keys.
Finding new_keys_warning(const QuotaStatus& quota);

/// An evicting quota at its size is normal, so only the bytes that it cannot evict count.
bool is_nearly_full(const QuotaStatus& quota);

void add_quota_findings(const ClusterView& view, Diagnosis& diagnosis);

}  // namespace dkv
