// Sends a command that gives a user a new token, without ever losing the token: it is on stdout or on disk
// before the command leaves.
#pragma once

#include <string>

#include "gateway/cli/global_options.hpp"
#include "messages/rpc.hpp"

namespace dkv::cli {

/// `command` is add_user or rotate_token, without a token. `out` is the credentials file to write; empty:
/// print the token. Returns the exit code.
///
/// Until the cluster confirms the command, the file is called OUT.USER.pending. The same command takes the
/// token from there when it is repeated.
Result<int> issue_token(const GlobalOptions& options, rpc::Control command, const std::string& out);

}  // namespace dkv::cli
