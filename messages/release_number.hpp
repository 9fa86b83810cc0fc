// Release numbers. This is the only place that decides which release a node runs.
#pragma once

#include <array>
#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "messages/status.hpp"

namespace dkv {

struct ReleaseNumber {
  std::array<std::uint32_t, 3> numbers{};  ///< major, minor, patch

  friend auto operator<=>(const ReleaseNumber&, const ReleaseNumber&) = default;
};

/// Topology format 6. It also checks the source of a repair.
inline constexpr ReleaseNumber kReleaseWithTransactions{{0, 2, 0}};
/// Topology format 7.
inline constexpr ReleaseNumber kReleaseWithResilience{{0, 3, 0}};
/// Topology format 8.
inline constexpr ReleaseNumber kReleaseWithHealing{{0, 4, 0}};
/// Topology format 9.
inline constexpr ReleaseNumber kReleaseWithHistories{{0, 5, 0}};

/// Reads "MAJOR.MINOR.PATCH", and ignores a suffix such as "-rc1".
std::optional<ReleaseNumber> parse_release(std::string_view text);
std::string to_string(const ReleaseNumber& release);

/// False if the node's version cannot be read.
bool runs_at_least(const NodeStatus& node, const ReleaseNumber& release);

}  // namespace dkv
