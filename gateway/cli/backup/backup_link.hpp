// The connection of `distrikv backup` to a cluster: its topology, its primaries and its load.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "gateway/client/client.hpp"
#include "gateway/common/diagnosis/cluster_view.hpp"
#include "gateway/recovery/backup/chain.hpp"

namespace dkv::cli {

class BackupLink {
 public:
  /// Ignores the deadline in `options`.
  explicit BackupLink(const ClientOptions& options);

  /// Fetches the newest whole topology. With `must_confirm` it asks for it even if no node has a newer one,
  /// to prove that the nodes still belong to the same cluster. The result is older than before if the cluster
  /// has gone back. Errors: unavailable, forbidden, unauthenticated.
  Result<void> refresh(bool must_confirm);
  /// nullptr until refresh() has succeeded.
  const TopologyPtr& topology() const { return topology_; }

  /// Whether another cluster has answered since refresh() last confirmed this one.
  bool seems_replaced() const { return seems_replaced_; }

  /// Whether a restore into the cluster is incomplete. False if that cannot be told.
  bool is_being_restored();

  /// The token hash in a primary's admin.hash. Errors: bad_request if the node does not tell it; unavailable.
  Result<std::string> read_first_token();

  /// Sends each call to its shard's primary.
  std::vector<Result<std::string>> ask_primaries(std::vector<rpc::Maintenance> calls);
  /// The clocks of the shards that answer. Their writes pause briefly.
  std::vector<backup::ShardCut> read_clocks();

  /// Updates the two estimates below, unless they are fresh.
  void sample_usage();
  /// 0: unknown.
  std::uint64_t estimated_keys() const;
  /// Clients send enough requests to notice a backup at full speed.
  bool is_busy() const { return is_busy_; }

 private:
  ClientOptions options_;
  Client client_;
  Client scout_;  // has a shorter deadline, because it also asks nodes that are down
  TopologyPtr topology_;
  std::map<ShardId, std::uint64_t> keys_;
  std::map<std::string, NodeUsage> usage_;  // the last sample of each endpoint
  std::chrono::steady_clock::time_point next_sample_{};
  bool is_busy_ = false;
  bool seems_replaced_ = false;
};

}  // namespace dkv::cli
