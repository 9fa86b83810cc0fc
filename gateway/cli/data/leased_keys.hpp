// Keeps `export` and `import` away from keys that have a lease. Such a key belongs to its owner: a copy would
// outlive the owner, and a write would detach it.
#pragma once

#include <chrono>
#include <optional>
#include <vector>

#include "gateway/cli/data/key_group.hpp"
#include "gateway/client/client.hpp"
#include "gateway/recovery/backup/record_map.hpp"

namespace dkv::cli {

/// Moves the leased keys of a scan's page to `leased`. A scan does not report leases, so the keys that may
/// have one are read again, and take their newer state. Errors: those of a read, after `patience`.
Result<void> drop_leased_items(Client& client, std::vector<rpc::ScanItem>& items,
                               std::chrono::milliseconds patience, KeyGroup& leased);

/// A record from a file, as an export prints it. A leased key goes to `leased` instead.
std::optional<rpc::ScanItem> exported_item(const backup::RestoredRecord& record, KeyGroup& leased);

/// Runs unconditional puts of distinct keys, except where a key has a lease, however recent. Returns the
/// result of each, or nothing for a leased key. A key that changes between every read and write for
/// `patience` fails as unavailable.
std::vector<std::optional<OperationResult>> put_unless_leased(Client& client,
                                                              const std::vector<Operation>& puts,
                                                              std::chrono::milliseconds patience);

}  // namespace dkv::cli
