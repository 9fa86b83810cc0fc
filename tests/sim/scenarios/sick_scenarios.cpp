// Scripted runs of the rules G1 to G10 and C5. A leads three shards, and B and C follow. All times are
// virtual.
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

constexpr Sickness kWrongMtu{.largest_message = 1'400};
constexpr Sickness kThinLink{.time_per_byte = 1ms};
constexpr Sickness kLossyLink{.lost_per_million = 100'000};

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

void primary_behind_a_bad_link(Trio& trio, const Sickness& link) {
  trio.world.set_sickness(kA, link);
  trio.writer.write_for(15s);  // without probes, the three shards notice the fault one after the other
  trio.expect_full_speed();
  trio.expect_out(kA);
  trio.destroy(kA);
}
void primary_loses_large_packets(Trio& trio) { primary_behind_a_bad_link(trio, kWrongMtu); }
void primary_has_a_thin_link(Trio& trio) { primary_behind_a_bad_link(trio, kThinLink); }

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

rpc::Control zone_command() { return {rpc::ControlAction::set_zone, "", "node-3", {"far"}}; }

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
  trio.expect_slow_service(3s);
  const std::string replica = "node-" + std::to_string(trio.cluster.newest_of(kShard).replicas.back().value);
  trio.expect_done(kA, {rpc::ControlAction::remove_copy, "shard-1", replica});
}

void set_round_trips(Trio& trio, const std::vector<NodeId>& nodes, Duration time) {
  for (const NodeId node : nodes) {
    for (const NodeInfo& other : trio.world.topology().nodes) {
      trio.world.delay(node, other.id, time / 2);
      trio.world.delay(other.id, node, time / 2);
    }
  }
}

template <int kRoundTripMs>
void primary_dies_far_from_the_keepers(Trio& trio) {
  set_round_trips(trio, {NodeId{4}, NodeId{5}, NodeId{6}}, kRoundTripMs * 1ms);
  trio.cluster.run_for(5s);
  trio.cluster.crash(kA);
  trio.expect_slow_service(kRoundTripMs * 1ms / 2);
  trio.expect_done(kB, zone_command());
}

void node_dies_beside_a_slow_link(Trio& trio) {
  set_round_trips(trio, {kC}, 350ms);
  trio.writer.write_for(6s);
  trio.cluster.crash(kA);
  trio.expect_slow_service(350ms);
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

template <std::uint32_t kNode>
void node_loses_packets(Trio& trio) {
  const NodeId node{kNode};
  trio.enable_probes();
  trio.world.set_sickness(node, kLossyLink);
  trio.writer.write_for(15s);
  trio.expect_full_speed();
  trio.expect_out(node);
  trio.expect_verdict(node == kA ? trio.cluster.newest_of(kShard).primary : kC, node, Ailment::bad_link);
  if (node != kA) trio.expect_no_failover();
  trio.world.set_sickness(node, {});
  trio.await_all_in_sync();
}

void idle_primary_loses_packets(Trio& trio) {
  trio.enable_probes();
  trio.world.set_sickness(kA, kLossyLink);
  trio.cluster.run_until("the shards leave the primary", 40s, [&] { return trio.leads_nothing(kA); });
  trio.expect_verdict(kA, kA, Ailment::bad_link);
}

void all_nodes_lose_packets(Trio& trio) {
  trio.enable_probes();
  for (const NodeId node : {kA, kB, kC}) trio.world.set_sickness(node, kWrongMtu);
  trio.cluster.run_for(30s);
  const std::uint64_t version = trio.cluster.newest()->version;
  trio.cluster.run_for(60s);
  trio.expect(trio.cluster.newest()->version == version, "the shards come to rest");
}

/// Nobody writes, so the sick replica stays in sync, and it is the first one.
template <bool kIsPlanned>
void primary_ends_beside_a_wrong_mtu(Trio& trio) {
  trio.enable_probes();
  const NodeId sick = trio.cluster.newest_of(kShard).in_sync.front();
  const NodeId sound = sick == kB ? kC : kB;
  trio.world.set_sickness(sick, kWrongMtu);
  trio.world.delay(sound, kA, 20ms);
  trio.cluster.run_for(10s);
  trio.expect(in_sync(trio.cluster, sick), "a single bad link changes nothing");
  kIsPlanned ? trio.stop(kA) : trio.cluster.crash(kA);
  trio.cluster.run_until("the shards have moved", 5s, [&] { return trio.leads_nothing(kA); });
  trio.expect(trio.leads_nothing(sick), "the sound replica leads all shards");
}

void restarts_beside_a_wrong_mtu(Trio& trio) {
  trio.enable_probes();
  trio.world.set_sickness(kA, kWrongMtu);
  trio.cluster.run_for(15s);
  for (const NodeId node : {kB, kC}) {
    trio.stop(node);
    trio.world.start(node);
    trio.await_all_in_sync();
  }
  trio.writer.write_for(15s);
  trio.expect_full_speed();
  trio.expect_out(kA);
}

/// An operator insists, until G5 allows no further move.
void wrong_mtu_gets_the_shard_back(Trio& trio) {
  trio.enable_probes();
  trio.world.set_sickness(kA, kWrongMtu);
  for (int move = 0; move < 2; ++move) {
    trio.cluster.run_until("the shards leave the primary", 20s, [&] { return trio.leads_nothing(kA); });
    trio.await_all_in_sync();
    trio.cluster.run_for(1s);
    trio.cluster.hand_over(kShard, trio.cluster.newest_of(kShard).primary, kA);
    wait_for_leader(trio.cluster, kA);
  }
  trio.writer.write_for(15s);
  trio.expect_full_speed();
  trio.expect_out(kA);
}

/// B and C restart in turn, and C does not wait for B. So A leads, and logs a write that it cannot send.
void strand_a_write_on_a_wrong_mtu(Trio& trio) {
  trio.enable_probes();
  trio.stop(kB);
  trio.writer.write_for(1s);
  trio.world.set_sickness(kA, kWrongMtu);
  trio.world.start(kB);  // it cannot catch up
  trio.cluster.run_for(4s);
  trio.writer.set_timeout(20ms);
  for (const ShardInfo& shard : trio.world.topology().shards) trio.writer.write(shard.id);
  trio.writer.set_timeout(3s);
  trio.stop(kC);
  trio.writer.write_for(20s);
}

void expect_recovery_without(Trio& trio, NodeId sick) {
  trio.writer.write_for(25s);
  trio.expect_full_speed();
  trio.expect_out(sick);
  trio.writer.expect_no_loss();
}

void last_replica_of_a_wrong_mtu_restarts(Trio& trio) {
  strand_a_write_on_a_wrong_mtu(trio);
  trio.world.start(kC);
  expect_recovery_without(trio, kA);
}

void last_replica_of_a_wrong_mtu_stays_down(Trio& trio) {
  strand_a_write_on_a_wrong_mtu(trio);
  trio.cluster.run_for(5min);
  trio.writer.expect_no_loss();
}

/// Until C returns, nothing shows which end of the link is at fault.
template <std::uint32_t kNode>
void mtu_breaks_while_a_node_is_down(Trio& trio) {
  trio.enable_probes();
  trio.stop(kC);
  trio.writer.write_for(6s);
  trio.world.set_sickness(NodeId{kNode}, kWrongMtu);
  trio.writer.write_for(50s);
  const std::uint64_t version = trio.cluster.newest()->version;
  trio.writer.write_for(15s);
  trio.expect(trio.cluster.newest()->version == version, "the shards come to rest");
  trio.writer.expect_no_loss();
  trio.world.start(kC);
  expect_recovery_without(trio, NodeId{kNode});
}

void any_restarts_beside_a_wrong_mtu(Trio& trio) {
  trio.enable_probes();
  Random& random = trio.cluster.random();
  trio.world.set_sickness(kA, kWrongMtu);
  trio.cluster.run_for(random.between(Duration{4s}, Duration{15s}));
  const auto pass_time = [&](Duration most) {
    const Duration time = random.between(Duration{10ms}, most);
    if (random.chance(500'000)) return trio.cluster.run_for(time);
    trio.writer.write_for(time);
  };
  for (const NodeId node : {kB, kC, kB}) {
    random.chance(700'000) ? trio.stop(node) : trio.cluster.crash(node);
    pass_time(12s);
    trio.world.start(node);
    pass_time(random.chance(500'000) ? 200ms : 4000ms);
  }
  expect_recovery_without(trio, kA);
}

/// The link carries 2 Mbit/s, and clients write faster than that.
void thin_primary_beside_a_restart(Trio& trio) {
  trio.enable_probes();
  Random& random = trio.cluster.random();
  trio.writer.set_value_bytes(100'000);
  trio.writer.set_timeout(200ms);
  trio.stop(kC);
  trio.writer.write_for(random.between(Duration{100ms}, Duration{1s}));
  trio.world.set_sickness(kA, {.time_per_byte = 4us});
  trio.writer.write_for(random.between(Duration{10ms}, Duration{3s}));
  trio.world.start(kC);
  for (int step = 0; step < 100 && !trio.leads_nothing(kA); ++step) {
    for (const ShardInfo& shard : trio.world.topology().shards) {
      if (trio.cluster.newest_of(shard.id).primary == kA) trio.writer.write(shard.id);
    }
    trio.cluster.run_for(100ms);
  }
  trio.expect(trio.leads_nothing(kA), "healthy nodes lead all shards");
  trio.writer.set_value_bytes(2'000);
  trio.writer.set_timeout(3s);
  trio.writer.write_for(10s);
  trio.expect_full_speed();
  trio.writer.expect_no_loss();
}

/// A replica has just reported a slow sync, which seems to explain why it lags.
void mtu_breaks_on_busy_machines(Trio& trio) {
  trio.enable_probes();
  Random& random = trio.cluster.random();
  const std::uint64_t busy = 1 + random.below(3);
  const auto set_disks = [&](Duration sync_time) {
    if ((busy & 1) != 0) trio.world.set_sickness(kB, {.sync_time = sync_time});
    if ((busy & 2) != 0) trio.world.set_sickness(kC, {.sync_time = sync_time});
  };
  trio.world.set_sickness(kA, {.sync_time = 450ms});
  set_disks(450ms);
  trio.writer.write_for(random.between(Duration{500ms}, Duration{1500ms}));
  set_disks({});
  trio.world.set_sickness(kA, kWrongMtu);
  trio.writer.set_timeout(200ms);
  trio.writer.write_for(10s);
  trio.writer.set_timeout(3s);
  trio.destroy(kA);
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

void rpc_port_is_closed(Trio& trio) {
  trio.enable_probes();
  const std::uint64_t version = trio.cluster.newest()->version;
  trio.world.set_sickness(kA, {.has_closed_rpc = true});
  trio.cluster.run_for(10s);
  trio.expect_verdict(kB, kA, Ailment::closed_rpc);
  trio.expect(trio.cluster.newest()->version == version, "nothing moves");
}

/// They share too few cores: most of the time, one of them is not running.
void starved_nodes_get_no_verdict(Trio& trio) {
  trio.enable_probes();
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
  trio.enable_probes();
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

/// `first_keeper` 0 puts the keepers on other nodes, so that two copies can fail.
template <auto kScript, bool kHasOneThread = false>
Scenario on_trio(const char* name, std::size_t first_keeper = 1) {
  return {
      .name = name,
      .script =
          [](FailoverCluster& cluster) {
            if (kHasOneThread) cluster.world().use_one_thread();
            Trio trio(cluster);
            kScript(trio);
          },
      .members = 3,
      .first_keeper = first_keeper,
      .shards = 3,
      .spreads_slots = true,
      .shares_nodes = true,
      .resilience = true,
      .set_limits = [](NodeOptions& options) { options.log_retain_bytes = NodeOptions().log_retain_bytes; }};
}

Scenario with_large_values(Scenario scenario) {
  scenario.set_limits = [](NodeOptions& options) {
    const NodeOptions usual;
    options.copy.freeze_bytes = usual.copy.freeze_bytes;
    options.copy.freeze_log_bytes = usual.copy.freeze_log_bytes;
    options.copy.max_bytes = usual.copy.max_bytes;
    options.log_segment_bytes = std::uint64_t{1} << 20;
    options.log_retain_bytes = usual.log_retain_bytes;
  };
  return scenario;
}

}  // namespace

const std::vector<Scenario>& sick_scenarios() {
  static const std::vector<Scenario> kAll = {
      on_trio<one_of_three_copies_takes_no_write>("one-of-three-copies-takes-no-write", 0),
      on_trio<forced_primary_writes_until_a_replica_returns>("forced-primary-writes-alone", 0),
      on_trio<primary_loses_large_packets>("primary-loses-large-packets"),
      on_trio<primary_has_a_thin_link>("primary-has-a-thin-link"),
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
      on_trio<primary_dies_far_from_the_keepers<350>>("keepers-are-350-ms-away", 0),
      on_trio<primary_dies_far_from_the_keepers<1000>>("keepers-are-1-s-away", 0),
      on_trio<primary_dies_far_from_the_keepers<3000>>("keepers-are-3-s-away", 0),
      on_trio<node_dies_beside_a_slow_link>("primary-dies-beside-a-slow-link"),
      on_trio<nearly_full_replica_restarts>("nearly-full-replica-restarts"),
      on_trio<handover_without_keepers>("handover-without-keepers", 0),
      on_trio<promotion_without_keepers>("promotion-without-keepers", 0),
      on_trio<fault_follows_the_primary>("fault-follows-the-primary"),
      on_trio<disk_is_uneven<2, 333'333>>("follower-is-unevenly-slow"),
      on_trio<disk_is_uneven<1, 333'333>>("primary-is-unevenly-slow"),
      on_trio<disk_is_uneven<2, 930'000>>("follower-is-rarely-slow"),
      on_trio<node_loses_packets<1>>("primary-loses-packets"),
      on_trio<node_loses_packets<2>>("follower-loses-packets"),
      on_trio<primary_ends_beside_a_wrong_mtu<true>>("stop-beside-a-wrong-mtu"),
      on_trio<primary_ends_beside_a_wrong_mtu<false>>("crash-beside-a-wrong-mtu"),
      on_trio<idle_primary_loses_packets>("idle-primary-loses-packets"),
      on_trio<all_nodes_lose_packets>("all-nodes-lose-packets"),
      on_trio<restarts_beside_a_wrong_mtu>("restarts-beside-a-wrong-mtu"),
      on_trio<wrong_mtu_gets_the_shard_back>("wrong-mtu-gets-the-shard-back"),
      on_trio<last_replica_of_a_wrong_mtu_restarts>("last-replica-of-a-wrong-mtu-restarts"),
      on_trio<last_replica_of_a_wrong_mtu_stays_down>("last-replica-of-a-wrong-mtu-stays-down"),
      on_trio<mtu_breaks_while_a_node_is_down<1>>("primary-mtu-breaks-beside-a-dead-node"),
      on_trio<mtu_breaks_while_a_node_is_down<2>>("replica-mtu-breaks-beside-a-dead-node"),
      on_trio<any_restarts_beside_a_wrong_mtu>("any-restarts-beside-a-wrong-mtu"),
      with_large_values(on_trio<thin_primary_beside_a_restart>("thin-primary-beside-a-restart")),
      on_trio<mtu_breaks_on_busy_machines>("mtu-breaks-on-busy-machines"),
      on_trio<full_replica_restarts_on_busy_machines>("full-replica-restarts-on-busy-machines"),
      on_trio<idle_primary_hangs>("idle-primary-hangs"),
      on_trio<shared_disk_hangs>("shared-disk-hangs"),
      on_trio<rpc_port_is_closed>("rpc-port-is-closed"),
      on_trio<starved_nodes_get_no_verdict>("starved-nodes-get-no-verdict"),
      on_trio<any_two_faults_at_once>("any-two-faults-at-once"),
      on_trio<any_sick_node_is_destroyed>("any-sick-node-is-destroyed"),
  };
  return kAll;
}

}  // namespace dkv::sim
