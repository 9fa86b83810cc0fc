// The rule for replacing a copy: no automatic step destroys records that may have been acknowledged until a
// checked replacement is complete. actors/last-copy.md lists every place that deletes data.
#pragma once

#include <cstdint>

#include "actors/member/rules.hpp"

namespace dkv {

/// What a member knows about files that it wants to replace with the primary's data. A copy is "checked" if
/// it is in sync, and has passed a scrub that began after the member asked.
struct Replacement {
  bool is_primary_checked = false;
  bool is_check_overdue = false;    // the primary is alive, but may be unable to scrub
  bool is_replica_checked = false;  // another one. It may be out of sync, if it has a longer log
  bool has_room_for_both = false;
  bool may_be_unique = false;  // the files may hold records that even sound copies lack
  bool is_ordered = false;     // an operator allows their destruction
};

enum class Disposal : std::uint8_t {
  wait,
  keep_until_replaced,  ///< set them aside, and delete them when the new copy is in sync
  keep,                 ///< set them aside for an operator
  destroy,              ///< overwrite or delete them now
};

inline Disposal disposal_of(const Replacement& old, const MemberRules& rules) {
  if (old.has_room_for_both) {  // D2, D5, D7
    if (!old.is_primary_checked && !old.is_check_overdue) return Disposal::wait;
    return old.may_be_unique ? Disposal::keep : Disposal::keep_until_replaced;
  }
  const bool is_redundant = (old.is_replica_checked || !rules.two_checked) && !old.may_be_unique;  // D8
  return old.is_primary_checked && (is_redundant || old.is_ordered) ? Disposal::destroy : Disposal::wait;
}

}  // namespace dkv
