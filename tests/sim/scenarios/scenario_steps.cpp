#include "tests/sim/scenarios/scenario_steps.hpp"

#include "topology/members.hpp"

namespace dkv::sim {

bool in_sync(FailoverCluster& cluster, NodeId node) {
  return contains(cluster.newest_of(kShard).in_sync, node);
}

void settle(FailoverCluster& cluster) {
  cluster.world().start_all();
  const std::size_t replicas = cluster.world().topology().shards[0].replicas.size();
  cluster.run_until("all members are in sync", 20s, [&] {
    return cluster.leader(kShard) == kA && cluster.newest_of(kShard).in_sync.size() == replicas;
  });
  cluster.put(kA, "key-0", "first");
  cluster.run_for(300ms);
}

void wait_for_leader(FailoverCluster& cluster, NodeId node, Duration most) {
  cluster.run_until("node " + std::to_string(node.value) + " leads", most,
                    [&] { return cluster.leader(kShard) == node; });
}

void run_command(FailoverCluster& cluster, NodeId node, rpc::Control command, Duration time) {
  cluster.world().tell({node, Role::router, {}}, {node, Role::steward, {}},
                       ChangeLayout{0, std::move(command)});
  cluster.run_for(time);
}

void stop_for_upgrade(FailoverCluster& cluster, std::uint64_t format) {
  for (const NodeInfo& node : cluster.world().topology().nodes) cluster.crash(node.id);
  cluster.world().store_old_format(format);
}

void allow_one_copy(FailoverCluster& cluster) {
  run_command(cluster, kA, {rpc::ControlAction::set_min_in_sync, "", "", {}, 1});
}

void ask_both(FailoverCluster& cluster, Duration time) {
  const TimePoint end = cluster.world().now() + time;
  for (int i = 0; cluster.world().now() < end; ++i) {
    for (const NodeId node : {kA, kB}) {
      cluster.put(node, "key-0", "from-" + std::to_string(node.value) + "-" + std::to_string(i));
      cluster.get(node, "key-0");
    }
    cluster.run_for(40ms);
  }
}

}  // namespace dkv::sim
