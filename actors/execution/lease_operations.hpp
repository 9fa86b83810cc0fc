// What the operations on leases do, and what a write that attaches a key must check first. A lease that is
// past its time lives until the ExpirySweeper deletes it, because only the sweeper knows of outages (L6).
#pragma once

#include <optional>
#include <string>

#include "actors/execution/working_set.hpp"
#include "messages/condition.hpp"

namespace dkv {

/// Requires a valid operation that is_on_lease(), in a slot that the shard serves.
OperationResult run_on_lease(const Operation& operation, WorkingSet& records);

/// Why a valid operation that attaches() must fail. If it `is_part` of a batch over several shards, that
/// batch checks the lease.
std::optional<OperationResult> refuse_attachment(const Operation& operation, bool is_part,
                                                 WorkingSet& records);

/// For the status, with what to do. Empty unless leases have nearly used up their memory.
Explanation lease_memory_problem(const PrimaryState& state);

}  // namespace dkv
