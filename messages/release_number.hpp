// Release numbers. This is the only place that decides which release a node runs.
#pragma once

#include <array>
#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "messages/result.hpp"
#include "messages/status.hpp"

namespace dkv {

struct ReleaseNumber {
  std::array<std::uint32_t, 3> numbers{};  ///< major, minor, patch

  friend auto operator<=>(const ReleaseNumber&, const ReleaseNumber&) = default;
};

/// Older programs may not run beside this one. Their stored data still opens.
inline constexpr ReleaseNumber kOldestSupportedRelease{{0, 9, 0}};

/// Reads "MAJOR.MINOR.PATCH", and ignores a suffix such as "-rc1".
std::optional<ReleaseNumber> parse_release(std::string_view text);
std::string to_string(const ReleaseNumber& release);

/// Whether this answer to a status request shows a release before kOldestSupportedRelease. Some of those
/// refuse the request, which a later one never does.
bool is_unsupported_release(const Result<NodeStatus>& status);

}  // namespace dkv
