#include "tests/sim/checks/eviction_model.hpp"

#include <algorithm>
#include <cstdint>
#include <map>

namespace dkv::sim {

namespace {
using KeySizes = std::map<std::string, std::uint64_t>;

std::uint64_t bytes_under(const KeySizes& sizes, const std::string& prefix) {
  std::uint64_t sum = 0;
  for (const auto& [key, bytes] : sizes) sum += key.starts_with(prefix) ? bytes : 0;
  return sum;
}

/// An inner quota that evicts may end less than one key below its limit, and still counts as full.
KeySizes model_survivors(const std::vector<Quota>& quotas, const QuotaUsers::Truth& before) {
  std::map<std::uint64_t, std::string> by_expiry;
  for (const auto& [key, expiry] : before.expiries) {
    if (expiry != 0) by_expiry[expiry] = key;
  }
  KeySizes left = before.sizes;
  KeySizes unused;  // by the quota's prefix
  for (auto quota = quotas.rbegin(); quota != quotas.rend(); ++quota) {
    std::uint64_t bytes = bytes_under(left, quota->prefix) + bytes_under(unused, quota->prefix);
    if (!quota->evicts || bytes <= quota->max_bytes) continue;
    for (const auto& [expiry, key] : by_expiry) {
      if (bytes > quota->max_bytes && key.starts_with(quota->prefix) && left.erase(key) != 0)
        bytes -= before.sizes.at(key);
    }
    unused[quota->prefix] = quota->max_bytes - std::min(bytes, quota->max_bytes);
  }
  return left;
}
}  // namespace

std::string eviction_mistake(const std::vector<Quota>& quotas, const QuotaUsers::Truth& before,
                             const QuotaUsers::Truth& after) {
  const KeySizes survivors = model_survivors(quotas, before);
  const auto lost =
      std::ranges::count_if(survivors, [&](const auto& one) { return !after.sizes.contains(one.first); });
  if (lost != 0) return std::to_string(lost) + " keys were evicted that are not in the excess";
  for (const Quota& quota : quotas) {
    const std::uint64_t bytes = bytes_under(after.sizes, quota.prefix);
    if (quota.evicts && bytes > std::max(quota.max_bytes, bytes_under(survivors, quota.prefix)))
      return quota.prefix + " still holds " + std::to_string(bytes) + " of " +
             std::to_string(quota.max_bytes) + " bytes";
  }
  return {};
}

}  // namespace dkv::sim
