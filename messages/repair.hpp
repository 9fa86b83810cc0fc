// What `distrikv verify --repair` reads from a replica's status.
#pragma once

#include <string_view>

namespace dkv {

/// As MemberStatus::state: the replica will be rebuilt once its primary has passed a scrub.
inline constexpr std::string_view kAwaitingRepair = "awaiting_repair";

}  // namespace dkv
