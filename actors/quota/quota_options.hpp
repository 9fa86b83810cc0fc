// The limits and safety rules of quotas.
#pragma once

#include <cstddef>
#include <memory>

#include "actors/safety_rule.hpp"

namespace dkv {

class QuotaLedger;
std::shared_ptr<QuotaLedger> make_quota_ledger();

struct QuotaRules {
  SafetyRule own_slots{};       // Q1: a shard counts only the records that it owns
  SafetyRule recount{};         // Q1: and counts again when its slots change
  SafetyRule behind_cursor{};   // Q1: a running count ignores writes to keys that it has not reached
  SafetyRule window{};          // Q2: a node adds only so much that the others have not acknowledged
  SafetyRule count_first{};     // Q3: and only so much while a shard is counting
  SafetyRule eviction_paces{};  // Q3: or while eviction is behind
  SafetyRule only_ttl{};        // Q4: only keys with a TTL are evicted
  SafetyRule nearest_first{};   // Q5: the search for victims does not pass a key that the store lacks
  SafetyRule own_share{};       // Q6: a shard evicts only its share of the excess
  SafetyRule fresh_sum{};       // Q6: and only once per round of reports
  SafetyRule same_slots{};      // Q7: sums count only if they are of the same placement of slots
};

struct QuotaOptions {
  /// One for each process, shared by its primaries and its QuotaActor.
  std::shared_ptr<QuotaLedger> ledger = make_quota_ledger();
  /// Keys that one turn counts, or passes in the expiry index. About half a millisecond.
  std::size_t keys_per_step = 2048;
  /// Keys that a shard keeps in memory for each evicting quota.
  std::size_t max_victims = 4096;
  QuotaRules rules{};
};

}  // namespace dkv
