// Changes quotas, and waits until the nodes act on them. For `quota set`, `quota remove` and `restore`.
#pragma once

#include <vector>

#include "gateway/cli/global_options.hpp"
#include "gateway/diagnosis/cluster_view.hpp"

namespace dkv::cli {

/// Waits for one node until the timeout, but for the others only briefly. Errors: as look_at_cluster().
Result<ClusterView> look_at_quotas(const GlobalOptions& options);

/// The quotas that the user may see, with the counters of all nodes.
Result<std::vector<QuotaStatus>> list_quotas(const GlobalOptions& options);

/// Returns once every shard has a primary that enforces these quotas. The timeout applies only while a shard
/// has none, because counting many keys takes time. Errors: bad_request, forbidden; unavailable or
/// unknown_outcome, after which quotas may be stored.
Result<ClusterView> set_quotas(const GlobalOptions& options, const std::vector<Quota>& quotas);

/// Errors: the same. A missing quota is bad_request, because the prefix may be misspelt.
Result<void> remove_quota(const GlobalOptions& options, const std::string& prefix);

}  // namespace dkv::cli
