// What a test may break of how slots move from one shard to another, to see that it is noticed. By the names
// of the rules M1 to M16 (actors/guarantees.md).
#pragma once

namespace dkv {

/// All true in the product.
struct MoveRules {
  bool exact_change = true;     // M1: the change of owner names the state in which the giver holds the slots
  bool hold_all = true;         // M2: while it holds them the giver answers no reads either
  bool no_timeout = true;       // M3: it goes on only when that change can no longer be made
  bool last_first = true;       // M4: the taker has all up to the giver's last event
  bool new_epoch = true;        // M5: the taker begins an epoch with them
  bool last_told = true;        // M12: its first event says up to where watchers need the giver's
  bool owner_check = true;      // M6: a primary answers only for slots that are its shard's
  bool from_the_oldest = true;  // M8: what has happened is followed from the first copied record on
  bool empty_first = true;      // M9: what the taker still has of these slots is removed before
  bool committed_only = true;   // M11: the giver tells only what is committed
  bool same_placement = true;   // M13: a request is answered only under the placement that it names
  bool owner_expires = true;    // M14: only the shard that owns a record expires it
  bool same_expiry = true;      // M15: a late reply does not extend a time to live
  bool unseen_is_gap = true;    // M16: a watch that never saw a removed shard gets a gap
};

}  // namespace dkv
