// The second half of `distrikv shard add-copy --wait`.
#pragma once

#include <string>

#include "gateway/cli/global_options.hpp"

namespace dkv::cli {

/// Waits until the node's copy of the shard is in sync, and prints progress to stderr. Errors: unavailable,
/// once the copy has been unable to fill for the whole timeout; bad_request, if it was removed.
Result<void> await_copy(const GlobalOptions& options, const std::string& shard, const std::string& node);

}  // namespace dkv::cli
