// Scripted backups. The first shard is on nodes A and B. Where there is a second, it is on C and D and has
// key-1.
#include "tests/sim/clients/backups.hpp"
#include "tests/sim/scenarios/failover_scenarios.hpp"
#include "tests/sim/scenarios/scenario_steps.hpp"
#include "tests/sim/world/small_limits.hpp"

namespace dkv::sim {

namespace {

constexpr ShardId kSecondShard{2};

void give_to_second_shard(FailoverCluster& cluster, std::string_view key) {
  SlotMap goal = cluster.newest()->slots;
  goal[slot_of(key).value] = kSecondShard;
  cluster.set_goal(goal, kA);
  cluster.run_until("the second shard has " + std::string(key), 10s,
                    [&] { return cluster.newest()->owner_of(key) == kSecondShard; });
  cluster.run_for(1s);
}

void settle_two_shards(FailoverCluster& cluster) {
  settle(cluster);
  cluster.run_for(2s);
  give_to_second_shard(cluster, "key-1");
}

/// The second shard's mark arrives after the first shard's pause has ended. In between, `write` goes to the
/// first shard, and after its answer another write goes to the second.
void delay_second_mark(FailoverCluster& cluster, Backups& backups, const std::function<void()>& write) {
  backups.take_point();
  bool is_first = true;
  backups.delay_of = [&](ShardId shard, const backup::Query& query) {
    const bool is_mark = shard == kSecondShard && std::holds_alternative<backup::MarkQuery>(query.step);
    if (!is_mark || !std::exchange(is_first, false)) return Duration{};
    cluster.world().at(cluster.world().now() + 150ms, write);
    cluster.world().at(cluster.world().now() + 220ms, [&] { cluster.put(kC, "key-1", "later"); });
    return Duration{300ms};
  };
  backups.take_point();
}

void mark_arrives_late(FailoverCluster& cluster) {
  settle_two_shards(cluster);
  Backups backups(cluster);
  delay_second_mark(cluster, backups, [&] { cluster.put(kA, "key-0", "earlier"); });
}

void mark_arrives_after_a_local_answer(FailoverCluster& cluster) {
  settle_two_shards(cluster);
  Backups backups(cluster);
  SimWorld& world = cluster.world();
  delay_second_mark(cluster, backups, [&] {
    world.stall_disk(kB, kShard, 600ms);
    rpc::Request request;
    request.ack = AckMode::local;
    request.operations.push_back({OpCode::put, "key-local", "earlier"});
    backups.other_writes.push_back(linear::asked(0, request.operations[0], world.now().time_since_epoch()));
    world.ask(kA, std::move(request), [&](const rpc::Reply& reply) {
      linear::answered(backups.other_writes[0], single_result(reply), false, world.now().time_since_epoch());
    });
  });
  world.stall_disk(kB, kShard, {});
}

/// A write that arrives during the pause is answered after the check, and is not in the cut.
void pause_lets_the_check_pass(FailoverCluster& cluster) {
  settle_two_shards(cluster);
  Backups backups(cluster);
  backups.take_point();
  backups.step();
  cluster.put(kA, "key-0", "paused");
  cluster.run_for(50ms);
  if (cluster.history().back().returned) cluster.violated("a write was answered during the pause");
  backups.step();
  backups.step();
  if (cluster.result().restore_points != 2) cluster.violated("the first attempt at a cut failed");
  cluster.run_for(20ms);
  if (!cluster.history().back().returned) cluster.violated("the check did not end the pause");
}

/// Each shard gets a write every 20 ms, so no pause may last until a check from the command could arrive.
void backup_is_far_away(FailoverCluster& cluster) {
  settle_two_shards(cluster);
  Backups backups(cluster);
  backups.take_point();
  backups.nodes_can_cut = true;
  backups.distance = 100ms;
  SimWorld& world = cluster.world();
  const std::size_t first = cluster.history().size();
  const TimePoint end = world.now() + 2s;
  for (int i = 0; i < 100; ++i) {
    world.at(world.now() + i * 20ms, [&cluster, i] {
      cluster.put(kA, "key-0", "a" + std::to_string(i));
      cluster.put(kC, "key-1", "c" + std::to_string(i));
    });
  }
  for (int point = 0; point < 3; ++point) backups.take_point();
  if (world.now() > end) cluster.violated("a distant backup made no progress during the writes");
  cluster.run_for(2s);
  for (std::size_t i = first; i < cluster.history().size(); ++i) {
    const linear::Operation& write = cluster.history()[i];
    if (!write.returned || *write.returned - write.invoked >= 80ms)
      return cluster.violated("a distant backup stalled a write");
  }
}

/// Calls back with each mark or check that goes to another node.
template <class Step>
void intercept_cut_step(FailoverCluster& cluster, std::function<void(const std::function<void()>&)> on_step) {
  cluster.world().intercept([on_step = std::move(on_step)](const Address&, const peer::Body& body,
                                                           const std::function<void()>& deliver) {
    const auto* request = std::get_if<peer::CutRequest>(&body);
    if (request == nullptr || !std::holds_alternative<Step>(backup::decode_query(request->query)->step))
      return deliver();
    on_step(deliver);
  });
}

/// As delay_second_mark(), in a cut that A runs.
void mark_of_a_node_arrives_late(FailoverCluster& cluster) {
  settle_two_shards(cluster);
  Backups backups(cluster);
  backups.nodes_can_cut = true;
  backups.take_point();
  SimWorld& world = cluster.world();
  bool is_first = true;
  intercept_cut_step<backup::MarkQuery>(cluster, [&](const auto& deliver) {
    if (!std::exchange(is_first, false)) return deliver();
    world.at(world.now() + 150ms, [&] { cluster.put(kA, "key-0", "earlier"); });
    world.at(world.now() + 220ms, [&] { cluster.put(kC, "key-1", "later"); });
    world.at(world.now() + 300ms, deliver);
  });
  backups.take_point();
  world.intercept({});
}

/// No node's cut may count, so the command has to run one.
void checks_between_nodes_are_lost(FailoverCluster& cluster) {
  settle_two_shards(cluster);
  Backups backups(cluster);
  backups.nodes_can_cut = true;
  bool has_checked = false;
  backups.delay_of = [&](ShardId, const backup::Query& query) {
    has_checked = has_checked || std::holds_alternative<backup::CheckQuery>(query.step);
    return Duration{};
  };
  intercept_cut_step<backup::CheckQuery>(cluster, [](const auto&) {});
  backups.take_point();
  if (!has_checked) cluster.violated("a cut became a restore point without one of its checks");
  cluster.world().intercept({});
}

/// The backup and the second shard have not heard of the failover, and the backup still reaches A.
void backup_asks_a_deposed_primary(FailoverCluster& cluster) {
  settle_two_shards(cluster);
  Backups backups(cluster);
  backups.take_point();
  cluster.world().hide_topologies(kC, cluster.world().now() + 6s);
  cluster.cut_off(kA, true);
  wait_for_leader(cluster, kB);
  cluster.run_for(200ms);
  cluster.put(kB, "key-0", "second");
  cluster.run_for(100ms);
  backups.take_point();
  cluster.cut_off(kA, false);
}

void slots_move_between_cuts(FailoverCluster& cluster) {
  settle_two_shards(cluster);
  Backups backups(cluster);
  backups.take_point();
  give_to_second_shard(cluster, "key-0");
  cluster.put(kC, "key-0", "second");
  cluster.run_for(100ms);
  backups.take_point();
}

/// Both shards have key-0 at the cut.
void cut_during_a_stalled_move(FailoverCluster& cluster) {
  settle_two_shards(cluster);
  cluster.world().delay(kA, kC, 80ms);
  cluster.move_all(kShard, kSecondShard);
  cluster.run_until("C has key-0", 10s, [&] {
    return cluster.member(kC, kSecondShard)->primary()->copy().records().get("key-0")->has_value();
  });
  cluster.set_cut(kA, kC, true, true, true);
  Backups(cluster).take_point();
}

void fill_four_chunks(FailoverCluster& cluster) {
  settle(cluster);
  for (int i = 0; i < 4; ++i) cluster.put(kA, "key-" + std::to_string(i), std::string(200, 'v'));
  cluster.run_for(300ms);
}

void last_chunk_changes_meanwhile(FailoverCluster& cluster) {
  fill_four_chunks(cluster);
  Backups backups(cluster);
  for (int round = 0; round < 3; ++round) backups.step();
  cluster.put(kA, "key-3", std::string(200, 'w'));
  cluster.run_for(100ms);
  backups.take_point();
}

void fill_and_drop_replica(FailoverCluster& cluster) {
  fill_four_chunks(cluster);
  cluster.crash(kB);
  cluster.run_until("B is dropped", 3s, [&] { return !in_sync(cluster, kB); });
}

void write_what_will_be_lost(FailoverCluster& cluster) {
  cluster.put(kA, "key-1", std::string(200, 'x'));
  cluster.run_for(100ms);
}

void promote_stale_replica(FailoverCluster& cluster) {
  cluster.crash(kA);
  cluster.world().start(kB);
  cluster.run_for(4s);
  cluster.force_promotion(kShard, kB);
  wait_for_leader(cluster, kB);
}

void promotion_loses_a_chunk(FailoverCluster& cluster) {
  fill_and_drop_replica(cluster);
  Backups backups(cluster);
  backups.step();
  write_what_will_be_lost(cluster);
  backups.step();
  promote_stale_replica(cluster);
  backups.take_point();
}

void promotion_loses_a_record_of_the_base(FailoverCluster& cluster) {
  fill_and_drop_replica(cluster);
  write_what_will_be_lost(cluster);
  Backups backups(cluster);
  backups.take_point();
  promote_stale_replica(cluster);
  backups.take_point();
  if (cluster.result().chains_restarted != 1) cluster.violated("the backup continued a lost history");
}

/// The checks of one simulated cluster allow no position to repeat, so a twin plays the abandoned history.
/// Both end with the same write at the same position.
void another_history_repeats_the_positions(FailoverCluster& cluster) {
  constexpr std::uint64_t kTwinSeed =
      UINT64_MAX;  // with the cluster's own, the epochs would have the same names
  FailoverCluster abandoned(kTwinSeed, std::make_shared<const Topology>(cluster.world().topology()),
                            small_limits(1));
  for (FailoverCluster* one : {&abandoned, &cluster}) {
    settle(*one);
    one->put(kA, "key-1", one == &abandoned ? "abandoned" : "current");
    one->run_for(300ms);
    one->put(kA, "key-2", "same");
    one->run_for(300ms);
  }
  Backups earlier(abandoned);
  earlier.take_point();
  Backups backups(cluster);
  backups.continue_folder_of(earlier);
  backups.take_point();
}

void failover_keeps_the_chain(FailoverCluster& cluster) {
  fill_four_chunks(cluster);
  Backups backups(cluster);
  backups.take_point();
  cluster.crash(kA);
  wait_for_leader(cluster, kB);
  backups.restart();
  backups.take_point();
  if (cluster.result().chains_restarted != 0) cluster.violated("the backup began a new chain");
  cluster.world().start(kA);
}

/// The cut is taken while the transaction's messages of this kind are lost. Its home is the first shard.
void cut_a_transaction(FailoverCluster& cluster, peer::TransactionStep::Kind lost, bool is_decided) {
  settle_two_shards(cluster);
  give_to_second_shard(cluster, "txn/other");
  Backups from_log(cluster);
  from_log.take_point();
  cluster.world().intercept([lost](const Address&, const peer::Body& body, const auto& deliver) {
    const auto* step = std::get_if<peer::TransactionStep>(&body);
    if (step == nullptr || step->kind != lost) deliver();
  });
  cluster.transactions().submit({{{OpCode::put, "txn/home", "1"}, {OpCode::put, "txn/other", "2"}}});
  cluster.run_for(100ms);
  Backups from_bases(cluster);
  for (Backups* one : {&from_log, &from_bases}) {
    one->take_point();
    if (one->has_restored("txn/home") != is_decided || one->has_restored("txn/other") != is_decided)
      cluster.violated("a restored transaction is torn");
  }
  cluster.world().intercept({});
}

void cut_between_decision_and_writes(FailoverCluster& cluster) {
  cut_a_transaction(cluster, peer::TransactionStep::Kind::commit, true);
}

void cut_between_intent_and_decision(FailoverCluster& cluster) {
  cut_a_transaction(cluster, peer::TransactionStep::Kind::vote, false);
}

}  // namespace

const std::vector<Scenario>& backup_scenarios() {
  static const std::vector<Scenario> kAll = {
      {.name = "mark-arrives-late", .script = mark_arrives_late, .shards = 2},
      {.name = "mark-arrives-after-a-local-answer", .script = mark_arrives_after_a_local_answer, .shards = 2},
      {.name = "pause-lets-the-check-pass", .script = pause_lets_the_check_pass, .shards = 2},
      {.name = "backup-is-far-away", .script = backup_is_far_away, .shards = 2},
      {.name = "mark-of-a-node-arrives-late", .script = mark_of_a_node_arrives_late, .shards = 2},
      {.name = "checks-between-nodes-are-lost", .script = checks_between_nodes_are_lost, .shards = 2},
      {.name = "backup-asks-a-deposed-primary", .script = backup_asks_a_deposed_primary, .shards = 2},
      {.name = "slots-move-between-cuts", .script = slots_move_between_cuts, .shards = 2},
      {.name = "cut-during-a-stalled-move", .script = cut_during_a_stalled_move, .shards = 2},
      {.name = "last-chunk-changes-meanwhile", .script = last_chunk_changes_meanwhile},
      {.name = "promotion-loses-a-chunk", .script = promotion_loses_a_chunk},
      {.name = "promotion-loses-a-record-of-the-base", .script = promotion_loses_a_record_of_the_base},
      {.name = "another-history-repeats-the-positions", .script = another_history_repeats_the_positions},
      {.name = "failover-keeps-the-chain", .script = failover_keeps_the_chain},
      {.name = "cut-between-decision-and-writes", .script = cut_between_decision_and_writes, .shards = 2},
      {.name = "cut-between-intent-and-decision", .script = cut_between_intent_and_decision, .shards = 2},
  };
  return kAll;
}

}  // namespace dkv::sim
