// Carries out a `node`, `shard` or `rebalance` command.
#pragma once

#include "gateway/cli/global_options.hpp"
#include "messages/rpc.hpp"

namespace dkv::cli {

/// Repeats the command until it is complete, on another node if one fails, and prints progress to stderr. The
/// timeout applies only while no node accepts the command. Returns the message for the operator.
Result<std::string> run_layout_command(const GlobalOptions& options, rpc::Control command);

}  // namespace dkv::cli
