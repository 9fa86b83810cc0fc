// Tells a frozen process from one that is gone. Neither answers, but the kernel still accepts connections for
// the frozen one. A machine that is suspended or cut off cannot be told from a dead one.
#pragma once

#include <string>

#include "gateway/common/diagnosis/cluster_view.hpp"

namespace dkv {

/// Sets Answer::holds_connections of the nodes that are down. A proxy without a backend closes a connection,
/// so it does not count. Sends nothing, and takes about a second at most for each address of a node.
void probe_silent_nodes(ClusterView& view);

}  // namespace dkv
