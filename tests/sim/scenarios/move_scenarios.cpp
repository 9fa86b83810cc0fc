// Scripted lives in which all slots of one shard, whose members are A and B, go to another one, of C and D.
#include "tests/sim/scenarios/failover_scenarios.hpp"
#include "tests/sim/scenarios/scenario_steps.hpp"

namespace dkv::sim {

namespace {

constexpr ShardId kOther{2};
constexpr NodeId kD{4};

void settle_both(FailoverCluster& cluster) {
  settle(cluster);
  cluster.run_until("the other shard is in sync", 20s, [&] {
    return cluster.leader(kOther) == kC && cluster.newest_of(kOther).in_sync.size() == 1;
  });
}

void wait_for_owner(FailoverCluster& cluster, ShardId shard) {
  cluster.run_until("the slots are those of shard " + std::to_string(shard.value), 10s,
                    [&] { return cluster.newest()->slots[0] == shard; });
}

/// A and B are heard by each other alone.
void set_apart(FailoverCluster& cluster, bool is_apart) {
  for (const NodeInfo& node : cluster.world().topology().nodes) {
    if (node.id == kA || node.id == kB) continue;
    for (const NodeId member : {kA, kB}) cluster.set_cut(member, node.id, true, true, is_apart);
  }
}

/// The slots go to C, and those who had them are not told.
void move_unheard(FailoverCluster& cluster) {
  for (const Keeper& keeper : cluster.world().topology().keepers)
    cluster.world().delay(keeper.node, kC, 20ms);
  cluster.move_all(kShard, kOther);
  cluster.run_until("C asks the register for the slots", 10s,
                    [&] { return cluster.member(kC, kOther)->has_pending(); });
  set_apart(cluster, true);
  wait_for_owner(cluster, kOther);
}

/// Who held the slots, and does not know that they are another's, answers nobody.
void slots_leave_unheard(FailoverCluster& cluster) {
  settle_both(cluster);
  move_unheard(cluster);
  cluster.put(kC, "key-0", "second");
  for (int i = 0; i < 50; ++i) {
    cluster.run_for(20ms);
    cluster.get(kA, "key-0");
  }
  set_apart(cluster, false);
  cluster.run_for(3s);
}

/// They come back before those who had them have removed anything: what was removed elsewhere stays removed.
void slots_return_at_once(FailoverCluster& cluster) {
  settle_both(cluster);
  move_unheard(cluster);
  for (const NodeId node : {kA, kB}) cluster.crash(node);
  cluster.remove(kC, "key-0");
  cluster.run_for(100ms);
  cluster.move_all(kOther, kShard);
  cluster.run_for(100ms);
  set_apart(cluster, false);
  for (const NodeId node : {kA, kB}) cluster.world().start(node);
  wait_for_owner(cluster, kShard);
}

/// While records are copied their primary is cut off, and what it takes then is lost.
void giver_is_cut_off(FailoverCluster& cluster) {
  settle_both(cluster);
  for (int i = 0; i < 10; ++i) cluster.put(kA, "key-" + std::to_string(i), std::string(200, 'v'));
  cluster.run_for(100ms);
  cluster.world().delay(kA, kC, 50ms);
  cluster.move_all(kShard, kOther);
  cluster.run_until("C has some of them", 10s, [&] {
    return cluster.member(kC, kOther)->primary()->copy().records().get("key-0")->has_value();
  });
  for (const NodeInfo& node : cluster.world().topology().nodes) {
    if (node.id != kA && node.id != kC) cluster.set_cut(kA, node.id, true, true, true);
  }
  cluster.put(kA, "key-9", "lost");
  cluster.run_for(900ms);
  cluster.crash(kA);
  wait_for_leader(cluster, kB);
  cluster.cut_off(kA, false);
  wait_for_owner(cluster, kOther);
}

/// Every primary of either shard ends while slots are on their way: they arrive all the same.
void primaries_end_during_a_move(FailoverCluster& cluster) {
  settle_both(cluster);
  for (int i = 0; i < 10; ++i) cluster.put(kA, "key-" + std::to_string(i), std::string(200, 'v'));
  cluster.world().delay(kA, kC, 20ms);
  cluster.move_all(kShard, kOther);
  cluster.run_for(100ms);
  cluster.crash(kC);
  cluster.run_until("D leads", 6s, [&] { return cluster.leader(kOther) == kD; });
  cluster.world().start(kC);
  cluster.run_for(20ms);
  cluster.crash(kA);
  wait_for_leader(cluster, kB);
  wait_for_owner(cluster, kOther);
}

/// Ends when the destination has the records, and its request for later changes is 10 ms from the source.
void begin_slow_move(FailoverCluster& cluster) {
  cluster.world().delay(kA, kC, 80ms);
  cluster.world().delay(kC, kA, 10ms);
  cluster.move_all(kShard, kOther);
  cluster.run_until("C has the records", 10s, [&] {
    return cluster.member(kC, kOther)->primary()->copy().records().get("key-0")->has_value();
  });
}

/// The stop reaches the source while it waits for its log, and never reaches the destination.
void move_is_restarted(FailoverCluster& cluster) {
  settle_both(cluster);
  begin_slow_move(cluster);
  cluster.world().hide_topologies(kC, cluster.world().now() + 400ms);
  cluster.world().stall_disk(kA, kShard, 200ms);
  cluster.put_new_key();
  cluster.run_for(30ms);
  cluster.set_goal(cluster.newest()->slots, kA);
  cluster.world().stall_disk(kA, kShard, {});
  cluster.run_for(350ms);
  cluster.move_all(kShard, kOther);
  wait_for_owner(cluster, kOther);
}

void keys_expire_during_a_move(FailoverCluster& cluster) {
  settle_both(cluster);
  cluster.start_watchers(1, 1);
  cluster.run_for(1s);
  for (const Keeper& keeper : cluster.world().topology().keepers)
    cluster.world().delay(keeper.node, kC, 100ms);
  for (int i = 1; i <= 20; ++i) cluster.put_new_key(i * 50ms);
  cluster.move_all(kShard, kOther);
  wait_for_owner(cluster, kOther);
}

/// It has no replica that could take over, and a reply with a TTL waits for it.
void destination_freezes(FailoverCluster& cluster) {
  settle_both(cluster);
  cluster.crash(kD);
  cluster.run_until("D is dropped", 10s, [&] { return cluster.newest_of(kOther).in_sync.empty(); });
  begin_slow_move(cluster);
  const std::string key = cluster.put_new_key(10s);
  cluster.run_for(60ms);
  cluster.world().freeze(kC, cluster.world().now() + 8s);
  for (int i = 0; i < 16; ++i) {
    cluster.run_for(1s);
    cluster.get(kC, key);
  }
}

/// Repeats an operator's command until it is done.
void command(FailoverCluster& cluster, const rpc::Control& control) {
  const auto done = std::make_shared<bool>(false);
  for (int i = 0; i < 5 && !*done; ++i) {
    rpc::Request request;
    request.type = rpc::Type::control;
    request.control = std::make_shared<const rpc::Control>(control);
    cluster.world().ask(kA, std::move(request), [done](const rpc::Reply& reply) {
      *done = !std::holds_alternative<Error>(reply.body);
    });
    cluster.run_for(4500ms);
  }
  if (!*done) cluster.violated("a command for shard " + control.shard + " was not done");
}

void add_and_remove_shard(FailoverCluster& cluster) {
  command(cluster, {rpc::ControlAction::add_shard, "added", "", {"node-3"}, 0});
  for (int i = 0; i < 10; ++i) cluster.put_new_key();
  cluster.run_for(100ms);
  command(cluster, {rpc::ControlAction::remove_shard, "added", "", {}, 0});
}

void paused_watch_misses_a_shard(FailoverCluster& cluster) {
  settle(cluster);
  cluster.start_watchers(1, 1);
  cluster.run_for(1s);
  cluster.watchers().pause(0, kNever);
  cluster.run_for(1s);
  add_and_remove_shard(cluster);
  cluster.watchers().pause(0, {});
}

void current_watches_get_no_gap(FailoverCluster& cluster) {
  settle(cluster);
  cluster.start_watchers(10, 1);
  cluster.run_for(1s);
  cluster.start_clients(2, 10, cluster.world().now() + 10s);
  add_and_remove_shard(cluster);
  cluster.run_for(10s);
  if (cluster.watchers().gaps() != 0) cluster.violated("a watch that kept up got a gap");
}

}  // namespace

const std::vector<Scenario>& move_scenarios() {
  static const std::vector<Scenario> kAll = {
      {.name = "slots-leave-unheard", .script = slots_leave_unheard, .shards = 2},
      {.name = "slots-return-at-once", .script = slots_return_at_once, .shards = 2},
      {.name = "giver-is-cut-off", .script = giver_is_cut_off, .shards = 2},
      {.name = "primaries-end-during-a-move", .script = primaries_end_during_a_move, .shards = 2},
      {.name = "move-is-restarted", .script = move_is_restarted, .shards = 2},
      {.name = "keys-expire-during-a-move", .script = keys_expire_during_a_move, .shards = 2},
      {.name = "destination-freezes", .script = destination_freezes, .shards = 2},
      {.name = "paused-watch-misses-a-shard", .script = paused_watch_misses_a_shard},
      {.name = "current-watches-get-no-gap", .script = current_watches_get_no_gap},
  };
  return kAll;
}

}  // namespace dkv::sim
