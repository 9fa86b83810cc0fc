// Where a node listens: on --listen, or else on the host at which the other nodes know it.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "messages/result.hpp"
#include "topology/topology.hpp"

namespace dkv {

/// The value of --listen: what parse_host() accepts, 0.0.0.0 or ::. Errors: bad_request.
Result<std::string> parse_listen_host(std::string_view text);

struct ListenOptions {
  std::string host{};  // from parse_listen_host(); may be empty
  /// A wrong address of the only keeper can be corrected only while that keeper runs. So it listens here if
  /// it cannot use its registered addresses. May be empty.
  std::string fallback_host{};
  std::function<void(const std::string&)> warn{};
  /// Waits a day for the host name instead of 30 s.
  bool is_patient = false;
  /// Refuses every address beyond loopback: see exposure.hpp.
  bool is_confined = false;
};

/// The numeric address for `self`, which need not be in `topology` yet. Waits up to 30 s for a host name to
/// lead to this machine, unless the machine lets it listen on any address. Errors: bad_request.
Result<std::string> listen_address(const Topology& topology, const NodeInfo& self,
                                   const ListenOptions& options);

/// The host that listen_address() starts from. `listen` is ListenOptions::host. 0.0.0.0 becomes :: if the
/// node's host has only IPv6 addresses. Waits 50 ms at most.
std::string listen_host(const NodeInfo& self, const std::string& listen);

/// Whether `host` is, or resolves to, an address of this machine that others may reach. Waits 250 ms at most.
bool leads_here(const std::string& host);

/// Whether `host` is a name that has left `address` for another address of this machine. Waits 50 ms at most.
bool has_name_moved_here(const std::string& host, const std::string& address);

/// Whether `node` can listen on `address` with its ports. That does not make it an address of this machine.
/// Errors: in_use, another process listens there; bad_request, the machine refuses the address.
/// With `names_option`, in_use also names the option that chooses another port.
Result<void> check_addresses(const NodeInfo& node, const std::string& address, bool names_option = false);

}  // namespace dkv
