// The key by which a restore shows that it is unfinished.
#pragma once

#include <string_view>

namespace dkv {

/// Its value is JSON: see gateway/recovery/restore/restore_marker.hpp.
inline constexpr std::string_view kRestoreMarkerKey = ".distrikv-restore";

}  // namespace dkv
