#include "messages/reserved/leases.hpp"

namespace dkv {

std::string encode_lease_owner(std::uint64_t owner) {
  std::string value;
  append_big_endian(value, owner, sizeof owner);
  return value;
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
