// Before a command leaves a shard with one copy, that copy is read in full. Damage that nobody has noticed
// would otherwise make the removed copy the last one of some record.
#pragma once

#include "gateway/cli/cluster/layout_change.hpp"

namespace dkv::cli {

/// Errors: unavailable, if such a copy is damaged. Any other failure is left to the nodes, which remove a
/// copy only when the others confirm theirs (C1).
Result<void> check_remaining_copies(const GlobalOptions& options, const rpc::Control& request);

}  // namespace dkv::cli
