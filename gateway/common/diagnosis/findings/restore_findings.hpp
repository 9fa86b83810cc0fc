// Finds a restore that has not finished, for `distrikv status` and the dashboard.
#pragma once

#include "gateway/common/diagnosis/diagnosis.hpp"
#include "messages/admin/restore_marker_key.hpp"

namespace dkv {

/// Finds nothing unless `client` may read kRestoreMarkerKey. Nodes do not audit a monitor's attempt.
void add_unfinished_restore(Client& client, const ClusterView& view, Diagnosis& diagnosis);

}  // namespace dkv
