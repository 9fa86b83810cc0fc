// The workflows that set and remove quotas.
#pragma once

#include <string>
#include <vector>

#include "gateway/common/admin/outcome.hpp"
#include "messages/quota.hpp"
#include "messages/result.hpp"
#include "messages/rpc.hpp"
#include "messages/status.hpp"

namespace dkv::admin {

class QuotaChannel {
 public:
  virtual ~QuotaChannel() = default;

  /// The cluster's quotas with their sizes. They may be out of date.
  virtual Result<std::vector<QuotaStatus>> quotas() = 0;
  /// Returns the node's answer once the keepers have stored the change.
  virtual Result<std::string> send(const rpc::Control& command) = 0;
  /// Waits until every shard has counted the keys of these quotas, and then returns quotas(). Errors:
  /// unavailable.
  virtual Result<std::vector<QuotaStatus>> await_counts(const std::vector<Quota>& awaited) = 0;
  /// Returns false if a node may still enforce the quota on this prefix. It may wait for the nodes.
  virtual bool confirm_removal(const std::string& prefix) = 0;
};

/// Whether the node has these settings of the quota, and every shard's count.
bool has_counted(const NodeStatus& node, const Quota& quota);

/// Stores the quotas, and waits until they are in force. Returns all of the cluster's quotas. Errors: those
/// of the channel, after which some may be stored.
Result<std::vector<QuotaStatus>> enforce_quotas(QuotaChannel& channel, const std::vector<Quota>& quotas);

/// Errors: the same.
Result<Outcome> set_quota(QuotaChannel& channel, const Quota& quota);

/// Errors: the same; not_found, because the prefix may be misspelt.
Result<Outcome> remove_quota(QuotaChannel& channel, const std::string& prefix);

}  // namespace dkv::admin
