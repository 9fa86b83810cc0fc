// The two names of a transaction, which its messages and records carry. See actors/transaction/README.md.
#pragma once

#include <compare>
#include <cstdint>

#include "messages/ids.hpp"

namespace dkv {

/// Names one attempt of a transaction. No two primaries give the same name (T9).
struct AttemptId {
  ShardId shard{};  // of the primary that began it
  Epoch epoch{};
  std::uint64_t number = 0;
  auto operator<=>(const AttemptId&) const = default;
};

/// The age of a transaction or of a blocked request. The lower ticket is older, and wins a conflict.
struct LockTicket {
  std::uint64_t counter = 0;  // a Lamport clock
  ShardId shard{};
  auto operator<=>(const LockTicket&) const = default;
};

/// The intent that an attempt has logged in one slot.
struct IntentVersion {
  SlotId slot{};
  Position version{};  // of its record, which a migration keeps
  bool operator==(const IntentVersion&) const = default;
};

}  // namespace dkv
