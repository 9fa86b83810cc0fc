// How a replica describes itself to the operator.
#pragma once

#include "actors/replica/aligner.hpp"
#include "actors/replica/log_follower.hpp"
#include "actors/replica/recovery_progress.hpp"
#include "actors/replica/replica_core.hpp"

namespace dkv {

MemberStatus replica_status(const ReplicaCore& core, const LogFollower& follower, const Aligner& aligner,
                            const RecoveryProgress& recovery, TimePoint now);

}  // namespace dkv
