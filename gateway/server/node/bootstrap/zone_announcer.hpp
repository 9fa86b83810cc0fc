// Registers the zone that --zone names. That is a layout command, which needs the keepers, and the first time
// every node. So it is repeated in the background while the node serves.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "actors/runtime/actor.hpp"
#include "gateway/server/node/node.hpp"
#include "gateway/server/node/periodic_thread.hpp"
#include "topology/topology.hpp"

namespace dkv {

/// Starts no thread if `zone` is empty or is already the node's. Joining the thread takes up to 2 s.
PeriodicThread announce_zone(Node& node, const NodeInfo& self, const std::string& zone,
                             std::function<void(LogLevel, std::string_view)> log);

}  // namespace dkv
