// Presents what `distrikv verify` has found, and chooses the commands that repair it.
#pragma once

#include <vector>

#include "gateway/cli/cluster/comparison.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/global_options.hpp"

namespace dkv::cli {

/// Prints one shard. The repair commands repeat the options that select the cluster.
void print_findings(const ShardFindings& shard, const GlobalOptions& options);

/// Prints the last line or, with --json, everything. Returns the exit code.
int conclude_findings(const std::vector<ShardFindings>& shards, const GlobalOptions& options);

}  // namespace dkv::cli
