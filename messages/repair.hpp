// What nodes and the CLI both say about the repair of a copy.
#pragma once

#include <string>
#include <string_view>

namespace dkv {

/// As MemberStatus::state: the replica will be rebuilt once its primary has passed a scrub.
inline constexpr std::string_view kAwaitingRepair = "awaiting_repair";

/// In MemberStatus::problem, before what prevents the repair.
inline constexpr const char* kNotRebuilt = "It is not rebuilt: ";

/// The command that saves a shard whose copies are all damaged.
inline std::string salvage_advice(const std::string& shard, bool has_replicas) {
  return "distrikv salvage DATA_DIR --shard " + shard + (has_replicas ? " --force" : "");
}

}  // namespace dkv
