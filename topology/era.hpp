// An era is a range of epochs. A change that may abandon acknowledged writes starts its epoch in a new era: a
// rebuilt register, a contest or a forced promotion. So a replica can rule those out from two epochs alone,
// however long it was down (R29). Ordinary changes reach a new era too, but seldom. Before 0.3.0, only a
// rebuilt register started one.
#pragma once

#include <cstdint>

#include "messages/ids.hpp"

namespace dkv {

inline constexpr std::uint64_t kEpochsPerEra = 500;

inline bool is_same_era(Epoch one, Epoch other) {
  return one.value / kEpochsPerEra == other.value / kEpochsPerEra;
}

/// The first epoch of the following era.
inline Epoch next_era(Epoch epoch) { return Epoch{(epoch.value / kEpochsPerEra + 1) * kEpochsPerEra}; }

}  // namespace dkv
