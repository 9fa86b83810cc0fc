// The durations of healing's settings, as the command line and the HTTP API accept them.
#pragma once

#include "gateway/text/duration_text.hpp"
#include "topology/topology.hpp"

namespace dkv {

/// Refuses 0, which could mean "at once" as well as "never". A number needs a unit, or 10 would be seconds.
inline constexpr DurationRange kHealDelayRange{std::chrono::milliseconds(kMinHealMs),
                                               std::chrono::milliseconds(kMaxHealMs), "from 1s to 30d", false,
                                               std::chrono::milliseconds(0)};
inline constexpr DurationRange kHealPauseRange{kHealDelayRange.min, kHealDelayRange.max,
                                               "from 1s to 30d, or 0", true};

}  // namespace dkv
