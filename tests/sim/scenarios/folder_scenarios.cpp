// Scripted lives in which data folders are lost, emptied in part or replaced by an older copy of themselves.
// Each is named by what must hold.
#include <algorithm>

#include "actors/keeper/keeper_actor.hpp"
#include "tests/sim/runs/life.hpp"
#include "tests/sim/scenarios/failover_scenarios.hpp"
#include "tests/sim/scenarios/scenario_steps.hpp"
#include "tests/sim/world/volumes.hpp"

namespace dkv::sim {

namespace {

/// It ends, and begins again when something has been done to its folders.
void restart(FailoverCluster& cluster, NodeId node, Duration away, const std::function<void()>& change) {
  cluster.world().crash(node);
  cluster.run_for(away);
  change();
  cluster.world().start(node);
}

/// Once the node has noticed the loss.
void give_up_lost_folders(FailoverCluster& cluster, NodeId node) {
  cluster.run_for(2s);
  rebuild_keepers(cluster.world(), node);
}

/// So many that logs are trimmed.
void write_much(FailoverCluster& cluster, NodeId node) {
  for (int i = 0; i < 200; ++i) {
    cluster.put(node, "key-" + std::to_string(i % 10), std::string(200, 'v') + std::to_string(i));
    cluster.run_for(10ms);
  }
  cluster.run_for(300ms);
}

/// All restart, one after the other, as for a new version.
void restart_in_turn(FailoverCluster& cluster) {
  for (const NodeInfo& node : cluster.world().topology().nodes) {
    restart(cluster, node.id, 300ms, [] {});
    ask_both(cluster, 4s);
  }
}

/// The primary's node, which has the only keeper, gets a new disk.
void whole_copy_outlives_an_empty_disk(FailoverCluster& cluster) {
  settle(cluster);
  restart(cluster, kA, 500ms, [&] { cluster.world().wipe(kA); });
  give_up_lost_folders(cluster, kB);
  ask_both(cluster, 3s);
  cluster.run_until("B leads, and A is in sync again", 20s,
                    [&] { return cluster.leader(kShard) == kB && in_sync(cluster, kA); });
  restart_in_turn(cluster);
}

/// B has taken over; the only keeper, which has no shard, gets a new disk, and the old primary returns.
void new_writes_outlive_a_lost_keeper(FailoverCluster& cluster) {
  settle(cluster);
  cluster.world().crash(kA);
  wait_for_leader(cluster, kB);
  cluster.put(kB, "key-0", "second");
  cluster.run_for(300ms);
  restart(cluster, kC, 500ms, [&] { cluster.world().wipe(kC); });
  give_up_lost_folders(cluster, kB);
  cluster.world().start(kA);
  ask_both(cluster, 6s);
  restart_in_turn(cluster);
}

/// The same, but the keeper's disk is set back to what it was before.
void new_writes_outlive_an_older_keeper(FailoverCluster& cluster) {
  settle(cluster);
  const Folders old = cluster.world().copy_of_folders(kC);
  cluster.world().crash(kA);
  wait_for_leader(cluster, kB);
  cluster.put(kB, "key-0", "second");
  restart(cluster, kC, 3s, [&] { cluster.world().put_back(kC, ShardId{}, old); });
  cluster.cut_off(kC, true);
  for (int i = 0; i < 20; ++i) {  // each start gives the old topology a higher ballot
    cluster.run_for(300ms);
    restart(cluster, kC, 10ms, [] {});
  }
  cluster.cut_off(kC, false);
  cluster.run_until("the keeper has the newest topology again", 10s, [&] {
    const auto& keeper = dynamic_cast<KeeperActor&>(*cluster.world().actor({kC, Role::keeper, {}}));
    return accepted_version(keeper.state()) >= cluster.newest()->version;
  });
  cluster.world().start(kA);
  ask_both(cluster, 6s);
  restart_in_turn(cluster);
}

/// Of the primary's copy the log and the store are gone, as after a clean-up of large files.
void whole_copies_outlive_an_emptied_one(FailoverCluster& cluster) {
  settle(cluster);
  write_much(cluster, kA);
  restart(cluster, kA, 100ms, [&] {
    cluster.world().lose_log(kA, kShard);
    cluster.world().lose_store(kA, kShard);
  });
  ask_both(cluster, 6s);
  restart_in_turn(cluster);
}

MemberStatus status_at(FailoverCluster& cluster, NodeId node) {
  return status_of(*cluster.member(node, kShard), cluster.world().now_at(node));
}

/// A replica with an older copy of its folder is not what it was: until its slow disk has everything again,
/// it must not count.
void older_copy_is_not_in_sync(FailoverCluster& cluster) {
  settle(cluster);
  const Folders old = cluster.world().copy_of_folders(kB);
  write_much(cluster, kA);
  restart(cluster, kB, 3s, [&] {
    cluster.world().put_back(kB, kShard, old);
    cluster.world().stall_disk(kB, kShard, 900ms);
  });
  const auto lacks_some = [&] {
    return in_sync(cluster, kB) && status_at(cluster, kB).durable < status_at(cluster, kA).commit;
  };
  for (int i = 0; i < 4000 && !lacks_some(); ++i) cluster.run_for(1ms);
  if (lacks_some()) cluster.violated("B is in sync without all that was acknowledged");
  for (const NodeId node : {kA, kB}) cluster.world().crash(node);
  cluster.world().stall_disk(kB, kShard, 0s);
  cluster.world().start(kB);
  ask_both(cluster, 8s);
}

/// Its primary has not missed it: what the process before had acknowledged must not count for this one.
void older_copy_acknowledges_anew(FailoverCluster& cluster) {
  settle(cluster);
  const Folders old = cluster.world().copy_of_folders(kB);
  cluster.put(kA, "key-1", "second");
  cluster.run_for(300ms);
  restart(cluster, kB, 100ms, [&] {
    cluster.world().put_back(kB, kShard, old);
    cluster.world().stall_disk(kB, kShard, 250ms);
  });
  cluster.run_until("B is writing what it lacked", 700ms, [&] {
    const MemberStatus status = status_at(cluster, kB);
    return status.head > status.durable;
  });
  cluster.run_for(100ms);
  for (const NodeId node : {kA, kB}) cluster.world().crash(node);
  cluster.world().put_back(kB, kShard, old);  // nothing of that was synced
  cluster.world().start(kB);
  ask_both(cluster, 6s);
  cluster.world().start(kA);
  ask_both(cluster, 4s);
}

/// At the primary; empty when it has none.
std::string value_at(FailoverCluster& cluster, NodeId node, const std::string& key) {
  const auto found = cluster.member(node, kShard)->primary()->copy().records().get(key);
  return found->has_value() ? std::string((*found)->value) : "";
}

/// B leads with an older copy, as those who knew better stayed away. A keeps what it has, and an operator
/// chooses.
void newer_copy_outlives_an_older_primary(FailoverCluster& cluster) {
  settle(cluster);
  const Folders old = cluster.world().copy_of_folders(kB);
  write_much(cluster, kA);
  const std::string newest = value_at(cluster, kA, "key-1");
  cluster.world().crash(kA);
  restart(cluster, kB, 100ms, [&] { cluster.world().put_back(kB, kShard, old); });
  wait_for_leader(cluster, kB, 10s);
  cluster.world().start(kA);
  cluster.run_for(5s);
  cluster.force_promotion(kShard, kA);
  wait_for_leader(cluster, kA, 10s);
  if (value_at(cluster, kA, "key-1") != newest)
    cluster.violated("A gave up what was acknowledged for a primary that lacked it");
}

/// The replica's node, which has the only keeper, gets a new disk.
void primary_serves_without_its_keepers_memory(FailoverCluster& cluster) {
  settle(cluster);
  cluster.supervise();
  restart(cluster, kB, 500ms, [&] { cluster.world().wipe(kB); });
  give_up_lost_folders(cluster, kA);
  cluster.run_until("A leads, and B is in sync again", 15s,
                    [&] { return cluster.leader(kShard) == kA && in_sync(cluster, kB); });
}

/// It has nothing, and nobody who could tell it more is there.
void empty_copy_answers_nobody(FailoverCluster& cluster) {
  settle(cluster);
  cluster.world().crash(kA);
  restart(cluster, kB, 100ms, [&] { cluster.world().wipe_members(kB); });
  for (int i = 0; i < 100; ++i) {
    cluster.run_for(50ms);
    rpc::Request request;
    request.read = ReadMode::replica;
    request.operations.push_back({OpCode::get, "key-0", {}});
    cluster.world().ask(kB, request, [&](const rpc::Reply& reply) {
      if (single_result(reply).code == Errc::not_found)
        cluster.violated("an empty copy says that there is no such key");
    });
  }
}

/// Its disk hangs, and the replica that is to take over has just been started.
void hanging_primary_makes_room(FailoverCluster& cluster) {
  settle(cluster);
  cluster.world().stall_disk(kA, kShard, 60s);
  cluster.put(kA, "key-0", "second");
  cluster.run_for(10ms);
  restart(cluster, kB, 100ms, [] {});
  wait_for_leader(cluster, kB, 20s);
  restart(cluster, kA, 100ms, [&] { cluster.world().stall_disk(kA, kShard, 0s); });  // it gets another disk
}

/// Two of three nodes get new disks, each a keeper's too.
void one_whole_copy_is_enough(FailoverCluster& cluster) {
  settle(cluster);
  write_much(cluster, kA);
  for (const NodeId node : {kA, kB}) cluster.world().crash(node);
  for (const NodeId node : {kA, kB}) cluster.world().wipe(node);
  cluster.run_for(1s);
  for (const NodeId node : {kA, kB}) cluster.world().start(node);
  give_up_lost_folders(cluster, kC);
  cluster.run_until("C leads, and the others are in sync again", 25s, [&] {
    return cluster.leader(kShard) == kC && in_sync(cluster, kA) && in_sync(cluster, kB);
  });
}

/// A is lost, B is in sync, and C, which is not, has a write more that was never acknowledged. C runs a
/// release that cannot send it.
void shard_goes_on_with_the_longest_copy(FailoverCluster& cluster) {
  settle(cluster);
  cluster.set_cut(kC, kA, true, false, true);
  cluster.run_until("C is dropped", 5s, [&] { return !in_sync(cluster, kC); });
  cluster.set_cut(kA, kB, true, false, true);
  cluster.put(kA, "key-1", "second");
  cluster.run_for(50ms);
  for (const NodeId node : {kA, kB, kC}) cluster.world().crash(node);
  cluster.world().wipe_members(kA);
  cluster.world().heal();
  cluster.world().intercept([](const Address&, const peer::Body& body, const auto& deliver) {
    const auto* pull = std::get_if<peer::PullRequest>(&body);
    if (pull == nullptr || (pull->request & kTailRequest) == 0) deliver();
  });
  cluster.run_until("C leads, and the others are in sync again", 20s, [&] {
    return cluster.leader(kShard) == kC && in_sync(cluster, kA) && in_sync(cluster, kB);
  });
}

/// A leads in an epoch that B has no event of yet. Then A's folder is lost, and what all nodes remember.
void forgotten_epoch_is_not_used_again(FailoverCluster& cluster) {
  settle(cluster);
  const Folders before = cluster.world().copy_of_folders(kB);
  cluster.world().stall_disk(kB, kShard, 1900ms);
  restart(cluster, kA, 100ms, [] {});
  wait_for_leader(cluster, kA);
  cluster.run_for(10ms);
  for (const NodeInfo& node : cluster.world().topology().nodes) {
    cluster.world().crash(node.id);
    cluster.world().wipe(node.id);
  }
  cluster.world().put_back(kB, kShard, before);  // nothing was synced since
  cluster.world().start_all();
  wait_for_leader(cluster, kB, 10s);
}

/// Of those that run only B, which is down, remembers that there was an epoch.
void lost_register_waits_for_all_nodes(FailoverCluster& cluster) {
  settle(cluster);
  cluster.hand_over(kShard, kA, kB);
  wait_for_leader(cluster, kB);
  cluster.run_for(1200ms);  // every node has been told
  for (const NodeInfo& node : cluster.world().topology().nodes) {
    cluster.world().crash(node.id);
    if (node.id != kB) cluster.world().wipe(node.id);
  }
  for (const NodeInfo& node : cluster.world().topology().nodes) {
    if (node.id != kB) cluster.world().start(node.id);
  }
  cluster.run_for(8s);
  cluster.world().start(kB);
  give_up_lost_folders(cluster, kB);
}

/// The register has begun anew and names nobody. B lacks what A has acknowledged alone, and A is down.
void shorter_copy_waits_for_the_others(FailoverCluster& cluster) {
  settle(cluster);
  cluster.world().crash(kB);
  cluster.run_until("B is dropped", 5s, [&] { return !in_sync(cluster, kB); });
  cluster.put(kA, "key-1", "second");
  cluster.run_for(300ms);
  const Epoch before = cluster.newest_of(kShard).epoch;
  cluster.world().crash(kA);
  for (const Keeper& keeper : cluster.world().topology().keepers) {
    cluster.world().crash(keeper.node);
    cluster.world().wipe(keeper.node);
  }
  cluster.set_cut(kA, kB, true, true, true);
  cluster.world().start_all();
  give_up_lost_folders(cluster, kC);
  cluster.run_until("the register has begun anew", 10s,
                    [&] { return cluster.newest_of(kShard).epoch > before; });
  cluster.world().crash(kA);
  ask_both(cluster, 8s);
  cluster.set_cut(kA, kB, true, true, false);
  cluster.world().start(kA);
  ask_both(cluster, 4s);
}

/// B's system clock is hours ahead. Both nodes crash as soon as B's new copy is in sync.
void new_copy_keeps_the_shards_time(FailoverCluster& cluster) {
  SimWorld& world = cluster.world();
  settle(cluster);
  const std::string key = cluster.put_new_key(1h);
  cluster.run_for(2s);
  world.set_system_clock(kB, 5h);
  cluster.crash(kB);
  world.wipe(kB);
  cluster.run_until("B is dropped", 5s, [&] { return !in_sync(cluster, kB); });
  world.start(kB);
  cluster.run_until("B is in sync", 10s, [&] { return in_sync(cluster, kB); });
  for (const NodeId node : {kA, kB}) cluster.crash(node);
  world.start(kB);
  wait_for_leader(cluster, kB);
  cluster.get(kB, key);
  cluster.run_for(2s);
}

}  // namespace

const std::vector<Scenario>& folder_scenarios() {
  static const std::vector<Scenario> kAll = {
      {"whole-copy-outlives-an-empty-disk", whole_copy_outlives_an_empty_disk, 2, StoreKind::lmdb, 1, 1},
      {"new-writes-outlive-a-lost-keeper", new_writes_outlive_a_lost_keeper, 2, StoreKind::lmdb, 1, 3},
      {"new-writes-outlive-an-older-keeper", new_writes_outlive_an_older_keeper, 2, StoreKind::lmdb, 1, 3},
      {"whole-copies-outlive-an-emptied-one", whole_copies_outlive_an_emptied_one, 3},
      {"older-copy-is-not-in-sync", older_copy_is_not_in_sync},
      {"older-copy-acknowledges-anew", older_copy_acknowledges_anew},
      {"newer-copy-outlives-an-older-primary", newer_copy_outlives_an_older_primary},
      {"hanging-primary-makes-room", hanging_primary_makes_room},
      {"primary-serves-without-its-keepers-memory", primary_serves_without_its_keepers_memory, 2,
       StoreKind::lmdb, 1, 2},
      {"empty-copy-answers-nobody", empty_copy_answers_nobody},
      {"shard-goes-on-with-the-longest-copy", shard_goes_on_with_the_longest_copy, 3},
      {"forgotten-epoch-is-not-used-again", forgotten_epoch_is_not_used_again},
      {"lost-register-waits-for-all-nodes", lost_register_waits_for_all_nodes, 2, StoreKind::memory},
      {"shorter-copy-waits-for-the-others", shorter_copy_waits_for_the_others},
      {"new-copy-keeps-the-shards-time", new_copy_keeps_the_shards_time},
      {"one-whole-copy-is-enough", one_whole_copy_is_enough, 3, StoreKind::lmdb, 3, 1},
  };
  return kAll;
}

}  // namespace dkv::sim
