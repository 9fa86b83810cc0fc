// G6: timeouts follow the measured delay, so that a slow disk or link does not become an outage.
#pragma once

#include <algorithm>

#include "actors/runtime/time.hpp"

namespace dkv {

/// How long to wait for something that took `delay` the last time. 0 if the fixed timeouts cover that delay.
constexpr Duration patience_for(Duration delay) {
  constexpr Duration kOrdinary = 200ms;
  constexpr Duration kLongest = 20s;  // a longer delay was a pause or an outage
  constexpr int kMargin = 4;          // a request may queue behind others
  return delay <= kOrdinary ? Duration{} : kMargin * std::min(delay, kLongest);
}

}  // namespace dkv
