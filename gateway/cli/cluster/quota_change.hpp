// How the command line reads and changes quotas. For `quota` and `restore`.
#pragma once

#include <string>
#include <vector>

#include "gateway/cli/global_options.hpp"
#include "gateway/common/admin/quotas.hpp"

namespace dkv::cli {

/// The quotas that the user may see, with the counters of all nodes.
Result<std::vector<QuotaStatus>> list_quotas(const GlobalOptions& options);

class ClusterQuotaChannel final : public admin::QuotaChannel {
 public:
  explicit ClusterQuotaChannel(GlobalOptions options) : options_(std::move(options)) {}

  /// Waits for one node until the timeout, but for the others only briefly.
  Result<std::vector<QuotaStatus>> quotas() override;
  Result<std::string> send(const rpc::Control& command) override;
  /// The timeout applies only while a shard has no primary, because counting many keys takes time.
  Result<std::vector<QuotaStatus>> await_counts(const std::vector<Quota>& awaited) override;
  bool confirm_removal(const std::string& prefix) override;

 private:
  GlobalOptions options_;
};

}  // namespace dkv::cli
