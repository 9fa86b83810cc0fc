#include "tests/sim/checks/write_copies.hpp"

#include <string>

namespace dkv::sim {

void expect_writes_on(FailoverCluster& cluster, std::size_t copies) {
  cluster.world().on_acknowledged([&cluster, copies](const std::string& key, Position version) {
    const TopologyPtr topology = cluster.newest();
    const ShardInfo& shard = *topology->find_shard(topology->owner_of(key));
    // A version from before a migration may be a position in another shard's log.
    if (shard.store == StoreKind::memory || version.epoch < shard.gained) return;
    const std::size_t disks = cluster.kept().count_holders(shard.id, version);
    if (disks >= copies) return;
    cluster.violated("the write of " + key + " at " + to_string(version) + " was acknowledged with " +
                     std::to_string(disks) + " of " + std::to_string(copies) + " disks");
  });
}

}  // namespace dkv::sim
