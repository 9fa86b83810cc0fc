// What a test may break in a member, to see that it would be noticed. By the names of the safety rules.
#pragma once

#include "actors/safety_rule.hpp"

namespace dkv {

struct MemberRules {
  SafetyRule all_ack{};             // R1: commit counts every counted member
  SafetyRule fence{};               // R4: a heartbeat of a lower epoch is not answered
  SafetyRule fresh_epoch{};         // R6: a start as primary is a new epoch
  SafetyRule lease_all{};           // R7: nothing is acknowledged without a lease from every counted member
  SafetyRule lease_from_sending{};  // R8: a lease counts from when its heartbeat was sent
  SafetyRule silence{};             // R10: a taker answers no heartbeat, and waits out its last answer
  SafetyRule unknown_is_both{};  // R13: who asks for a replica to be dropped counts it until that is chosen
  SafetyRule in_sync_only{};     // R14: only an in-sync member with the registered folder takes over
  SafetyRule count_first{};      // R15: a replica is counted before it is admitted
  SafetyRule stop_first{};       // R16: who hands over has stopped before it asks for that
  SafetyRule quiet{};            // R18: who makes no progress gives no lease, and sends no heartbeat
  SafetyRule let_go_first{};     // R18: a primary that crashes in a loop lets another lead
  SafetyRule new_era{};          // R29: a contest or a forced promotion starts a new era
  SafetyRule skip_versions{};    // N3: the first epoch after a restart skips versions at random
  SafetyRule outbid{};           // N6: a copy whose epoch is above the register's asks for a higher one
  SafetyRule keep_moved{};       // N8: a copy that has other slots than the register says is saved before it leads
  SafetyRule own_move{};         // N8: a primary leads only while its migrations are those of the register
  SafetyRule cut_lost_move{};    // N10: a primary without the last migration begins with a cut
  SafetyRule vouched_first{};    // R22: a restarted member leads only after others have told what they have
  SafetyRule contains_all{};     // R22: a copy that the register does not name has all that the others have
  SafetyRule fetch_tail{};          // R31: a candidate fetches the uncommitted end of a longer log
  SafetyRule only_uncommitted{};    // R31: unless that log shows that the candidate has lost committed events
  SafetyRule expire_answers{};      // R22: a copy that led or was opening, and then fell silent, counts as silent
  SafetyRule two_against_one{};  // G2: a primary whose replicas all fail suspects itself
  SafetyRule blame_slow_disks{};  // G2: unless they report slow disks
  SafetyRule drop_early{};        // G3: a sick replica is dropped before its lease ends
  SafetyRule keep_two{};          // G3: only while two sound copies remain
  SafetyRule probation{};         // G3: it returns after it has kept pace
  SafetyRule excuse_pauses{};     // G3: a pause of the primary does not count against it
  SafetyRule probation_ends{};    // G3: rare hiccups do not keep it out for ever
  SafetyRule admit_with_room{};   // G3: a replica with little free space stays out while two others have more
  SafetyRule leave_sick_disk{};   // G4: a primary with a sick disk gives way
  SafetyRule back_off{};          // G5: a constant fault moves a shard at most twice in ten minutes
  SafetyRule wait_for_slow{};     // G6: a copy that writes need gets as long as its syncs are measured to take
  SafetyRule count_all_waits{};   // G3: a fast sync does not excuse the slow ones around it
  SafetyRule rank_successors{};   // G7: the fittest replica gets the shard
  SafetyRule blame_common_end{};  // G8: a primary with two bad links gives way
  SafetyRule keep_last_replica{};  // G8: it does so instead of dropping its last in-sync replica, despite G5
  SafetyRule suspect_early{};      // G10: a primary that nobody can vouch for gives way to its last replica
  SafetyRule await_last_replica{};  // G10: one that loses large packets waits for that replica to restart
  SafetyRule rest_alone{};          // G10: two nodes do not pass a shard back and forth over one bad link
  SafetyRule test_reads{};        // G9: a disk that answers no read counts as hung
  SafetyRule needs_keepers{};     // C5: an isolated primary starts no handover
  SafetyRule handover_expires{};  // C5: a handover that no keeper was asked to accept expires
  SafetyRule record_cut{};        // C6: the topology records an epoch that may lack acknowledged writes
  SafetyRule live_heir{};        // a stopping primary hands over only to a replica that has answered since
  SafetyRule sound_heir{};       // D1: no handover to a replica that reports damage
  SafetyRule scrub_first{};      // D2: a copy is rebuilt only from a primary that has just passed a scrub
  SafetyRule leave_first{};      // D3: a copy is rebuilt only after it has left the in-sync set
  SafetyRule keep_after_force{};  // D5: damaged files are kept if the shard may have lost writes
  SafetyRule trusted_only{};      // D6: an unreadable copy lets only a trusted one lead
  SafetyRule keep_old{};          // D7: a snapshot does not overwrite a complete copy
  SafetyRule two_checked{};       // D8: without room for both, old files go only if two copies are checked
  SafetyRule in_turn{};           // D8: an outdated copy counts as checked for an older one
  SafetyRule older_first{};       // D8: and not for a newer one
  SafetyRule keep_after_salvage{};  // D9: the other copies keep their files when a salvaged one leads
  SafetyRule retry_reads{};         // D10: a read error is damage only if it lasts
  SafetyRule readable_end{};        // D11: an unreadable sector is not the end of a log
  SafetyRule sound_confirms{};    // C1: a damaged copy does not confirm the removal of another
};

}  // namespace dkv
