// Finds a restore that has not finished, for `distrikv status` and the dashboard.
#pragma once

#include <string_view>

#include "gateway/diagnosis/diagnosis.hpp"

namespace dkv {

/// Exists while a restore is unfinished. Its value is JSON: see restore/restore_marker.hpp.
inline constexpr std::string_view kRestoreMarkerKey = ".distrikv-restore";

/// Finds nothing unless `client` may read that key.
void add_unfinished_restore(Client& client, const ClusterView& view, Diagnosis& diagnosis);

}  // namespace dkv
