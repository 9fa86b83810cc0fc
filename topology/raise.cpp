#include "topology/raise.hpp"

#include <optional>
#include <string>
#include <utility>

#include "topology/plan/plan_step.hpp"

namespace dkv {

Result<Step> next_raise_step(const Topology& topology, std::uint64_t version) {
  if (!is_raised(version) || version > kLastRaisedVersion)
    return refusal("cannot raise the epochs to " + std::to_string(version) +
                   ": it must be a Unix time in microseconds, between 2020 and 2200. Check the clock");
  TopologyChange change;
  change.least_version = version;
  for (const ShardInfo& shard : topology.shards) {
    // A shard that has an epoch but no data counts as lost. Its first epoch will be high enough anyway.
    if (shard.epoch != Epoch{} && shard.epoch.value < version)
      change.shards.push_back({shard.change, shard, true});
  }
  if (!change.shards.empty()) return checked(topology, std::move(change));
  if (topology.version >= version) return Step{};
  return Step{std::nullopt, "the shards are waiting for their first primaries"};
}

}  // namespace dkv
