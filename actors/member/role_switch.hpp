// Creates and destroys a member's ReplicaActor and PrimaryActor.
#pragma once

#include <cstdint>
#include <string>

#include "actors/member/member_core.hpp"

namespace dkv {

class RoleSwitch {
 public:
  explicit RoleSwitch(MemberCore& core) : core_(core) {}

  /// Every member starts as a replica. Requires a store, and no role. The replica then needs a topology.
  void open_replica();
  /// Requires a replica that can lead.
  void become_primary(const Election::Mandate& mandate, TimePoint now, Effects& out);
  /// Ends the term of a deposed primary. It stays until become_replica().
  void step_down(TimePoint now, Effects& out);
  /// Requires a primary that has stepped down, and writes no checkpoint.
  void become_replica(TimePoint now, Effects& out);
  /// Gives up the role and the store for good. A primary fails its pending requests with `reason`.
  void close(const std::string& reason, TimePoint now, Effects& out);

  /// How often the member has gone from primary to replica.
  std::uint64_t demotions() const { return demotions_; }

 private:
  MemberCore& core_;
  std::uint64_t demotions_ = 0;
};

}  // namespace dkv
