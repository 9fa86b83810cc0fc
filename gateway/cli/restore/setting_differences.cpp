#include "gateway/cli/restore/setting_differences.hpp"

#include <algorithm>
#include <array>
#include <cstdint>
#include <utility>

#include "gateway/cli/data/printable.hpp"
#include "gateway/cli/shell_command.hpp"
#include "topology/min_in_sync.hpp"

namespace dkv::cli {

namespace {

/// One cluster's value of a setting, and the words of the command that chooses it.
struct SettingValue {
  std::string text;
  std::string command;
};

/// In the largest unit that keeps it exact, such as "90s".
std::string duration_argument(std::uint64_t ms) {
  constexpr std::array<std::pair<const char*, std::uint64_t>, 4> kUnits{
      {{"d", 86'400'000}, {"h", 3'600'000}, {"m", 60'000}, {"s", 1000}}};
  for (const auto& [unit, unit_ms] : kUnits) {
    if (ms % unit_ms == 0) return std::to_string(ms / unit_ms) + unit;
  }
  return std::to_string(ms) + "ms";
}

SettingValue min_in_sync_setting(const Topology& topology) {
  if (has_default_min_in_sync(topology)) return {"the default", "min-in-sync default"};
  const std::string copies = std::to_string(topology.min_in_sync);
  return {copies, "min-in-sync " + copies};
}

SettingValue healing_setting(const Topology& topology) {
  const std::uint64_t ms = topology.healing.after_ms;
  const std::string text = ms == 0 ? "off" : "after " + duration_argument(ms);
  return {text, "heal " + text};
}

SettingValue move_rate_setting(const Topology& topology) {
  if (topology.move_rate == 0) return {"paused", "rebalance --pause"};
  if (topology.move_rate == kAnyMoveRate) return {"unlimited", "rebalance --resume"};
  const std::string mib = std::to_string(std::max<std::uint64_t>(topology.move_rate >> 10, 1));
  return {"limited to " + mib + " MiB/s", "rebalance --limit " + mib};
}

SettingValue quota_setting(const Quota& quota) {
  const std::string bytes = std::to_string(quota.max_bytes);
  std::string words = "quota set " + quoted_for_shell(quota.prefix) + ' ' + bytes;
  if (quota.prefix.empty()) words += " --everything";
  if (quota.evicts) words += " --evict";
  return {bytes + (quota.evicts ? " bytes with eviction" : " bytes"), words};
}

}  // namespace

std::vector<SettingDifference> find_setting_differences(const Topology& saved, const Topology& target,
                                                        const GlobalOptions& options) {
  std::vector<SettingDifference> differences;
  const auto compare = [&](const char* code, const std::string& name, const SettingValue& then,
                           const SettingValue& now) {
    if (then.text == now.text) return;
    differences.push_back({code, name + " was " + then.text + " in the backup's cluster, and is " + now.text +
                                     " in this one. Run: " + cluster_command(then.command, options)});
  };
  compare("min_in_sync_differs", "min-in-sync", min_in_sync_setting(saved), min_in_sync_setting(target));
  compare("healing_differs", "healing", healing_setting(saved), healing_setting(target));
  compare("move_rate_differs", "migration", move_rate_setting(saved), move_rate_setting(target));
  if (target.compression && !saved.compression)
    compare("compression_on", "compression", {"off", "compression off"}, {"on", {}});
  for (const Quota& quota : saved.quotas) {
    const auto present = std::ranges::find(target.quotas, quota.prefix, &Quota::prefix);
    if (present == target.quotas.end()) continue;
    compare("quota_differs", "the quota of " + (quota.prefix.empty() ? "all keys" : printable(quota.prefix)),
            quota_setting(quota), quota_setting(*present));
  }
  if (saved.failover != target.failover) {
    const std::string name = name_of(saved.failover);
    differences.push_back({"failover_differs",
                           "failover was " + name + " in the backup's cluster, and is " +
                               name_of(target.failover) +
                               " in this one. It cannot be changed later. To keep it, restore into a cluster "
                               "whose topology file comes from: distrikv topology new --failover " +
                               name});
  }
  return differences;
}

}  // namespace dkv::cli
