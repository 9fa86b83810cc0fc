// A member's reaction to damage and I/O errors. Damage starts a Repair. After an I/O error the copy is closed
// and reopened, as actors/runtime/disk_faults.hpp describes.
#pragma once

#include "actors/member/member_core.hpp"
#include "actors/member/role_switch.hpp"

namespace dkv {

class DamageMonitor {
 public:
  DamageMonitor(MemberCore& core, RoleSwitch& roles) : core_(core), roles_(roles) {}

  void on_failure(const LogFailed& message);
  void on_failure(const CheckpointFailed& message);
  void on_failure(const ImportFailed& message);
  void on_report(const peer::DamageReport& message, const Address& from, TimePoint now);

  /// Returns whether the copy is closed, and waits for its node to reopen it.
  bool tick_disk_faults(TimePoint now, Effects& out);
  /// Advances this copy's repair, and the scrubs that other copies wait for. Requires a topology. It may
  /// remove the role.
  void tick_repair(TimePoint now, Effects& out);

 private:
  MemberCore& core_;
  RoleSwitch& roles_;
  bool has_io_error_ = false;  // of the log or a checkpoint
};

}  // namespace dkv
