#include "messages/reserved/leases.hpp"

namespace dkv {

std::string encode(const LeaseValue& lease) {
  std::string value;
  append_big_endian(value, lease.owner, sizeof lease.owner);
  if (lease.is_revoked) value.push_back('r');
  return value;
}

LeaseValue decode_lease_value(std::string_view value) {
  constexpr std::size_t kOwnerBytes = sizeof(LeaseValue::owner);
  return {read_big_endian(value.substr(0, kOwnerBytes)), value.size() > kOwnerBytes};
}

std::string marker_key(std::uint16_t slot, std::string_view key) {
  std::string marker;
  marker.reserve(kMarkerKeyBytes);
  marker.append(kLeasePrefix).push_back(kMarkerTag);
  append_big_endian(marker, slot, sizeof slot);
  const KeyHash hash = hash_of_key(key);
  marker.append(hash.data(), hash.size());
  return marker;
}

std::string encode(const Marker& marker) { return to_string(marker.lease).append(" ").append(marker.key); }

std::optional<Marker> decode_marker(std::string_view value) {
  const std::size_t space = value.find(' ');
  const auto lease = space == std::string_view::npos ? std::nullopt : parse_lease(value.substr(0, space));
  return lease ? std::optional(Marker{*lease, value.substr(space + 1)}) : std::nullopt;
}

std::optional<Marker> marker_in(const Event& event) {
  return event.type == EventType::put && is_marker_key(event.key) ? decode_marker(event.value) : std::nullopt;
}

}  // namespace dkv
