// The safety rules that the nodes apply to a backup's cut. See actors/backup/README.md.
#pragma once

#include "actors/safety_rule.hpp"

namespace dkv {

struct CutRules {
  SafetyRule nothing_committed{};  // B1: the check fails if an event above the mark was committed
  SafetyRule nothing_answered{};   // B1: or answered with ack=local
  SafetyRule marks_first{};        // B2: the cutter sends no check before all marks have arrived
  SafetyRule silence_fails{};      // B1: the cutter reports a check without an answer as failed
  SafetyRule leased{};             // B3: the check needs the primary's lease
  SafetyRule same_topology{};      // B3: and the cut's topology version
};

}  // namespace dkv
