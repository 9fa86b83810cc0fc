// Checks and starts what an operator asks of a member: a handover, a forced promotion or a planned stop.
#pragma once

#include "actors/member/member_core.hpp"

namespace dkv {

class OperatorCommands {
 public:
  explicit OperatorCommands(MemberCore& core) : core_(core) {}

  /// These two reply once to `from`, now or when the change has settled.
  void hand_over(const HandOver& message, const Address& from, TimePoint now, Effects& out);
  void promote(const ForcePromotion& message, const Address& from, TimePoint now, Effects& out);

  /// May be repeated.
  void stop(TimePoint now, Effects& out);
  /// After stop(): nothing is left to hand over or to wait for.
  bool has_stopped(TimePoint now) const;

 private:
  MemberCore& core_;
};

}  // namespace dkv
