// The get or check of a prefix in an atomic batch.
//
// A prefix's ETag is the sum, modulo 2^128, of XXH3-128 over each key and its version. So shards can add
// their shares in any order, a migration does not change it, and any put or delete under the prefix does. It
// is carried as a Position, whose epoch is the high half. The ETag of an empty prefix is zero.
#pragma once

#include <vector>

#include "actors/execution/journal.hpp"
#include "actors/execution/primary_state.hpp"
#include "messages/rpc.hpp"

namespace dkv {

Position add_etags(Position a, Position b);

/// Reads this shard's newest records under the prefix, and logs the deletes of those that have expired. A
/// check is not compared yet. If it leaves `wait` pending, the result is an error that must not be sent.
/// `head_before`: when its batch began. All prefixes of a batch share a limit on those deletes.
OperationResult read_prefix(const Operation& operation, PrimaryState& state, Journal& journal,
                            Seq head_before, TimePoint now, DiskWait* wait, Effects& out);

/// The result for these records, which are in key order, or too_large.
OperationResult prefix_result(const Operation& operation, const std::vector<rpc::ScanItem>& items,
                              Position etag);

/// Fails a check whose whole prefix has another ETag. Any other result is returned as it is.
OperationResult compare_etag(const Operation& operation, OperationResult result);

}  // namespace dkv
