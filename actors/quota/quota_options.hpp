// The limits and safety rules of quotas.
#pragma once

#include <cstddef>
#include <memory>

#include "actors/flow/budget.hpp"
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
  SafetyRule others_first{};    // Q6: what expires earlier on other shards counts against the excess
  SafetyRule ordered_ties{};    // Q6: of keys that expire together, those of the lower shard go first
  SafetyRule same_slots{};      // Q7: sums count only if they are of the same placement of slots
  SafetyRule inner_first{};     // Q8: what inner quotas will evict is no excess of the outer one
  SafetyRule absent_share{};    // Q9: a shrinking cache does not evict in place of a shard that cannot
  SafetyRule whole_reports{};   // Q10: a node that has missed reports gets all sums again
};

struct QuotaOptions {
  /// One for each process, shared by its primaries and its QuotaActor.
  std::shared_ptr<QuotaLedger> ledger = make_quota_ledger();
  /// Keys that one turn counts, or passes in the expiry index. About half a millisecond.
  std::size_t keys_per_step = 2048;
  /// The most keys that a shard keeps in memory for one evicting quota.
  std::size_t max_victims = 16384;
  /// For those keys, of all shards and quotas of the node.
  BudgetPtr memory = make_budget();
  QuotaRules rules{};
};

}  // namespace dkv
