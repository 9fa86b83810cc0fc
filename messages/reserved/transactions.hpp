// The reserved records of transactions over several shards. They never expire.
//
//   prefix zero:2 ff:8 't' 'd' slot:2 attempt         a Decision, in the transaction's home slot
//   prefix zero:2 ff:8 't' 'i' slot:2 attempt         an Intent, and later its receipt, in the written slot
//   attempt = shard:4 epoch:8 number:8
//
// They migrate with `slot`, but lie next to each other, so that a copy finds all of them with one seek.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "messages/once.hpp"
#include "messages/peer/attempt.hpp"
#include "messages/planned_write.hpp"
#include "messages/reserved/keys.hpp"

namespace dkv {

/// What an attempt will write in one slot if it commits. It locks those keys. Once they are written, the
/// record is a *receipt*: it has versions in place of writes, and locks nothing.
struct Intent {
  SlotId home{};
  LockTicket ticket{};
  std::vector<PlannedWrite> writes{};
  std::vector<WrittenVersion> versions{};

  bool is_receipt() const { return writes.empty(); }
  bool operator==(const Intent&) const = default;
};

/// Says that an attempt has committed. It stays until all of its intents are receipts.
struct Decision {
  std::vector<IntentVersion> intents{};  // an intent of another version is not part of it (T6)
  OnceId id{};                           // zero unless an outcome remains to be logged
  std::string outcome{};                 // that Outcome, encoded, with planned versions
  bool operator==(const Decision&) const = default;
};

std::string intent_key(SlotId slot, const AttemptId& attempt);
std::string decision_key(SlotId home, const AttemptId& attempt);
/// Requires the key of an intent or a decision. Its slot is record_slot(key).
AttemptId attempt_in(std::string_view key);

std::string encode(const Intent& intent);
std::string encode(const Decision& decision);
/// Errors: corrupt.
Result<Intent> decode_intent(std::string_view bytes);
Result<Decision> decode_decision(std::string_view bytes);

}  // namespace dkv
