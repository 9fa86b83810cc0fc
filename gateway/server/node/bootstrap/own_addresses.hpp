// The addresses that this machine holds. bind() cannot tell: with ip_nonlocal_bind it succeeds for every
// address, and a sandbox may refuse it for all. These functions send no packet.
#pragma once

#include <string>

namespace dkv {

/// Whether it is 0.0.0.0 or ::.
bool is_any_address(const std::string& address);

/// Whether packets for a numeric address stay on this machine now. False for an address that only NAT leads
/// here, and for a floating one that is elsewhere.
bool is_own_address(const std::string& address);

/// This machine's address on the route to a numeric address. Empty if there is none.
std::string address_towards(const std::string& address);

}  // namespace dkv
