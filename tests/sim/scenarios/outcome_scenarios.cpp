// Scripted runs in which an idempotent increment is sent again after its outcome has been moved (R19, R27).
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "messages/release.hpp"
#include "tests/sim/scenarios/failover_scenarios.hpp"
#include "tests/sim/scenarios/scenario_steps.hpp"

namespace dkv::sim {

namespace {

constexpr std::uint64_t kIncrementingClient = 7;
constexpr ShardId kReceivingShard{2};

/// Every call sends the same write.
void increment_once(FailoverCluster& cluster, ShardId shard = kShard) {
  rpc::Request request;
  request.client_id = kIncrementingClient;
  request.operations.push_back({OpCode::increment, "counter", {}});
  request.operations.front().amount = 1;
  request.operations.front().number = 1;
  auto sum = std::make_shared<std::string>();
  cluster.world().ask(cluster.leader(shard), std::move(request),
                      [sum](const rpc::Reply& reply) { *sum = single_result(reply).value; });
  cluster.run_until("the counter is 1", 1s, [&] { return *sum == "1"; });
}

/// From now on the copies hold the client's outcomes.
void send_empty_release(FailoverCluster& cluster) {
  cluster.world().ask(cluster.leader(kShard), release_request(kShard, {kIncrementingClient, 1, 1}),
                      [](const rpc::Reply&) {});
  cluster.run_for(100ms);
}

void write_until_checkpoints(FailoverCluster& cluster) {
  for (int i = 0; i < 100; ++i) {
    cluster.put(kA, "key-0", std::to_string(i) + std::string(300, '.'));
    cluster.run_for(50ms);
  }
}

void increment_across_a_restart(FailoverCluster& cluster) {
  increment_once(cluster);
  write_until_checkpoints(cluster);
  for (const NodeId node : {kA, kB}) cluster.crash(node);
  cluster.world().start_all();
  cluster.run_until("a copy leads", 10s, [&] { return cluster.leader(kShard) != NodeId{}; });
  cluster.run_for(1s);
  increment_once(cluster);
}

/// The outcome is only in the stores, so the restarted copies have not seen its client.
void retry_after_restart_is_recognized(FailoverCluster& cluster) {
  settle(cluster);
  increment_across_a_restart(cluster);
}

void held_outcome_survives_a_restart(FailoverCluster& cluster) {
  settle(cluster);
  send_empty_release(cluster);
  increment_across_a_restart(cluster);
}

void held_outcome_is_in_a_snapshot(FailoverCluster& cluster) {
  settle(cluster);
  cluster.crash(kB);
  cluster.run_until("B is dropped", 10s, [&] { return cluster.newest_of(kShard).in_sync.empty(); });
  write_until_checkpoints(cluster);
  send_empty_release(cluster);
  increment_once(cluster);
  cluster.world().start(kB);
  cluster.run_until("B is in sync", 20s, [&] { return !cluster.newest_of(kShard).in_sync.empty(); });
  cluster.crash(kA);
  cluster.run_until("B leads", 10s, [&] { return cluster.leader(kShard) == kB; });
  cluster.run_for(3s);
  increment_once(cluster);
}

void held_outcome_moves_with_its_slot(FailoverCluster& cluster) {
  settle(cluster);
  cluster.run_until("the other shard serves", 20s, [&] { return cluster.leader(kReceivingShard) == kC; });
  send_empty_release(cluster);
  increment_once(cluster);
  cluster.move_all(kShard, kReceivingShard);
  cluster.run_until("the key has moved", 10s,
                    [&] { return cluster.newest()->owner_of("counter") == kReceivingShard; });
  cluster.run_for(1s);
  increment_once(cluster, kReceivingShard);
}

}  // namespace

const std::vector<Scenario>& outcome_scenarios() {
  static const std::vector<Scenario> kAll = {
      {"retry-after-restart-is-recognized", retry_after_restart_is_recognized},
      {"held-outcome-survives-a-restart", held_outcome_survives_a_restart},
      {"held-outcome-is-in-a-snapshot", held_outcome_is_in_a_snapshot},
      {.name = "held-outcome-moves-with-its-slot", .script = held_outcome_moves_with_its_slot, .shards = 2},
  };
  return kAll;
}

}  // namespace dkv::sim
