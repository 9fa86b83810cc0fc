// Whether a cluster waits because most of its keepers have lost their data folders (R28).
#pragma once

#include <optional>

#include "gateway/common/diagnosis/cluster_view.hpp"

namespace dkv {

struct LostKeepers {
  const NodeInfo* reporter;  // points into the view
  NodeCondition problem;     // names the keepers, and says what to do
};

/// The report of the first node that waits. Nothing if none does.
std::optional<LostKeepers> find_lost_keepers(const ClusterView& view);

}  // namespace dkv
