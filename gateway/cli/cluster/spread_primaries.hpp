// The second half of `distrikv rebalance`: the handovers that spread the primaries evenly.
#pragma once

#include <string>

#include "gateway/client/options.hpp"

namespace dkv::cli {

/// Prints progress to stderr, and waits until the new primaries serve. `slots_result` is the node's answer
/// about the slots. Returns the result of the whole command. Errors: those of the last handover, once none
/// has succeeded for `options.deadline`.
Result<std::string> spread_primaries(const ClientOptions& options, bool is_dry_run,
                                     const std::string& slots_result);

}  // namespace dkv::cli
