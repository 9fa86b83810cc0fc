// How the code that handles all records alike must treat each RecordKind. A new kind adds a row here.
#pragma once

#include <cstdint>
#include <string_view>

#include "messages/reserved/keys.hpp"

namespace dkv {

struct KindTraits {
  const char* description = "an internal record";  ///< for users
  bool migrates = true;                            ///< with its slot; otherwise it belongs to the shard
  bool is_verified = true;                         ///< all replicas have it at the same log position
  std::uint64_t migration_grace_ms = 0;            ///< a migration adds this to its expiry time
};

inline KindTraits traits_of_key(std::string_view key) {
  switch (record_kind(key)) {  // no default, so that the compiler reports a missing kind
    case RecordKind::slots_note:
    case RecordKind::epoch_list:
      return {.migrates = false};
    case RecordKind::content_type:  // it may get another clock offset than its value, and must outlive that
      return {.description = "a content type", .migration_grace_ms = 10'000};
    case RecordKind::outcome:  // each replica drops expired ones at its own checkpoints
      return {.is_verified = false};
    case RecordKind::intent:
    case RecordKind::decision:
      return {.description = "a transaction's record"};
    case RecordKind::lease:
    case RecordKind::marker:
      return {.description = "a lease's record"};
    case RecordKind::user:
    case RecordKind::unknown:
      break;
  }
  return {};
}

}  // namespace dkv
