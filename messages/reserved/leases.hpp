// The reserved records of leases. `id` is the text of a LeaseId.
//
//   prefix zero:2 ff:8 'l' 'e' id                            a lease; value: owner:8 ['r']. It expires
//   prefix zero:2 ff:8 'l' 'm' slot:2 XXH3-128(user key):16  a marker; value: id ' ' user key
//
// A marker attaches a user record to a lease. It is logged directly after that record, in the same frame.
// Both kinds migrate with their slot, but lie next to each other, so that a copy finds them with one seek.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "messages/frame.hpp"
#include "messages/lease.hpp"
#include "messages/reserved/keys.hpp"

namespace dkv {

struct LeaseValue {
  std::uint64_t owner = 0;  // 0: it was created without credentials
  /// By an admin (L7).
  bool is_revoked = false;
};

std::string encode(const LeaseValue& lease);
LeaseValue decode_lease_value(std::string_view value);

struct Marker {
  LeaseId lease;
  std::string_view key;  // the user's
};

/// The key of the marker of the user key `key`, whose slot is `slot`.
std::string marker_key(std::uint16_t slot, std::string_view key);
inline bool is_marker_key(std::string_view key) { return record_kind(key) == RecordKind::marker; }
std::string encode(const Marker& marker);
/// The key is a view into `value`. Nothing if it is malformed.
std::optional<Marker> decode_marker(std::string_view value);
/// Nothing unless the event is the put of a marker.
std::optional<Marker> marker_in(const Event& event);

/// Whether a marker of this version belongs to the user record of version `value`. Any other is void.
inline bool is_marker_of(Position marker, Position value) {
  return marker.epoch == value.epoch && marker.seq.value == value.seq.value + 1;
}

}  // namespace dkv
