// The safety rules that the backup and restore commands apply. See gateway/recovery/backup/README.md.
#pragma once

#include "actors/safety_rule.hpp"

namespace dkv::backup {

struct Rules {
  SafetyRule marks_first{};       // B2: no check is sent before all marks have arrived
  SafetyRule from_first_chunk{};  // B4: the log is replayed from the base's first chunk
  SafetyRule to_last_chunk{};     // B4: a mark is not below the base's last chunk
  SafetyRule log_has_mark{};      // B5: the stored log contains the mark
  SafetyRule log_has_chunks{};    // B5: and the position of each chunk
  SafetyRule stub_version{};      // B6: a stub must match a stored record's key and version
  SafetyRule owner_of_cut{};      // B7: the cut's topology picks each slot's chain
  SafetyRule same_history{};      // B8: a chain continues only at a primary that has seen its last state
  SafetyRule decided_intents{};   // B10: an intent whose decision is in the cut is applied
  SafetyRule only_decided{};      // B10: and no other
};

}  // namespace dkv::backup
