// Tells a frozen process from one that is gone. Neither answers, but the kernel still accepts connections for
// the frozen one. A machine that is suspended or cut off cannot be told from a dead one.
#pragma once

#include <string>

namespace dkv::cli {

/// Whether "host:port" accepts a connection and keeps it open. A proxy without a backend closes it. Sends
/// nothing, and takes about a second at most for each address.
bool holds_connections(const std::string& endpoint);

}  // namespace dkv::cli
