// The route of an rpc reply: the routing id of the connection, then the envelope that REQ sockets and proxies
// put before a request. It is packed into one string, for Origin::connection:
//
//   address := part+
//   part    := size:uint8 byte[size]
//
// On a secured port, a routing id that the client chose is followed by a part with its ConnectionId.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace dkv::runtime {

/// Each proxy adds one part, and a REQ socket one or two.
inline constexpr std::size_t kMaxEnvelopeParts = 8;
/// ZeroMQ's limit for a routing id.
inline constexpr std::size_t kMaxAddressPartBytes = 255;

/// Requires part.size() <= kMaxAddressPartBytes.
inline void append_address_part(std::string& address, std::string_view part) {
  address += static_cast<char>(part.size());
  address += part;
}

/// Removes the first part and returns it. Requires a non-empty address.
inline std::string_view pop_address_part(std::string_view& address) {
  const std::string_view part = address.substr(1, static_cast<unsigned char>(address.front()));
  address.remove_prefix(1 + part.size());
  return part;
}

/// libzmq names a connection with a zero byte and a 32-bit counter, unless the client chose a routing id.
inline bool is_generated(std::string_view routing_id) { return routing_id.size() == 5 && routing_id[0] == 0; }

/// The counter in a generated routing id, which is big-endian.
inline std::optional<std::uint32_t> serial_of(std::string_view routing_id) {
  if (!is_generated(routing_id)) return std::nullopt;
  std::uint32_t serial = 0;
  for (const char byte : routing_id) serial = serial << 8 | static_cast<unsigned char>(byte);
  return serial;
}

inline std::string_view routing_id_of(std::string_view address) { return pop_address_part(address); }

}  // namespace dkv::runtime
