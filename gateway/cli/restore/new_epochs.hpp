// Keeps a rebuilt cluster from repeating the record versions of the one that it replaces
// (topology/raise.hpp).
#pragma once

#include <chrono>
#include <cstdint>

#include "gateway/client/client.hpp"

namespace dkv::cli {

/// Whether the cluster has no keys. Errors: those of a scan.
Result<bool> has_no_keys(Client& client);

/// Raises the cluster's epochs to the current time, or further if its own version or `old_version` is beyond
/// that. Waits until every shard serves in its new epoch. Each shard pauses briefly, and writes that are in
/// flight may end with unknown_outcome.
/// Errors: bad_request if the clock is out of range; forbidden unless the caller is an admin; unavailable
/// after `patience`. Without `awaits_primaries`, it returns once the register has the new epochs.
Result<void> raise_epochs(const ClientOptions& options, std::uint64_t old_version,
                          std::chrono::milliseconds patience, bool awaits_primaries = true);

}  // namespace dkv::cli
