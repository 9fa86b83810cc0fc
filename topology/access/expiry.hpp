// When a node's log and `distrikv status` start to warn about a certificate.
#pragma once

#include <cstdint>

namespace dkv {

inline constexpr std::int64_t kSecondsPerDay = 86'400;
inline constexpr std::int64_t kExpiryWarningSeconds = 30 * kSecondsPerDay;

}  // namespace dkv
