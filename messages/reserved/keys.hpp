// The keys of reserved records: data that a shard keeps for itself among the users' records, so that it is
// logged, replicated, migrated and expired like them. Their formats are defined only in this folder.
//
//   prefix = ff ff 64 6b 76 ff                       numbers are big-endian
//   prefix                                           RecordKind::slots_note
//   prefix zero:1                                    RecordKind::epoch_list
//   prefix slot:2 zero:8 XXH3-128(user key):16       RecordKind::content_type
//   prefix slot:2 client_id:8 number:8               RecordKind::outcome; client_id is not 0
//   prefix zero:2 ff:8 't' ...                       RecordKind::intent and decision; see transactions.hpp
//   prefix zero:2 ff:8 'l' ...                       RecordKind::lease and marker; see leases.hpp
//
// Give a new kind the keys `prefix slot:2 ff:8 tag:1 ...`, with any length but an outcome's. Older releases
// hide such a record and migrate it with its slot, which must exist. They also expect a slot's content types
// to sort first.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace dkv {

struct OnceId;

/// Every reserved key starts with this, and no user key may. It is not valid UTF-8.
inline constexpr std::string_view kReservedPrefix =
    "\xff\xff"
    "dkv\xff";
/// The first key after all reserved keys.
inline constexpr std::string_view kReservedEnd =
    "\xff\xff"
    "dkw";

inline bool is_reserved(std::string_view key) { return key.starts_with(kReservedPrefix); }

enum class RecordKind : std::uint8_t {
  user,          ///< not reserved
  slots_note,    ///< the shard's migration state: a SlotsNote
  epoch_list,    ///< the shard's latest epochs: an EpochList
  content_type,  ///< the content type of one user record
  outcome,       ///< the reply to an idempotent write: an Outcome
  intent,        ///< a transaction's planned writes in one slot, or their receipt: an Intent
  decision,      ///< a transaction has committed: a Decision
  lease,         ///< a lease that has not ended
  marker,        ///< one user record is attached to a lease: a Marker
  unknown,       ///< written by a newer release; store and migrate it, but do not interpret it
};

/// Requires is_reserved(key).
RecordKind reserved_kind(std::string_view key);
/// Accepts any key. A user key costs one comparison.
inline RecordKind record_kind(std::string_view key) {
  return is_reserved(key) ? reserved_kind(key) : RecordKind::user;
}

/// The common prefix of the reserved keys that migrate with `slot`.
std::string reserved_key(std::uint16_t slot);
/// The slot by which a reserved key sorts, or 0 for kSlotsKey. Requires is_reserved(reserved_key).
std::uint16_t slot_in(std::string_view reserved_key);
/// The slot with which it migrates. For the records of transactions and leases, that is another one.
std::uint16_t record_slot(std::string_view reserved_key);

/// The common prefix of intents and decisions, the byte that follows it, and the size of their keys.
inline constexpr std::string_view kTransactionPrefix{
    "\xff\xff"
    "dkv\xff\0\0\xff\xff\xff\xff\xff\xff\xff\xfft",
    17};
inline constexpr char kDecisionTag = 'd';
inline constexpr char kIntentTag = 'i';
inline constexpr std::size_t kTransactionKeyBytes = kTransactionPrefix.size() + 1 + 2 + 20;

/// The same for leases and markers.
inline constexpr std::string_view kLeasePrefix{
    "\xff\xff"
    "dkv\xff\0\0\xff\xff\xff\xff\xff\xff\xff\xffl",
    17};
inline constexpr char kLeaseTag = 'e';
inline constexpr char kMarkerTag = 'm';
inline constexpr std::size_t kMarkerKeyBytes = kLeasePrefix.size() + 1 + 2 + 16;

/// The XXH3-128 of a user key, as it stands in reserved keys.
using KeyHash = std::array<char, 16>;
KeyHash hash_of_key(std::string_view key);

/// The numbers in reserved keys.
void append_big_endian(std::string& out, std::uint64_t value, std::size_t bytes);
std::uint64_t read_big_endian(std::string_view bytes);

/// The key of the SlotsNote. It describes the shard, and never migrates.
inline constexpr std::string_view kSlotsKey = kReservedPrefix;
/// The key of the EpochList. The same holds for it.
inline constexpr std::string_view kEpochsKey{
    "\xff\xff"
    "dkv\xff\0",
    7};

/// The key of an idempotent write's outcome. `slot` is that of the key that was written.
std::string outcome_key(std::uint16_t slot, OnceId id);

/// The key of the content type of the user key `key`, whose slot is `slot`. It holds a hash, because the user
/// key may already have the maximum length.
std::string type_key(std::uint16_t slot, std::string_view key);
inline bool is_type_key(std::string_view key) { return record_kind(key) == RecordKind::content_type; }
/// The lower bound of a slot's content types, which sort before its other reserved records.
std::string first_type_key(std::uint16_t slot);

/// In a request, the key of an operation that carries the content type of the preceding one. Never stored.
inline constexpr std::string_view kTypeOperationKey =
    "\xff\xff"
    "dkv\xff"
    "type";

}  // namespace dkv
