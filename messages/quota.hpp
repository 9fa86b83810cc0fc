// A limit on the data under a key prefix. Quotas are part of the topology, so every node has them on disk.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

namespace dkv {

/// Every topology change carries all quotas, and every node counts the bytes under each.
inline constexpr std::size_t kMaxQuotas = 256;
/// JSON parsers read numbers up to this one exactly.
inline constexpr std::uint64_t kMaxQuotaBytes = (std::uint64_t{1} << 53) - 1;

/// Quotas may nest. A write must fit into all that cover its key.
struct Quota {
  std::string prefix;           // empty: all keys
  std::uint64_t max_bytes = 0;  // of keys and values, counted once across the cluster; at least 1
  bool evicts = false;          // keys that have a TTL are deleted to make room
  bool operator==(const Quota&) const = default;
};

}  // namespace dkv
