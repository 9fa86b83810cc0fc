// The safety rules of a node's watcher (actors/safety-rules.md), which mutation tests can disable.
#pragma once

#include "actors/safety_rule.hpp"

namespace dkv {

struct WatchRules {
  SafetyRule whole_groups{};  // a watch's events end where an answer of the primary ends
  SafetyRule
      connected_wait{};       // R32: the wait for an unknown position does not run while the node is isolated
  SafetyRule skip_reopens{};  // M17: a watch that skips a migration restarts in all shards
  SafetyRule ahead_reopens{};  // M18: so does one whose token has skipped a migration
};

}  // namespace dkv
