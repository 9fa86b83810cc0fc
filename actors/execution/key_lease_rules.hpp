// The safety rules of leases, L1 to L7 (../key_lease/README.md), clause by clause. Mutation tests can
// disable each.
#pragma once

#include "actors/safety_rule.hpp"

namespace dkv {

/// All true in the product.
struct KeyLeaseRules {
  SafetyRule only_missing_deletes{};  // L1: keys stay while the lease's shard is silent
  SafetyRule missing_waits{};         // L1: "missing" waits until the head is committed
  SafetyRule missing_needs_lease{};   // L1: and needs the primary's lease (R7)
  SafetyRule unique_ids{};            // L2: a lease's id is its first version
  SafetyRule never_revives{};         // L2: a renewal needs the lease's record
  SafetyRule renewal_waits{};         // L3: a renewal is answered once it is committed
  SafetyRule writes_detach{};         // L4: a write without a lease removes the key's marker
  SafetyRule marker_in_frame{};       // L4: a key and its marker are in one frame
  SafetyRule deletion_rereads{};      // L4: "missing" deletes the keys that are attached when it arrives
  SafetyRule failover_follows{};      // L4: a new primary follows the leases of its markers
  SafetyRule migration_follows{};     // L4: so does a slot's new owner
  SafetyRule put_checks_lease{};      // L5: a put checks its lease when it runs
  SafetyRule epoch_grace{};           // L6: no lease expires for 3 s after a primary begins
  SafetyRule arrival_grace{};         // L6: nor for 3 s after its slot has arrived
  SafetyRule grace_per_slot{};        // L6: which spares no lease of another slot
  SafetyRule outage_grace{};          // L6: nor during an outage, or for 3 s after a long one
  SafetyRule ttl_continues{};         // L6: a new epoch does not restart the TTL
  SafetyRule revocation_logged{};     // L7: an admin's revocation is part of the lease's record
  SafetyRule revocation_waits{};      // L7: it is answered once it is committed
  SafetyRule revoked_lease_stays{};   // L7: the record stays until its TTL ends
};

}  // namespace dkv
