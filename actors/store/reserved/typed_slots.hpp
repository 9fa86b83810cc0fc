// The slots in which a ShardCopy may hold content types. Keys of the other slots need no lookup of theirs.
// The set only grows.
#pragma once

#include <bitset>
#include <cstdint>
#include <string_view>

#include "actors/store/store.hpp"
#include "topology/topology.hpp"

namespace dkv {

class TypedSlots {
 public:
  /// Adds the slots of the store's content types. It adds all slots if the store cannot be scanned, or has
  /// types in many. It may read thousands of pages.
  void load(Store& store);
  void add(std::uint16_t slot) {
    is_empty_ = false;
    slots_[slot % kSlotCount] = true;
  }

  bool empty() const { return is_empty_; }
  /// False only if this user key has no content type.
  bool covers(std::string_view key) const { return !is_empty_ && slots_[slot_of(key).value]; }

 private:
  bool is_empty_ = true;
  std::bitset<kSlotCount> slots_;
};

}  // namespace dkv
