#include "messages/reserved/keys.hpp"

#include <cstring>
#include <xxhash.h>

#include "messages/lease.hpp"
#include "messages/reserved/outcomes.hpp"
#include "messages/reserved/type_key.hpp"

namespace dkv {

namespace {

constexpr std::size_t kSlotBytes = 2;
constexpr std::size_t kIdBytes = 8;
// Stands where an outcome's key has its client id, which is never 0.
constexpr std::string_view kNoClient("\0\0\0\0\0\0\0\0", kIdBytes);
constexpr std::size_t kSlotPrefixBytes = kReservedPrefix.size() + kSlotBytes;

static_assert(kTypeOperationKey.starts_with(kReservedPrefix));

bool is_transaction_key(std::string_view key) {
  return key.size() == kTransactionKeyBytes && key.starts_with(kTransactionPrefix);
}

bool has_marker_layout(std::string_view key) {
  return key.size() == kMarkerKeyBytes && key.starts_with(kLeasePrefix) &&
         key[kLeasePrefix.size()] == kMarkerTag;
}

}  // namespace

KeyHash hash_of_key(std::string_view key) {
  XXH128_canonical_t canonical;
  XXH128_canonicalFromHash(&canonical, XXH3_128bits(key.data(), key.size()));
  KeyHash hash{};
  std::memcpy(hash.data(), canonical.digest, hash.size());
  return hash;
}

void append_big_endian(std::string& out, std::uint64_t value, std::size_t bytes) {
  while (bytes-- > 0) out.push_back(static_cast<char>((value >> (8 * bytes)) & 0xff));
}

std::uint64_t read_big_endian(std::string_view bytes) {
  std::uint64_t value = 0;
  for (const char byte : bytes) value = value << 8 | static_cast<unsigned char>(byte);
  return value;
}

[[gnu::flatten]] RecordKind reserved_kind(std::string_view key) {
  if (key == kSlotsKey) return RecordKind::slots_note;
  if (key == kEpochsKey) return RecordKind::epoch_list;
  if (key.size() < kSlotPrefixBytes) return RecordKind::unknown;
  if (key.substr(kSlotPrefixBytes).starts_with(kNoClient))
    return key.size() == kTypeKeyBytes ? RecordKind::content_type : RecordKind::unknown;
  if (key.size() == kOutcomeKeyBytes) return RecordKind::outcome;
  if (has_marker_layout(key)) return RecordKind::marker;
  if (lease_in(key)) return RecordKind::lease;
  const char tag = is_transaction_key(key) ? key[kTransactionPrefix.size()] : '\0';
  return tag == kIntentTag     ? RecordKind::intent
         : tag == kDecisionTag ? RecordKind::decision
                               : RecordKind::unknown;
}

std::string reserved_key(std::uint16_t slot) {
  std::string key(kReservedPrefix);
  append_big_endian(key, slot, kSlotBytes);
  return key;
}

std::uint16_t slot_in(std::string_view reserved_key) {
  reserved_key.remove_prefix(kReservedPrefix.size());
  if (reserved_key.size() < kSlotBytes) return 0;
  return static_cast<std::uint16_t>(static_cast<unsigned char>(reserved_key[0]) << 8 |
                                    static_cast<unsigned char>(reserved_key[1]));
}

std::uint16_t record_slot(std::string_view reserved_key) {
  static_assert(kLeasePrefix.size() == kTransactionPrefix.size());
  if (const auto lease = lease_in(reserved_key)) return lease->slot.value;
  if (!is_transaction_key(reserved_key) && !has_marker_layout(reserved_key)) return slot_in(reserved_key);
  return static_cast<std::uint16_t>(
      read_big_endian(reserved_key.substr(kTransactionPrefix.size() + 1, kSlotBytes)));
}

std::string outcome_key(std::uint16_t slot, OnceId id) { return std::string(OutcomeKey(slot, id).view()); }

std::string type_key(std::uint16_t slot, std::string_view key) {
  return std::string(TypeKey(slot, key).view());
}

std::string first_type_key(std::uint16_t slot) { return reserved_key(slot).append(kNoClient); }

}  // namespace dkv
