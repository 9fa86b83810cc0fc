// Carries out a `node`, `shard` or `rebalance` command.
#pragma once

#include "gateway/cli/global_options.hpp"
#include "gateway/common/admin/outcome.hpp"
#include "messages/rpc.hpp"

namespace dkv::cli {

/// Repeats the command until it is complete, on another node if one fails, and prints progress to stderr. The
/// timeout applies only while no node accepts the command. `allows_fewer_copies`: see admin::change_layout().
Result<admin::Outcome> change_layout(const GlobalOptions& options, const rpc::Control& command,
                                     bool allows_fewer_copies = false);

/// The same as a step of another command. Prints the warnings, and returns the message for the operator.
Result<std::string> run_layout_command(const GlobalOptions& options, const rpc::Control& command);

}  // namespace dkv::cli
