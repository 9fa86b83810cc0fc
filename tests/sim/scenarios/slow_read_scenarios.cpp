// Scripted runs in which reads wait for the disk. A and B hold the shard; the keepers follow.
#include <memory>
#include <optional>
#include <string>

#include "tests/sim/scenarios/failover_scenarios.hpp"
#include "tests/sim/scenarios/scenario_steps.hpp"

namespace dkv::sim {

namespace {

using LateResult = std::shared_ptr<std::optional<OperationResult>>;

rpc::Request request_with(const Operation& operation) {
  rpc::Request request;
  request.operations.push_back(operation);
  return request;
}

LateResult ask_primary(FailoverCluster& cluster, const Operation& operation) {
  auto result = std::make_shared<std::optional<OperationResult>>();
  cluster.world().ask(kA, request_with(operation),
                      [result](const rpc::Reply& reply) { *result = single_result(reply); });
  return result;
}

void slow_disk_delays_only_cold_reads(FailoverCluster& cluster) {
  settle(cluster);
  const Epoch epoch = cluster.newest_of(kShard).epoch;
  cluster.world().slow_reads(4s);
  const LateResult written = ask_primary(cluster, {OpCode::put, "hot", "value"});
  cluster.run_until("the key is written", 100ms, [&] { return written->has_value(); });
  for (int round = 0; round < 3; ++round) {
    const LateResult cold = ask_primary(cluster, {OpCode::get, "cold", {}});
    const LateResult hot = ask_primary(cluster, {OpCode::get, "hot", {}});
    cluster.run_until("the cached key is read", 100ms, [&] { return *hot && (*hot)->code == Errc::ok; });
    if (*cold) cluster.violated("the cold key was read without the disk");
    cluster.run_until("the cold key is read", 5s, [&] { return *cold && (*cold)->code == Errc::not_found; });
    cluster.run_for(1s);
  }
  if (cluster.newest_of(kShard).epoch != epoch) cluster.violated("the slow disk caused a failover");
  cluster.world().slow_reads({});
}

void connection_keeps_its_order(FailoverCluster& cluster) {
  settle(cluster);
  cluster.world().slow_reads(50ms);
  Operation increment{OpCode::increment, "counter", {}};
  increment.amount = 1;
  for (const Operation& operation : {increment, Operation{OpCode::put, "counter", "10"}}) {
    cluster.world().tell({kA, Role::client, {}}, {kA, Role::router, {}},
                         ClientRequest{{0, "pipeline"}, request_with(operation)});
  }
  cluster.run_for(1s);
  const LateResult read = ask_primary(cluster, {OpCode::get, "counter", {}});
  cluster.run_until("the later write has come last", 1s, [&] { return *read && (*read)->value == "10"; });
}

void handover_refuses_waiting_write(FailoverCluster& cluster) {
  settle(cluster);
  cluster.world().slow_reads(3s);
  const LateResult write = ask_primary(cluster, {OpCode::put, "cold", "value", true});
  cluster.run_for(10ms);
  cluster.hand_over(kShard, kA, kB);
  wait_for_leader(cluster, kB, 1s);
  cluster.run_until("the write is refused", 1s,
                    [&] { return *write && (*write)->code == Errc::unavailable; });
  cluster.world().slow_reads({});
}

}  // namespace

const std::vector<Scenario>& slow_read_scenarios() {
  static const std::vector<Scenario> kAll = {
      {.name = "slow-disk-delays-only-cold-reads",
       .script = slow_disk_delays_only_cold_reads,
       .has_readers = true},
      {.name = "connection-keeps-its-order", .script = connection_keeps_its_order, .has_readers = true},
      {.name = "handover-refuses-waiting-write",
       .script = handover_refuses_waiting_write,
       .has_readers = true},
  };
  return kAll;
}

}  // namespace dkv::sim
