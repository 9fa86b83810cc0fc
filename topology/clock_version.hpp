// The topology version that stands for a time. A cluster is founded at it, and its epochs are raised to it
// (raise.hpp).
#pragma once

#include <chrono>
#include <cstdint>

#include "topology/raise.hpp"

namespace dkv {

/// The Unix time in microseconds, rounded up by at most about a second. It never falls as the time rises.
///
/// Clients take two clusters for one that has rebuilt its keepers, if their versions differ by nearly a whole
/// number of millions below 100 (lineage.cpp). So the versions lie in narrow bands, which are never that far
/// apart. Within a band they rise by about 4,000 a second, which is faster than a cluster counts.
constexpr std::uint64_t clock_version(std::chrono::microseconds unix_time) {
  constexpr std::uint64_t kBandStep = 1'009'900;
  constexpr std::uint64_t kMicrosecondsPerVersion = 256;
  const auto time = static_cast<std::uint64_t>(unix_time.count());
  return (time / kBandStep + 1) * kBandStep + time % kBandStep / kMicrosecondsPerVersion;
}

/// The first version of a new cluster. A clock that is plainly wrong gives the lowest raised one, which
/// leaves room for later raises.
constexpr std::uint64_t founding_version(std::chrono::microseconds unix_time) {
  const std::uint64_t version = clock_version(unix_time);
  return is_raised(version) && version <= kLastRaisedVersion ? version : kFirstRaisedVersion;
}

}  // namespace dkv
