// The safety rules of transactions, T1 to T15 (README.md), clause by clause. Mutation tests can disable each.
#pragma once

#include "actors/safety_rule.hpp"

namespace dkv {

/// All true in the product.
struct TransactionRules {
  SafetyRule vote_waits{};           // T1: Vote waits until what it reports is committed
  SafetyRule commit_waits{};         // T1: so does Commit
  SafetyRule applied_waits{};        // T1: and Applied
  SafetyRule abort_waits{};          // T1: and Abort
  SafetyRule answer_waits{};         // T1: and an early answer
  SafetyRule needs_lease{};          // T2: these messages need the primary's lease
  SafetyRule reads_wait{};           // T3: locks stop plain reads and scans
  SafetyRule writes_wait{};          // T3: and plain writes
  SafetyRule locks_reads{};          // T3: keys that are only read are locked too
  SafetyRule locks_prefixes{};       // T3: a prefix's lock covers its absent keys
  SafetyRule locks_own_writes{};     // T3: the home's written keys cannot be read
  SafetyRule failover_relocks{};     // T4: a new primary locks the keys of its intents
  SafetyRule migration_relocks{};    // T4: so does a slot's new owner
  SafetyRule held_is_silent{};       // T5: messages about held slots are not handled
  SafetyRule hold_drops_locks{};     // T5: a hold drops all memory locks
  SafetyRule expiry_drops_locks{};   // T5: an expiry drops those of its key
  SafetyRule exact_intent{};         // T6: Commit applies only the voted intent version
  SafetyRule decision_stays{};       // T7: until every slot has applied
  SafetyRule leaves_receipts{};      // T7: which answer a repeated Commit
  SafetyRule intents_stay{};         // T8: they never time out
  SafetyRule abort_ends_attempt{};   // T8: a wounded attempt ends before Abort is sent
  SafetyRule unique_attempts{};      // T9: attempt ids contain the epoch
  SafetyRule retry_waits{};          // T10: for its running transaction
  SafetyRule failure_outcomes{};     // T10: a failed condition leaves an outcome
  SafetyRule wounds{};               // T11: an older waiter wounds
  SafetyRule asks{};                 // T11: old locks and receipts ask their home
  SafetyRule queues{};               // T12: attempts queue behind older conflicting waiters
  SafetyRule confirms{};             // T13: memory locks are confirmed
  SafetyRule confirm_after_votes{};  // T13: after all votes
  SafetyRule exact_lock{};           // T13: and by id
  SafetyRule same_slots{};           // T14: the shards that read a prefix agree on who owns which slots
  SafetyRule avoids_silent{};        // T15: an attempt holds no locks while a shard that it needs is silent
  SafetyRule avoids_stuck{};         // T15: whoever waits for a stuck intent delays nobody else
};

}  // namespace dkv
