// When a node's log and `distrikv status` start to warn about a certificate.
#pragma once

#include <algorithm>
#include <cstdint>

namespace dkv {

inline constexpr std::int64_t kSecondsPerDay = 86'400;
inline constexpr std::int64_t kExpiryWarningSeconds = 30 * kSecondsPerDay;

/// In Unix time.
struct Validity {
  std::int64_t begins = 0;
  std::int64_t expires = 0;
  std::int64_t renewal_due = 0;
  bool operator==(const Validity&) const = default;
};

/// The last quarter of the lifetime, and at most 30 days: automatic renewal usually begins in the last third.
constexpr std::int64_t renewal_due_of(std::int64_t begins, std::int64_t expires) {
  return expires - std::min(kExpiryWarningSeconds, (expires - begins) / 4);
}

}  // namespace dkv
