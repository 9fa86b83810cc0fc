// What `status` says about copies and keepers that share a zone. Does no I/O.
#pragma once

#include <string>
#include <vector>

#include "gateway/diagnosis/cluster_view.hpp"

namespace dkv {

/// One line each, with a command where one helps. Empty for a cluster without zones.
std::vector<std::string> zone_warnings(const ClusterView& view);

}  // namespace dkv
