// What a member does for its PrimaryActor: it keeps the lease and the in-sync set, tells the primary what it
// may do, and takes the steps of a migration to the register. Both functions require that the member leads.
#pragma once

#include "actors/member/member_core.hpp"
#include "actors/member/request_gate.hpp"

namespace dkv {

class LeaderDuties {
 public:
  LeaderDuties(MemberCore& core, const RequestGate& gate) : core_(core), gate_(gate) {}

  /// Call before the primary's turn ends.
  void tick(TimePoint now, Effects& out);
  /// Call after the primary's turn has ended.
  void propose_migration_step(TimePoint now, Effects& out);

 private:
  MemberCore& core_;
  const RequestGate& gate_;
};

}  // namespace dkv
