// How much more data a node can store.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>

#include "actors/store/disk_level.hpp"
#include "gateway/common/diagnosis/cluster_view.hpp"
#include "messages/text/size_text.hpp"

namespace dkv::cli {

/// A check of the space only warns, so a dead node must not delay it for long.
inline constexpr std::chrono::milliseconds kSpaceCheckTime{2000};

/// The free space above the reserve, the stores' unused pages, and the logs, which a filling disk trims.
/// `node` is from a view with StatusDetail::usage. Nothing if it does not report its disk's size.
inline std::optional<std::uint64_t> usable_space_of(const Answer& node) {
  if (!node.status || !node.status->health || node.status->health->disk_bytes == 0) return std::nullopt;
  std::uint64_t bytes = node.status->health->free_bytes;
  for (const MemberStatus& copy : node.status->members) {
    if (copy.is_volatile) continue;
    const ShardUsage& usage = copy.usage;
    bytes += usage.log_bytes + usage.allocated_bytes - std::min(usage.live_bytes, usage.allocated_bytes);
  }
  return DiskLevel::of(bytes, node.status->health->disk_bytes).room;
}

/// A phrase for a warning, if the node is known to lack the space for `more_bytes`.
inline std::optional<std::string> describe_shortage(const Answer& node, std::uint64_t more_bytes) {
  const auto usable = usable_space_of(node);
  if (!usable || more_bytes <= *usable) return std::nullopt;
  return "node " + node.node->name + " needs about " + format_size(more_bytes) + " more but has " +
         format_size(*usable);
}

}  // namespace dkv::cli
