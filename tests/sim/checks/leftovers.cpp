#include "tests/sim/checks/leftovers.hpp"

#include <algorithm>
#include <string>

#include "actors/log/set_aside_file.hpp"
#include "tests/sim/world/volumes.hpp"

namespace dkv::sim {

void expect_no_leftovers(FailoverCluster& cluster, bool allows_precautions) {
  SimWorld& world = cluster.world();
  for (const NodeInfo& node : world.topology().nodes) {
    for (const ShardInfo& shard : world.topology().shards) {
      const auto report = [&](const std::string& what, bool is_precaution) {
        if (!is_precaution || !allows_precautions)
          return cluster.violated(node.name + " has kept " + what + " of " + shard.name);
        cluster.result().exceptions.insert("files are kept as a precaution, before topology format 9");
      };
      for (const auto& [name, file] : files_set_aside(world, node.id, shard.id).files)
        report(name, name.ends_with(kPrecautionSuffix));
      const OldFolders old = world.old_folders(node.id, shard.id);
      if (old.unproven != 0) report("a removed copy", !old.has_other_history);
      if (old.kept == 0 || old.has_damage) continue;
      const TopologyPtr newest = cluster.newest();
      const ShardInfo* now = newest->find_shard(shard.id);
      // Only a restart can make the copies compare their logs.
      const auto has_restarted = [&](const NodeInfo& one) { return world.has_restarted(one.id); };
      if (now != nullptr && now->cut != Epoch{} &&
          std::ranges::any_of(world.topology().nodes, has_restarted)) {
        cluster.result().exceptions.insert("an outdated copy is kept after its shard compared all logs (D5)");
      } else {
        report("a replaced copy", true);
      }
    }
  }
}

}  // namespace dkv::sim
