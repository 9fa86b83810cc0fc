// A value for each slot, in little memory. A plain array of 16,384 does not stay in the processor's cache
// beside the records, and each operation would wait for it. Shards own ranges of slots, so a block of slots
// mostly has the values of the block before it, and shares them.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <vector>

#include "topology/topology.hpp"

namespace dkv {

template <class Value>
class SlotTable {
 public:
  /// Each slot gets `value_of(the shard that owns it)`.
  template <class ValueOf>
  void fill(const Topology& topology, const ValueOf& value_of) {
    values_.clear();
    for (std::size_t block = 0; block < starts_.size(); ++block) {
      const ShardId* const owners = &topology.slots[block * kBlockSlots];
      if (block == 0 || !std::equal(owners - kBlockSlots, owners, owners)) {
        for (std::size_t i = 0; i < kBlockSlots; ++i) values_.push_back(value_of(owners[i]));
      }
      starts_[block] = static_cast<std::uint16_t>(values_.size() - kBlockSlots);
    }
  }

  /// Only after fill().
  const Value& operator[](SlotId slot) const {
    return values_[starts_[slot.value / kBlockSlots] + slot.value % kBlockSlots];
  }

 private:
  static constexpr std::size_t kBlockSlots = 64;

  std::array<std::uint16_t, kSlotCount / kBlockSlots> starts_{};  // of each block, in values_
  std::vector<Value> values_;
};

}  // namespace dkv
