// The token of a StatusQuery. Members estimate their usage only on request, because that reads the store.
#pragma once

#include <cstdint>

namespace dkv {

/// Set in a token to ask for MemberStatus::usage. The router's counter never reaches this bit.
inline constexpr std::uint64_t kStatusTokenWantsUsage = std::uint64_t{1} << 63;

}  // namespace dkv
