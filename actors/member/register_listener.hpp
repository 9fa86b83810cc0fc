// Applies what the registrar reports to a member: new topologies, the outcomes of its proposals, and whether
// the keepers can be reached.
#pragma once

#include "actors/member/member_core.hpp"
#include "actors/member/role_switch.hpp"

namespace dkv {

class RegisterListener {
 public:
  RegisterListener(MemberCore& core, RoleSwitch& roles) : core_(core), roles_(roles) {}

  /// Ignores a topology that is older than the view's. The first one gives the member its role.
  void learn(const TopologyPtr& newer, TimePoint now, Effects& out);
  void on_settled(const ChangeSettled& message, TimePoint now, Effects& out);
  void on_reach(const RegisterReach& message, TimePoint now);

 private:
  MemberCore& core_;
  RoleSwitch& roles_;
  bool is_member_ = false;  // by the last topology, even if that lacks the shard
};

}  // namespace dkv
