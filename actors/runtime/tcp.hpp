// Sockets of TCP that never wait.
#pragma once

#include <string>
#include <string_view>

#include "actors/runtime/descriptor.hpp"
#include "topology/endpoint.hpp"

namespace dkv {

/// One that listens. `what` names it in the error. SO_REUSEADDR lets a restart bind while old connections
/// linger; without SO_REUSEPORT a second process cannot. Errors: in_use, bad_request for an address that is
/// not this machine's, io_error for what the system lacks.
Result<Descriptor> listen_on(const Endpoint& endpoint, std::string_view what);
/// Why not, by what errno says.
Error cannot_listen(const std::string& endpoint, std::string_view what, int code);

}  // namespace dkv
