// The safety rules of migration, M1 to M16 (actors/migration/README.md), which mutation tests can disable.
#pragma once

#include "actors/safety_rule.hpp"

namespace dkv {

/// All true in the product.
struct MoveRules {
  SafetyRule exact_change{};  // M1: the change of owner names the state in which the source holds the slots
  SafetyRule hold_all{};      // M2: while it holds them the source answers no reads either
  SafetyRule no_timeout{};    // M3: it goes on only when that change can no longer be made
  SafetyRule last_first{};    // M4: the destination has all up to the source's last event
  SafetyRule new_epoch{};     // M5: the destination begins an epoch with them
  SafetyRule last_told{};     // M12: its first event says up to where watchers need the source's
  SafetyRule owner_check{};   // M6: a primary answers only for slots that are its shard's
  SafetyRule from_the_oldest{};  // M8: what has happened is followed from the first copied record on
  SafetyRule empty_first{};      // M9: what the destination still has of these slots is removed before
  SafetyRule committed_only{};   // M11: the source tells only what is committed
  SafetyRule same_placement{};   // M13: a request is answered only under the placement that it names
  SafetyRule owner_expires{};    // M14: only the shard that owns a record expires it
  SafetyRule same_expiry{};      // M15: a late reply does not extend a time to live
  SafetyRule unseen_is_gap{};    // M16: a watch that never saw a removed shard gets a gap
  SafetyRule log_hold{};         // N9: the source logs an event when it holds the slots
};

}  // namespace dkv
