// Sick disks and processes, and mixes of faults (G1 to G9, C5). A leads three shards, and B and C follow. All
// times are virtual.
#include <algorithm>
#include <array>
#include <map>
#include <vector>

#include "messages/compat.hpp"
#include "tests/sim/scenarios/failover_scenarios.hpp"
#include "tests/sim/scenarios/scenario_steps.hpp"
#include "tests/sim/scenarios/trio.hpp"

namespace dkv::sim {

namespace {

void one_of_three_copies_takes_no_write(Trio& trio) {
  trio.cluster.crash(kB);
  trio.cluster.crash(kC);
  trio.expect(trio.writer.write_for(8s).writes == 0, "no write is acknowledged on one copy");
  trio.writer.expect_no_loss();
  trio.expect(trio.writer.write(kShard, AckMode::local) == Errc::ok, "ack=local needs no replica");
  trio.world.start(kB);
  trio.writer.write_for(3s);
  trio.expect_full_speed();
}

void forced_primary_writes_until_a_replica_returns(Trio& trio) {
  trio.cluster.crash(kC);
  trio.cluster.run_for(3s);
  trio.cluster.crash(kA);
  trio.cluster.crash(kB);
  trio.world.start(kC);
  trio.cluster.run_for(3s);
  trio.cluster.expect_losses(kShard);
  trio.cluster.force_promotion(kShard, kC);
  wait_for_leader(trio.cluster, kC);
  trio.expect(trio.writer.write(kShard) == Errc::ok, "the forced primary writes alone");
  trio.world.start(kB);
  trio.cluster.run_until("B is in sync", 10s, [&] { return in_sync(trio.cluster, kB); });
  trio.cluster.crash(kB);
  trio.cluster.run_for(3s);
  trio.expect(trio.writer.write(kShard) == Errc::unavailable, "a write needs two copies again");
}

void both_replicas_have_hung_disks(Trio& trio) {
  for (const NodeId node : {kB, kC}) trio.world.set_sickness(node, {.hangs_until = trio.world.now() + 8s});
  trio.writer.write_for(7s);
  trio.expect(trio.cluster.newest_of(kShard).primary == kA, "the healthy primary stays");
}

template <std::uint32_t kNode, int kSyncMs>
void disk_is_slow(Trio& trio) {
  trio.world.set_sickness(NodeId{kNode}, {.sync_time = kSyncMs * 1ms});
  trio.writer.write_for(5s + kSyncMs * 1ms);  // a handover waits for the running sync
  trio.expect_at_most(trio.writer.write_for(15s).stalled, {});
  trio.expect_out(NodeId{kNode});
  const NodeId leader = trio.cluster.leader(kShard);
  const MemberStatus status = status_of(*trio.cluster.member(leader, kShard), trio.world.now_at(leader));
  trio.expect(status.problem.find("node-" + std::to_string(kNode)) != std::string::npos,
              "the status names the slow node");
}

/// Its first acknowledgement as a replica comes after it has forgotten that it was slow.
void slow_primary_returns_late(Trio& trio) {
  trio.world.set_sickness(kA, {.sync_time = 700ms});
  for (int step = 0; step < 100 && trio.cluster.newest_of(kShard).primary == kA; ++step)
    trio.writer.write_for(100ms);
  trio.world.set_sickness(kA, {.sync_time = 700ms, .hangs_until = trio.world.now() + 6s});
  trio.writer.write_for(4s);
  trio.expect_at_most(trio.writer.write_for(15s).stalled, {});
  trio.expect_out(kA);
}

/// A restart ends its probation, so the primary must find the fault again before it admits the replica.
void slow_replica_restarts(Trio& trio) {
  trio.world.set_sickness(kB, {.sync_time = 1500ms});
  trio.writer.write_for(5s);
  trio.cluster.crash(kB);
  trio.world.start(kB);
  trio.expect_at_most(trio.writer.write_for(15s).longest_stall, 1s);
  trio.expect_out(kB);
}

template <std::uint32_t kNode>
void disk_fills_up(Trio& trio) {
  const NodeId full{kNode};
  if (full != kA) {  // a small disk has room to spare too
    for (const auto& [node, volume] : trio.volumes) volume->capacity = std::uint64_t{48} << 20;
  }
  trio.volumes[full]->leave_free(std::uint64_t{64} << 10);
  trio.writer.write_for(8s);
  trio.expect_out(full);
  trio.cluster.crash(full);
  trio.world.start(full);
  trio.writer.write_for(5s);
  trio.expect_full_speed();
  trio.expect_out(full);
  trio.volumes[full]->foreign_bytes = 0;
  trio.await_all_in_sync();
  trio.writer.expect_no_loss();
}

void slow_replica_is_alone_in_its_zone(Trio& trio) {
  for (const char* node : {"node-1", "node-2"}) {
    rpc::Request request;
    request.type = rpc::Type::control;
    request.control =
        std::make_shared<const rpc::Control>(rpc::Control{rpc::ControlAction::set_zone, "", node, {"near"}});
    trio.world.ask(kA, std::move(request), [](const rpc::Reply&) {});
    trio.cluster.run_for(2s);
  }
  trio.world.set_sickness(kC, {.sync_time = 200ms});
  trio.writer.write_for(8s);
  trio.expect(in_sync(trio.cluster, kC), "the copies in sync span two zones");
}

void all_disks_are_slow(Trio& trio) {
  const std::uint64_t version = trio.cluster.newest()->version;
  for (const NodeId node : {kA, kB, kC}) trio.world.set_sickness(node, {.sync_time = 700ms});
  trio.writer.write_for(30s);
  trio.expect(trio.cluster.newest()->version == version, "nothing moves");
}

void follower_hangs(Trio& trio) {
  trio.world.set_sickness(kB, {.hangs_until = trio.world.now() + 6s});
  trio.expect_at_most(trio.writer.write_for(5s).longest_stall, 400ms);
  trio.expect_out(kB);
}

void follower_flaps(Trio& trio) {
  Duration stalled{};
  for (int round = 0; round < 20; ++round) {
    trio.world.freeze(kC, trio.world.now() + 1500ms);
    stalled += trio.writer.write_for(3s).stalled;
  }
  trio.expect_at_most(stalled, 1800ms);
  trio.expect_no_failover();
}

/// The nodes pause together at this interval. Returns whether C was in sync at some time.
bool returns_despite_pauses(Trio& trio, const std::vector<NodeId>& nodes, Duration pause, Duration interval,
                            Duration within) {
  for (const TimePoint end = trio.world.now() + within; trio.world.now() < end;) {
    for (const NodeId node : nodes) trio.world.freeze(node, trio.world.now() + pause);
    trio.writer.write_for(interval);
    if (in_sync(trio.cluster, kC)) return true;
  }
  return false;
}

void drop_c(Trio& trio) {
  trio.await_all_in_sync();
  trio.world.freeze(kC, trio.world.now() + 1500ms);
  trio.writer.write_for(1500ms);
  trio.expect_out(kC);
}

void probation_ends_on_a_starved_machine(Trio& trio) {
  drop_c(trio);
  trio.expect(returns_despite_pauses(trio, {kA, kB, kC}, 490ms, 800ms, 10s), "the replica returns");
}

void probation_ends_despite_rare_hiccups(Trio& trio) {
  for (int relapse = 0; relapse < 4; ++relapse) drop_c(trio);
  trio.expect(returns_despite_pauses(trio, {kC}, 700ms, 4s, 28s), "the replica returns");
}

/// For longer than any probation lasts on a healthy machine.
void slow_replica_stays_out(Trio& trio) {
  trio.world.set_sickness(kB, {.sync_time = 700ms});
  trio.writer.write_for(5s);
  trio.expect_at_most(trio.writer.write_for(30s).stalled, {});
  trio.expect_out(kB);
}

void primary_hangs(Trio& trio) {
  trio.world.set_sickness(kA, {.hangs_until = trio.world.now() + 12s});
  trio.expect_at_most(trio.writer.write_for(10s).longest_stall, 2500ms);
  trio.expect_out(kA);
}

void primary_hangs_briefly(Trio& trio) {
  const std::uint64_t version = trio.cluster.newest()->version;
  trio.world.set_sickness(kA, {.hangs_until = trio.world.now() + 1500ms});
  trio.writer.write_for(5s);
  trio.expect(trio.cluster.newest()->version == version, "nothing moves");
}

void slow_replica_is_needed(Trio& trio) {
  trio.world.set_sickness(kC, {.sync_time = 200ms});
  trio.writer.write_for(5s);
  trio.expect_out(kC);
  trio.cluster.crash(kB);
  trio.expect_at_most(trio.writer.write_for(10s).longest_stall, 2s);
  trio.expect(in_sync(trio.cluster, kC), "the slow replica is back in sync");
}

/// The slow node is then needed as a keeper and as a copy.
template <std::uint32_t kVictim, int kSyncMs>
void node_dies_beside_a_slow_disk(Trio& trio) {
  trio.world.set_sickness(kC, {.sync_time = kSyncMs * 1ms});
  trio.writer.write_for(5s + kSyncMs * 2ms);
  trio.expect_out(kC);
  trio.cluster.crash(NodeId{kVictim});
  trio.expect_slow_service(kSyncMs * 1ms);
  trio.expect_done(NodeId{kVictim} == kA ? kB : kA, zone_command());
}

void all_disks_sync_in_three_seconds(Trio& trio) {
  for (const NodeId node : {kA, kB, kC}) trio.world.set_sickness(node, {.sync_time = 3s});
  trio.expect_slow_service(3s, 150);  // the shards fail over one after the other, and some twice
  const std::string replica = "node-" + std::to_string(trio.cluster.newest_of(kShard).replicas.back().value);
  trio.expect_done(kA, {rpc::ControlAction::remove_copy, "shard-1", replica});
}

/// The restart frees some space, but not for long.
void nearly_full_replica_restarts(Trio& trio) {
  trio.volumes[kB]->leave_free(std::uint64_t{64} << 10);
  trio.writer.write_for(8s);
  trio.cluster.crash(kB);
  trio.volumes[kB]->foreign_bytes = 0;
  trio.volumes[kB]->leave_free(std::uint64_t{120} << 20);
  trio.world.start(kB);
  const std::uint64_t version = trio.cluster.newest()->version;
  trio.writer.write_for(6s);
  trio.expect_out(kB);
  trio.expect(trio.cluster.newest()->version == version, "the replica never joins");
  trio.cluster.crash(kC);
  trio.expect_slow_service({});
}

void handover_without_keepers(Trio& trio) {
  trio.cluster.crash(NodeId{4});
  trio.cluster.crash(NodeId{5});
  trio.cluster.hand_over(kShard, kA, kB);  // the primary has not noticed yet
  trio.expect_at_most(trio.writer.write_for(5s).longest_stall, 2500ms);
  trio.cluster.hand_over(kShard, kA, kB);
  trio.expect_at_most(trio.writer.write_for(3s).stalled, {});
  trio.expect(trio.cluster.report() && trio.cluster.report()->code == Errc::unavailable,
              "the handover fails");
  trio.world.start_all();
  trio.writer.write_for(3s);
  trio.expect(trio.cluster.leader(kShard) == kA, "the primary stays when the keepers return");
}

void promotion_without_keepers(Trio& trio) {
  trio.cluster.crash(NodeId{4});
  trio.cluster.crash(NodeId{5});
  trio.cluster.force_promotion(kShard, kB);
  trio.cluster.run_for(3s);
  trio.expect(trio.cluster.report() && trio.cluster.report()->code == Errc::unavailable,
              "the promotion fails");
  trio.expect_full_speed();
}

/// Whichever node leads gets a slow disk.
void fault_follows_the_primary(Trio& trio) {
  unsigned moves = 0;
  for (int round = 0; round < 5; ++round) {
    const NodeId primary = trio.cluster.newest_of(kShard).primary;
    for (const NodeId node : {kA, kB, kC})
      trio.world.set_sickness(node, {.sync_time = node == primary ? 200ms : 0ms});
    const TimePoint end = trio.world.now() + 4s + (moves < 2 ? 6s : 0s);
    while (trio.world.now() < end && trio.cluster.newest_of(kShard).primary == primary)
      trio.writer.write_for(1s);
    if (trio.cluster.newest_of(kShard).primary != primary) ++moves;
  }
  trio.expect(moves == 2, "the shard moves twice, not " + std::to_string(moves) + " times");
}

void any_sick_node_is_destroyed(Trio& trio) {
  Random& random = trio.cluster.random();
  if (random.chance(500'000)) trio.cluster.hand_over(kShard, kA, kB);
  trio.writer.write_for(random.between(Duration{1s}, Duration{3s}));
  trio.await_all_in_sync();
  const NodeId node{static_cast<std::uint32_t>(1 + random.below(3))};
  const std::array<Sickness, 4> all{kWrongMtu,
                                    {.time_per_byte = random.between(Duration{100us}, Duration{2ms})},
                                    {.sync_time = random.between(Duration{200ms}, Duration{3s})},
                                    {.hangs_until = trio.world.now() + 1h}};
  trio.world.set_sickness(node, all.at(random.below(all.size())));
  if (random.chance(500'000)) {
    trio.writer.write_for(random.between(Duration{100ms}, Duration{8s}));
  } else {
    trio.writer.write_for(20s);
    trio.expect_full_speed();
  }
  trio.destroy(node);
}

template <std::uint32_t kNode, std::uint64_t kFastPerMillion>
void disk_is_uneven(Trio& trio) {
  trio.world.set_sickness(NodeId{kNode}, {.sync_time = 180ms, .fast_syncs_per_million = kFastPerMillion});
  trio.writer.write_for(12s);
  trio.expect_full_speed();
  trio.expect_out(NodeId{kNode});
  trio.expect_verdict(trio.cluster.newest_of(kShard).primary, NodeId{kNode});
  trio.world.set_sickness(NodeId{kNode}, {});
  trio.await_all_in_sync();
}

/// A hiccup of the healthy replica is no reason to admit a full one, which would make the shard refuse
/// writes.
void full_replica_restarts_on_busy_machines(Trio& trio) {
  trio.volumes[kB]->leave_free(std::uint64_t{64} << 10);
  trio.writer.write_for(8s);
  trio.expect_out(kB);
  trio.cluster.crash(kB);
  trio.world.start(kB);
  const std::uint64_t version = trio.cluster.newest()->version;
  for (int hiccup = 0; hiccup < 5; ++hiccup) {
    trio.world.freeze(kC, trio.world.now() + 700ms);
    trio.writer.write_for(2s);
  }
  trio.expect(trio.cluster.newest()->version == version, "the full replica never joins");
  trio.expect_full_speed();
}

void idle_primary_hangs(Trio& trio) {
  trio.cluster.run_for(1s);
  trio.world.set_sickness(kA, {.hangs_until = trio.world.now() + 10s});
  trio.cluster.run_until("the shards leave the primary", 5s, [&] { return trio.leads_nothing(kA); });
  trio.expect_verdict(kA, kA, Ailment::hung_disk);
  trio.await_all_in_sync();
}

void shared_disk_hangs(Trio& trio) {
  trio.cluster.run_for(1s);
  const std::uint64_t version = trio.cluster.newest()->version;
  for (const NodeId node : {kA, kB, kC})
    trio.world.set_sickness(node, {.hangs_until = trio.world.now() + 8s});
  trio.cluster.run_for(7s);
  trio.expect(trio.cluster.leader(kShard) == kA && trio.cluster.newest()->version == version, "reads go on");
  trio.cluster.run_for(5s);
  trio.expect(trio.cluster.newest()->version == version, "nothing moves");
}

/// They share too few cores: most of the time, one of them is not running.
void starved_nodes_get_no_verdict(Trio& trio) {
  trio.cluster.run_for(1s);  // for the first probes
  Random& random = trio.cluster.random();
  const TimePoint end = trio.world.now() + 60s;
  std::vector<NodeId> waiting;  // a fair scheduler pauses each node once before it pauses any again
  for (TimePoint at = trio.world.now(); at < end;) {
    if (waiting.empty()) waiting = {kA, kB, kC};
    const NodeId node = waiting[random.below(waiting.size())];
    std::erase(waiting, node);
    const TimePoint until = at + random.between(Duration{10ms}, Duration{200ms});
    trio.world.at(at, [&world = trio.world, node, until] { world.freeze(node, until); });
    at = until + 20ms;
  }
  while (trio.world.now() < end) {
    trio.writer.write_for(1s);
    for (const NodeId node : {kA, kB, kC})
      trio.expect(trio.world.report_of(node).verdicts.empty(), "no node is called sick");
  }
  trio.expect_no_failover();
}

/// One node has a fault that only slows it. The second fault may stop a node, and may hit the same one.
void any_two_faults_at_once(Trio& trio) {
  trio.cluster.run_for(1s);  // for the first probes
  Random& random = trio.cluster.random();
  const NodeId first{static_cast<std::uint32_t>(1 + random.below(3))};
  const NodeId second{static_cast<std::uint32_t>(1 + random.below(3))};
  const std::array<Sickness, 3> mild{
      kLossyLink, {.sync_time = 200ms, .fast_syncs_per_million = 333'333}, {.sync_time = 350ms}};
  const Sickness slows = mild.at(random.below(mild.size()));
  trio.world.set_sickness(first, slows);
  trio.writer.write_for(random.between(Duration{100ms}, Duration{12s}));
  // Without another copy in sync, the loss of a primary needs an operator.
  trio.cluster.run_until("each shard has a replica in sync", 20s, [&] {
    return trio.every_shard([](const ShardInfo& shard) { return !shard.in_sync.empty(); });
  });
  Sickness other = first == second ? slows : Sickness{};
  const std::uint64_t kind = random.below(6);
  if (kind == 0) trio.cluster.crash(second);
  if (kind == 1) trio.stop(second);
  if (kind == 2) other.hangs_until = trio.world.now() + 1h;
  if (kind == 3) other.largest_message = kWrongMtu.largest_message;
  if (kind == 4) other.lost_per_million = kLossyLink.lost_per_million;
  if (kind == 5) other.sync_time = 300ms;
  trio.world.set_sickness(second, other);
  trio.writer.write_for(25s);
  if (first == second) trio.expect_full_speed();
  trio.expect_slow_writes(350ms);
  if (kind == 2) trio.cluster.crash(second);
  trio.world.heal();
  trio.writer.write_for(10s);
  trio.await_all_in_sync();
  trio.cluster.run_for(3s);
  trio.writer.expect_no_loss();
}

}  // namespace

const std::vector<Scenario>& sick_scenarios() {
  static const std::vector<Scenario> kAll = {
      on_trio<one_of_three_copies_takes_no_write>("one-of-three-copies-takes-no-write", 0),
      on_trio<forced_primary_writes_until_a_replica_returns>("forced-primary-writes-alone", 0),
      on_trio<both_replicas_have_hung_disks>("both-replicas-have-hung-disks", 0),
      on_trio<disk_is_slow<2, 200>>("follower-syncs-in-200-ms"),
      on_trio<disk_is_slow<2, 700>>("follower-syncs-in-700-ms"),
      on_trio<disk_is_slow<1, 200>>("primary-syncs-in-200-ms"),
      on_trio<disk_is_slow<1, 700>>("primary-syncs-in-700-ms"),
      on_trio<slow_primary_returns_late>("slow-primary-returns-late"),
      on_trio<slow_replica_restarts>("slow-replica-restarts"),
      on_trio<disk_fills_up<1>>("primary-leaves-a-full-disk"),
      on_trio<disk_fills_up<2>>("full-follower-is-left-out"),
      on_trio<slow_replica_is_alone_in_its_zone>("slow-replica-is-alone-in-its-zone"),
      on_trio<all_disks_are_slow>("all-disks-are-slow"),
      on_trio<follower_hangs>("follower-hangs"),
      on_trio<follower_flaps>("follower-flaps"),
      // With more threads the primary often resumes before the next write, and admits C at once.
      on_trio<probation_ends_on_a_starved_machine, true>("probation-ends-on-a-starved-machine"),
      on_trio<probation_ends_despite_rare_hiccups>("probation-ends-despite-rare-hiccups"),
      on_trio<slow_replica_stays_out>("slow-replica-stays-out"),
      on_trio<primary_hangs>("primary-hangs"),
      on_trio<primary_hangs_briefly>("primary-hangs-briefly"),
      on_trio<slow_replica_is_needed>("slow-replica-is-needed", 0),
      on_trio<node_dies_beside_a_slow_disk<1, 350>>("primary-dies-beside-350-ms-syncs"),
      on_trio<node_dies_beside_a_slow_disk<2, 350>>("replica-dies-beside-350-ms-syncs"),
      on_trio<node_dies_beside_a_slow_disk<1, 1000>>("primary-dies-beside-1-s-syncs"),
      on_trio<node_dies_beside_a_slow_disk<2, 1000>>("replica-dies-beside-1-s-syncs"),
      on_trio<node_dies_beside_a_slow_disk<1, 3000>>("primary-dies-beside-3-s-syncs"),
      on_trio<node_dies_beside_a_slow_disk<2, 3000>>("replica-dies-beside-3-s-syncs"),
      on_trio<all_disks_sync_in_three_seconds>("all-disks-sync-in-3-s"),
      on_trio<nearly_full_replica_restarts>("nearly-full-replica-restarts"),
      on_trio<handover_without_keepers>("handover-without-keepers", 0),
      on_trio<promotion_without_keepers>("promotion-without-keepers", 0),
      on_trio<fault_follows_the_primary>("fault-follows-the-primary"),
      on_trio<disk_is_uneven<2, 333'333>>("follower-is-unevenly-slow"),
      on_trio<disk_is_uneven<1, 333'333>>("primary-is-unevenly-slow"),
      on_trio<disk_is_uneven<2, 930'000>>("follower-is-rarely-slow"),
      on_trio<full_replica_restarts_on_busy_machines>("full-replica-restarts-on-busy-machines"),
      on_trio<idle_primary_hangs>("idle-primary-hangs"),
      on_trio<shared_disk_hangs>("shared-disk-hangs"),
      on_trio<starved_nodes_get_no_verdict>("starved-nodes-get-no-verdict"),
      on_trio<any_two_faults_at_once>("any-two-faults-at-once"),
      on_trio<any_sick_node_is_destroyed>("any-sick-node-is-destroyed"),
  };
  return kAll;
}

}  // namespace dkv::sim
