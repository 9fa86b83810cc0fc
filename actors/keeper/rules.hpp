// What a test may break in the register, to see that it would be noticed.
#pragma once

#include "actors/safety_rule.hpp"

namespace dkv {

struct RegisterRules {
  SafetyRule persist_promises{};    // what is promised or accepted is on disk before it is answered
  SafetyRule tell_folders_apart{};  // a keeper counts only with the folder that the topology names
  SafetyRule reserve_space{};       // F6: a keeper reserves disk space for its state to grow
  SafetyRule need_majority{};       // of the keepers, in each phase
  SafetyRule fresh_ballots{};       // a ballot is used once, over restarts too
  SafetyRule read_at_start{};       // R11: nobody is told anything before this process's own full round
  SafetyRule exact_change{};    // R12: a change is made from the state that it was made for, or not at all
  SafetyRule ask_all_nodes{};   // R21: a register that was lost begins from what all nodes remember
  SafetyRule never_older{};     // R21: what a node remembers counts, though the keepers have something older
  SafetyRule await_folders{};   // R28: only an operator replaces the folders of most keepers
  SafetyRule no_bootstrap{};    // R28: a node that expects an existing cluster forms none
  SafetyRule yield_to_later{};  // N4: a history that an operator has replaced stops, and yields to its successor
  SafetyRule spread_newest{};   // N5: of two topologies that were both chosen, all nodes adopt the newer
  SafetyRule pass_outsiders{};  // N11: the version rises above that of a node which the register lacks
  SafetyRule ignore_removed{};  // N11: a removed node cannot bring its topology back
  SafetyRule raise_format{};    // U1: actors get no topology until it has the newest format
  SafetyRule await_old_nodes{};  // U2: the format is not raised while a node of an unsupported release runs
  SafetyRule confirm_copies{};  // C1: a copy is removed only after the remaining ones have answered
  SafetyRule keep_quorum{};     // C2: a keeper is replaced only while the others are a live majority
  SafetyRule casting_vote{};    // C3: a keeper that is being replaced votes when only its vote is missing
  SafetyRule scrub_last{};      // C4: a copy is left alone only after it has passed a scrub
  SafetyRule raise_epochs{};    // B9: epochs have risen when the command that raises them is answered
  SafetyRule found_raised{};    // B11: a new cluster begins at the version that stands for the time
  SafetyRule wait_for_slow{};   // G6: rounds and commands wait for as long as answers are measured to take
  SafetyRule heal_waits{};      // H1: nothing is replaced before it has been missing for the set time
  SafetyRule heal_adds_up{};    // H2: a brief return does not restart that time
  SafetyRule heal_stays{};      // H3: a stand-in stays until the original has been well for that time
  SafetyRule heal_fits{};       // H4: a stand-in goes to a healthy node with free space
  SafetyRule heal_retries{};    // H5: a stand-in that fails is replaced
  SafetyRule heal_holds{};      // H6: healing waits while many nodes are silent
  SafetyRule heal_obeys{};      // H7: healing keeps to an operator's pause, drain and choice of primary
  SafetyRule heal_yields{};     // H8: a stand-in moves or goes before its disk fills
  SafetyRule heal_rejudges{};   // H9: a stand-in becomes permanent only if there is no better place
  SafetyRule heal_keeps{};      // H10: healing deletes no current copy that its shard needs
};

}  // namespace dkv
