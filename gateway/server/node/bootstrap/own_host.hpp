// How an empty node with --initial-hosts finds out which host it is, so that it needs no option of its own.
#pragma once

#include <functional>
#include <string>

#include "gateway/server/node/options.hpp"
#include "messages/result.hpp"

namespace dkv {

/// As gethostname() gives it.
std::string machine_name();

/// Sets `options.host` and `options.node`. Without --host, the host is the first of these:
///
/// 1. The listed host that has the name of --node, or else of the machine.
/// 2. The listed host that leads to this machine.
/// 3. That name in the listed hosts' domain, once it leads here. Or, if addresses are listed, this machine's
///    address on the route to them.
///
/// Waits until one applies. Requires `options.initial`. Errors: bad_request.
Result<void> choose_own_host(DaemonOptions& options, const std::function<void(const std::string&)>& warn);

}  // namespace dkv
