// Scripted runs in which an operator's command meets a fault. A and B hold the shard; the keepers follow.
#include "actors/keeper/keeper_actor.hpp"
#include "messages/admin/repair.hpp"
#include "messages/admin/verify.hpp"
#include "tests/sim/checks/write_copies.hpp"
#include "tests/sim/runs/life.hpp"
#include "tests/sim/scenarios/failover_scenarios.hpp"
#include "tests/sim/scenarios/scenario_steps.hpp"
#include "topology/clock_version.hpp"
#include "topology/raise.hpp"

namespace dkv::sim {

namespace {

constexpr NodeId kKeeper3{3};
constexpr NodeId kKeeper4{4};
constexpr NodeId kKeeper5{5};

rpc::Control keepers_command(std::vector<std::string> names) {
  return {rpc::ControlAction::give_keepers, "", "", std::move(names)};
}

rpc::Control join_command() {
  return {rpc::ControlAction::add_node, "", "new", {"h:1", "h:2", "h:3", "h:4", "h:5"}};
}

/// Returns the place where the outcome will be stored.
std::shared_ptr<std::optional<Errc>> submit(FailoverCluster& cluster, NodeId node, rpc::Control command) {
  rpc::Request request;
  request.type = rpc::Type::control;
  request.control = std::make_shared<const rpc::Control>(std::move(command));
  auto outcome = std::make_shared<std::optional<Errc>>();
  cluster.world().ask(node, std::move(request), [outcome](const rpc::Reply& reply) {
    const auto* error = std::get_if<Error>(&reply.body);
    *outcome = error == nullptr ? Errc::ok : error->code;
  });
  return outcome;
}

void expect_outcome(FailoverCluster& cluster, NodeId node, rpc::Control command, Errc expected) {
  const auto outcome = submit(cluster, node, std::move(command));
  cluster.run_until("the command is answered with " + std::string(name_of(expected)), 5s,
                    [&] { return *outcome == expected; });
}

void last_copy_is_kept(FailoverCluster& cluster) {
  settle(cluster);
  cluster.crash(kA);
  cluster.world().wipe(kA);
  cluster.world().start(kA);
  submit(cluster, kKeeper3, {rpc::ControlAction::remove_copy, "shard-1", "node-2", {}, 1});
  wait_for_leader(cluster, kB);
}

void copy_added_again_takes_over(FailoverCluster& cluster) {
  settle(cluster);
  if (!status_of(*cluster.member(kA, kShard), cluster.world().now_at(kA)).problem.empty())
    cluster.violated("a new shard reports a problem");
  const std::uint64_t first = cluster.member(kB, kShard)->incarnation();
  expect_outcome(cluster, kA, {rpc::ControlAction::remove_copy, "shard-1", "node-2"}, Errc::ok);
  cluster.run_until("B has deleted its copy", 5s, [&] { return cluster.member(kB, kShard) == nullptr; });
  expect_outcome(cluster, kA, {rpc::ControlAction::add_copy, "shard-1", "node-2"}, Errc::ok);
  cluster.run_until("B is in sync", 5s, [&] { return in_sync(cluster, kB); });
  if (cluster.member(kB, kShard)->incarnation() == first)
    cluster.violated("the new copy passes for the old one");
  cluster.run_for(100ms);
  cluster.crash(kA);
  wait_for_leader(cluster, kB);
}

void dead_keeper_is_replaced_first(FailoverCluster& cluster) {
  settle(cluster);
  cluster.crash(kKeeper5);
  expect_outcome(cluster, kA, {rpc::ControlAction::remove_node, "", "node-3"}, Errc::bad_request);
  expect_outcome(cluster, kA, keepers_command({"node-2", "node-4", "node-5"}), Errc::bad_request);
  expect_outcome(cluster, kA, keepers_command({"node-1", "node-2", "node-4"}), Errc::ok);
  cluster.crash(kA);
  wait_for_leader(cluster, kB);
}

/// Only keeper 4 has accepted the change when its proposer and keeper 5 die.
void half_accepted_keeper_change(FailoverCluster& cluster) {
  settle(cluster);
  SimWorld& world = cluster.world();
  world.delay(kA, kKeeper5, 50ms);
  world.delay(kKeeper4, kA, 20ms);
  const auto* keeper = dynamic_cast<KeeperActor*>(world.actor({kKeeper4, Role::keeper, {}}));
  const std::uint64_t before = cluster.newest()->version;
  submit(cluster, kA, keepers_command({"node-2", "node-4", "node-5"}));
  cluster.run_until("keeper 4 accepts the change", 2s,
                    [&] { return accepted_version(keeper->state()) > before; });
  cluster.crash(kKeeper5);
  cluster.crash(kA);
  wait_for_leader(cluster, kB, 10s);
}

/// In the end B knows no node that is up.
void cut_off_node_finds_new_keeper(FailoverCluster& cluster) {
  settle(cluster);
  expect_outcome(cluster, kA, {rpc::ControlAction::limit_moves, "", "", {}, 1024}, Errc::ok);
  cluster.run_for(1s);
  cluster.crash(kB);
  expect_outcome(cluster, kA, join_command(), Errc::ok);
  cluster.run_for(3s);
  expect_outcome(cluster, kA, keepers_command({"new"}), Errc::ok);
  cluster.run_for(1s);
  cluster.crash(kA);
  cluster.crash(kKeeper3);
  cluster.world().start(kB);
  cluster.run_until("B reaches the new keeper", 15s,
                    [&] { return cluster.member(kB, kShard)->topology() != nullptr; });
}

void failed_command_has_no_effect(FailoverCluster& cluster) {
  settle(cluster);
  expect_outcome(cluster, kA, {rpc::ControlAction::limit_moves, "", "", {}, 1024}, Errc::ok);
  cluster.crash(kKeeper3);
  expect_outcome(cluster, kA, join_command(), Errc::unavailable);
  cluster.world().start(kKeeper3);
  cluster.run_for(5s);
  if (cluster.newest()->find_node("new") != nullptr) cluster.violated("a failed command took effect");
}

/// The second time, the primary dies before it has begun the new epoch.
void raised_epochs_lose_nothing(FailoverCluster& cluster) {
  settle(cluster);
  for (const std::uint64_t version : {kFirstRaisedVersion, kLastRaisedVersion}) {
    submit(cluster, kKeeper3, {rpc::ControlAction::raise_epochs, "", "", {}, version});
    const bool kills_primary = version == kLastRaisedVersion;
    if (!kills_primary) ask_both(cluster, 1s);
    cluster.run_until("the epoch rises", 5s,
                      [&] { return cluster.newest_of(kShard).epoch.value >= version; });
    if (kills_primary) cluster.crash(kA);
    wait_for_leader(cluster, kills_primary ? kB : kA);
    cluster.put_new_key();
    cluster.run_for(300ms);
  }
}

/// Each reading of a clock is an hour earlier than the last, so rival founders propose different versions.
void new_cluster_begins_raised(FailoverCluster& cluster) {
  constexpr Duration kLatest = 500'000h;
  cluster.world().start_options().unix_time = [time = std::make_shared<Duration>(kLatest)] {
    return *time -= 1h;
  };
  settle(cluster);
  const Epoch first = cluster.newest_of(kShard).epoch;
  if (first.value < founding_version(499'000h)) cluster.violated("a new cluster can repeat earlier versions");
  cluster.crash(kA);
  wait_for_leader(cluster, kB);
  cluster.put_new_key();
  cluster.run_for(300ms);
}

/// `verify --repair` replaces an in-sync replica. Its primary crashes before, during or after each step.
void primary_crashes_during_a_repair(FailoverCluster& cluster) {
  settle(cluster);
  SimWorld& world = cluster.world();
  for (const Duration delay : {0ms, 20ms, 100ms, 240ms, 260ms, 280ms, 320ms, 450ms, 600ms, 1500ms}) {
    ask_both(cluster, 200ms);
    const ShardInfo shard = cluster.newest_of(kShard);
    rpc::Request request;
    request.type = rpc::Type::maintenance;
    request.read = ReadMode::replica;
    request.maintenance = std::make_shared<const rpc::Maintenance>(rpc::Maintenance{
        kShard, rpc::Service::verify,
        verify::encode(verify::Query{.step = verify::Step::rebuild, .at = {shard.epoch, {}}})});
    world.ask(shard.replicas.front(), std::move(request), [](const rpc::Reply&) {});
    cluster.run_for(delay / 2);
    cluster.put_new_key();
    cluster.run_for(delay / 2);
    cluster.crash(shard.primary);
    ask_both(cluster, 3s);
    world.start(shard.primary);
    cluster.run_for(4s);
    cluster.run_until("both copies are in sync", 10s, [&] {
      return cluster.leader(kShard) != NodeId{} && !cluster.newest_of(kShard).in_sync.empty();
    });
  }
  if (cluster.result().rebuilds < 4) cluster.violated("too few repairs began");
}

void damaged_copy_confirms_no_removal(FailoverCluster& cluster) {
  settle(cluster);
  cluster.crash(kB);
  cluster.run_until("the replica is dropped", 5s, [&] { return !in_sync(cluster, kB); });
  // The copy passes the scrub of C4 before it is damaged.
  cluster.world().tell({kA, Role::steward, {}}, {kA, Role::member, kShard},
                       peer::CopyQuery{kShard, 0, peer::kStewardRequests | kAsksForScrub});
  cluster.run_for(1s);
  cluster.damage(kA, kShard, {"cold", "cole"});
  cluster.get(kA, "cold");
  cluster.run_for(100ms);
  expect_outcome(cluster, kKeeper3, {rpc::ControlAction::remove_copy, "shard-1", "node-2", {}, 1},
                 Errc::unavailable);
}

void unnoticed_damage_stops_a_removal(FailoverCluster& cluster) {
  settle(cluster);
  cluster.damage(kA, kShard, {"cold", "cole"});
  submit(cluster, kKeeper3, {rpc::ControlAction::remove_copy, "shard-1", "node-2", {}, 1});
  cluster.run_for(6s);
  if (cluster.newest_of(kShard).replicas.empty()) cluster.violated("the only sound copy was removed");
}

// ---- min_in_sync

void require_two_copies(FailoverCluster& cluster) {
  settle(cluster);
  expect_outcome(cluster, kA, {rpc::ControlAction::set_min_in_sync, "", "", {}, 2}, Errc::ok);
  cluster.run_for(1s);
  expect_writes_on(cluster, 2);
}

/// `number` makes a write idempotent. The key is not one that the history checks.
void expect_answer(FailoverCluster& cluster, NodeId node, OpCode code, std::uint64_t number, Errc expected,
                   AckMode ack = AckMode::committed) {
  rpc::Request request;
  request.ack = ack;
  request.client_id = number == 0 ? 0 : 7;
  request.operations.push_back({code, "guarded", code == OpCode::put ? "value" : ""});
  request.operations.back().number = number;
  auto answer = std::make_shared<std::optional<Errc>>();
  cluster.world().ask(node, std::move(request),
                      [answer](const rpc::Reply& reply) { *answer = single_result(reply).code; });
  cluster.run_until("the request is answered with " + std::string(name_of(expected)), 5s,
                    [&] { return *answer == expected; });
}

void writes_stop_without_enough_copies(FailoverCluster& cluster) {
  require_two_copies(cluster);
  cluster.world().delay(kA, kB, 20ms);
  expect_answer(cluster, kA, OpCode::put, 0, Errc::ok, AckMode::local);
  cluster.crash(kB);
  expect_answer(cluster, kA, OpCode::put, 1, Errc::unknown_outcome);  // in flight when B is dropped
  expect_answer(cluster, kA, OpCode::put, 1, Errc::unknown_outcome);  // its retry finds the outcome
  expect_answer(cluster, kA, OpCode::put, 2, Errc::unavailable);
  expect_answer(cluster, kA, OpCode::remove, 0, Errc::unavailable, AckMode::local);
  expect_answer(cluster, kA, OpCode::get, 0, Errc::ok);
  cluster.world().start(kB);
  cluster.run_until("B is in sync", 10s, [&] { return in_sync(cluster, kB); });
  cluster.run_for(100ms);
  expect_answer(cluster, kA, OpCode::put, 1, Errc::ok);
}

void lone_successor_only_reads(FailoverCluster& cluster) {
  require_two_copies(cluster);
  const std::string expiring = cluster.put_new_key(3s);
  expect_answer(cluster, kA, OpCode::put, 0, Errc::ok);
  cluster.crash(kA);
  wait_for_leader(cluster, kB);
  cluster.run_for(4s);
  expect_answer(cluster, kB, OpCode::get, 0, Errc::ok);
  expect_answer(cluster, kB, OpCode::put, 0, Errc::unavailable);
  if (cluster.member(kB, kShard)->primary()->copy().records().get(expiring)->has_value())
    cluster.violated("a record outlives its time to live");
}

/// The destination's members are C and D.
void slots_wait_for_enough_copies(FailoverCluster& cluster) {
  constexpr ShardId kDestination{2};
  constexpr NodeId kItsReplica{4};
  require_two_copies(cluster);
  cluster.crash(kItsReplica);
  cluster.move_all(kShard, kDestination);
  cluster.run_for(8s);
  if (cluster.newest()->slots[0] != kShard) cluster.violated("slots moved to a shard with one copy in sync");
  cluster.put(kA, "key-0", "second");
}

void slots_stay_without_enough_copies(FailoverCluster& cluster) {
  constexpr ShardId kDestination{2};
  require_two_copies(cluster);
  cluster.crash(kB);
  cluster.run_until("B is dropped", 5s, [&] { return !in_sync(cluster, kB); });
  cluster.move_all(kShard, kDestination);
  cluster.run_for(15s);  // longer than the source retains its log for the destination
  if (cluster.newest()->slots[0] != kShard) cluster.violated("slots left a shard with one copy in sync");
  cluster.world().start(kB);
  cluster.run_until("the slots move", 15s, [&] { return cluster.newest()->slots[0] == kDestination; });
}

}  // namespace

const std::vector<Scenario>& command_scenarios() {
  static const std::vector<Scenario> kAll = {
      {"last-copy-is-kept", last_copy_is_kept},
      {"last-volatile-copy-is-kept", last_copy_is_kept, 2, StoreKind::memory},
      {"copy-added-again-takes-over", copy_added_again_takes_over},
      {"volatile-copy-added-again", copy_added_again_takes_over, 2, StoreKind::memory},
      {"dead-keeper-is-replaced-first", dead_keeper_is_replaced_first},
      {"half-accepted-keeper-change", half_accepted_keeper_change},
      {"cut-off-node-finds-new-keeper", cut_off_node_finds_new_keeper, 2, StoreKind::lmdb, 1},
      {"raised-epochs-lose-nothing", raised_epochs_lose_nothing},
      {"raised-epochs-of-a-volatile-shard", raised_epochs_lose_nothing, 2, StoreKind::memory},
      {"new-cluster-begins-raised", new_cluster_begins_raised},
      {"new-volatile-shard-begins-raised", new_cluster_begins_raised, 2, StoreKind::memory},
      {"primary-crashes-during-a-repair", primary_crashes_during_a_repair},
      {"damaged-copy-confirms-no-removal", damaged_copy_confirms_no_removal},
      {"unnoticed-damage-stops-a-removal", unnoticed_damage_stops_a_removal},
      {"failed-command-has-no-effect", failed_command_has_no_effect, 2, StoreKind::lmdb, 1},
      {"writes-stop-without-enough-copies", writes_stop_without_enough_copies},
      {"lone-successor-only-reads", lone_successor_only_reads},
      {"slots-wait-for-enough-copies", slots_wait_for_enough_copies, 2, StoreKind::lmdb, 3, 0, 2},
      {"slots-stay-without-enough-copies", slots_stay_without_enough_copies, 2, StoreKind::lmdb, 3, 0, 2},
  };
  return kAll;
}

}  // namespace dkv::sim
