// Links that are slow or thin, or lose packets (G2, G7, G8, G10). A leads three shards, and B and C follow.
#include <algorithm>
#include <vector>

#include "tests/sim/clients/lease_client.hpp"
#include "tests/sim/scenarios/trio.hpp"

namespace dkv::sim {

namespace {

void primary_behind_a_bad_link(Trio& trio, const Sickness& link) {
  trio.world.set_sickness(kA, link);
  trio.writer.write_for(15s);  // without probes, the three shards notice the fault one after the other
  trio.expect_full_speed();
  trio.expect_out(kA);
  trio.destroy(kA);
}
void primary_loses_large_packets(Trio& trio) { primary_behind_a_bad_link(trio, kWrongMtu); }
void primary_has_a_thin_link(Trio& trio) { primary_behind_a_bad_link(trio, kThinLink); }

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

template <std::uint32_t kNode>
void node_loses_packets(Trio& trio) {
  const NodeId node{kNode};
  trio.cluster.run_for(1s);  // for the first probes
  trio.world.set_sickness(node, kLossyLink);
  trio.writer.write_for(15s);
  trio.expect_full_speed();
  trio.expect_out(node);
  const NodeId reporter = node == kA ? trio.cluster.newest_of(kShard).primary : kC;
  // The verdict lapses for a moment when several probes in a row pass.
  trio.cluster.run_until("a verdict", 15s, [&] { return !trio.world.report_of(reporter).verdicts.empty(); });
  trio.expect_verdict(reporter, node, Ailment::bad_link);
  if (node != kA) trio.expect_no_failover();
  trio.world.set_sickness(node, {});
  trio.await_all_in_sync();
}

void idle_primary_loses_packets(Trio& trio) {
  trio.cluster.run_for(1s);  // for the first probes
  trio.world.set_sickness(kA, kLossyLink);
  trio.cluster.run_until("the shards leave the primary", 40s, [&] { return trio.leads_nothing(kA); });
  trio.expect_verdict(kA, kA, Ailment::bad_link);
}

void all_nodes_lose_packets(Trio& trio) {
  trio.cluster.run_for(1s);  // for the first probes
  for (const NodeId node : {kA, kB, kC}) trio.world.set_sickness(node, kWrongMtu);
  trio.cluster.run_for(30s);
  const std::uint64_t version = trio.cluster.newest()->version;
  trio.cluster.run_for(60s);
  trio.expect(trio.cluster.newest()->version == version, "the shards come to rest");
}

/// Nobody writes, so the sick replica stays in sync, and it is the first one.
template <bool kIsPlanned>
void primary_ends_beside_a_wrong_mtu(Trio& trio) {
  trio.cluster.run_for(1s);  // for the first probes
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
  trio.cluster.run_for(1s);  // for the first probes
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
  trio.cluster.run_for(1s);  // for the first probes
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
  trio.cluster.run_for(1s);  // for the first probes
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

/// A known limit. A's own link is sound, but B and C lose its large probes and then go down.
void sound_primary_waits_for_its_last_replica(Trio& trio) {
  trio.cluster.run_for(1s);  // for the first probes
  trio.cluster.run_for(3s);
  trio.world.set_sickness(kB, kWrongMtu);
  trio.world.set_sickness(kC, kWrongMtu);
  trio.cluster.run_until("both probes are lost", 5s,
                         [&] { return trio.world.links_without_large_probes(kA) == 2; });
  trio.stop(kB);
  trio.cluster.crash(kC);
  trio.writer.write_for(20s);
  trio.expect(in_sync(trio.cluster, kC) && trio.cluster.leader(kShard) == NodeId{}, "A waits for C");
  trio.world.set_sickness(kB, {});
  trio.world.start(kB);
  trio.writer.write_for(15s);
  trio.expect_full_speed();
  trio.writer.expect_no_loss();
}

/// Until C returns, nothing shows which end of the link is at fault.
template <std::uint32_t kNode>
void mtu_breaks_while_a_node_is_down(Trio& trio) {
  trio.cluster.run_for(1s);  // for the first probes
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
  trio.cluster.run_for(1s);  // for the first probes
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
  trio.cluster.run_for(1s);  // for the first probes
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
  trio.cluster.run_for(1s);  // for the first probes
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

void rpc_port_is_closed(Trio& trio) {
  trio.cluster.run_for(1s);  // for the first probes
  const std::uint64_t version = trio.cluster.newest()->version;
  trio.world.set_sickness(kA, {.has_closed_rpc = true});
  trio.cluster.run_for(10s);
  trio.expect_verdict(kB, kA, Ailment::closed_rpc);
  trio.expect(trio.cluster.newest()->version == version, "nothing moves");
}

/// TCP repeats a lost SYN after a second.
constexpr Sickness kLostSyn{.subscribe_time = 1s};

void expect_no_stall(Trio& trio) {
  trio.expect_at_most(trio.writer.write_for(2s).longest_stall, 240ms);
  trio.expect(trio.every_shard([](const ShardInfo& shard) { return shard.in_sync.size() == 2; }),
              "all copies are in sync");
}

void restart_c_with(Trio& trio, const Sickness& sickness) {
  trio.stop(kC);
  trio.writer.write_for(1s);
  trio.world.set_sickness(kC, sickness);
  trio.world.start(kC);
}

void restarted_replica_subscribes_late(Trio& trio) {
  restart_c_with(trio, kLostSyn);
  trio.await_all_in_sync();
  expect_no_stall(trio);
}

void replica_subscribes_late_to_a_new_primary(Trio& trio) {
  trio.world.set_sickness(kC, kLostSyn);
  trio.cluster.hand_over(kShard, kA, kB);
  wait_for_leader(trio.cluster, kB);
  expect_no_stall(trio);
}

void replica_never_subscribes(Trio& trio) {
  restart_c_with(trio, {.subscribe_time = 1h});
  trio.writer.write_for(8s);
  trio.expect_full_speed();
  trio.expect_out(kC);
  trio.cluster.crash(kC);
}

/// L6. B returns while its drop is undecided. A can commit again, but still refuses renewals.
void lease_outlasts_the_drop_of_the_last_replica(Trio& trio) {
  trio.cluster.run_for(1s);  // for the first probes
  trio.stop(kC);
  trio.world.set_sickness(kB, kWrongMtu);
  trio.cluster.run_for(5s);
  LeaseClient holder(trio.cluster);
  holder.grant(8s, std::string(LeaseHistory::kKeys) + "1");
  trio.cluster.run_for(200ms);  // B has the whole log until the first renewal, so A does not give way
  for (const Keeper& keeper : trio.world.topology().keepers)
    trio.world.set_sickness(keeper.node, {.hangs_until = trio.world.now() + 10s});
  trio.world.cut(kB, kA, true);
  trio.cluster.run_for(1200ms);
  trio.world.cut(kB, kA, false);
  trio.cluster.run_for(9s);
  trio.world.heal();
  trio.await_all_in_sync();
  trio.cluster.run_for(5s);
  trio.expect(holder.has_lease(), "the holder keeps its lease");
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

const std::vector<Scenario>& link_scenarios() {
  static const std::vector<Scenario> kAll = {
      on_trio<primary_loses_large_packets>("primary-loses-large-packets"),
      on_trio<primary_has_a_thin_link>("primary-has-a-thin-link"),
      on_trio<primary_dies_far_from_the_keepers<350>>("keepers-are-350-ms-away", 0),
      on_trio<primary_dies_far_from_the_keepers<1000>>("keepers-are-1-s-away", 0),
      on_trio<primary_dies_far_from_the_keepers<3000>>("keepers-are-3-s-away", 0),
      on_trio<node_dies_beside_a_slow_link>("primary-dies-beside-a-slow-link"),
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
      on_trio<sound_primary_waits_for_its_last_replica>("sound-primary-waits-for-its-last-replica", 0),
      on_trio<mtu_breaks_while_a_node_is_down<1>>("primary-mtu-breaks-beside-a-dead-node"),
      on_trio<mtu_breaks_while_a_node_is_down<2>>("replica-mtu-breaks-beside-a-dead-node"),
      on_trio<any_restarts_beside_a_wrong_mtu>("any-restarts-beside-a-wrong-mtu"),
      with_large_values(on_trio<thin_primary_beside_a_restart>("thin-primary-beside-a-restart")),
      on_trio<mtu_breaks_on_busy_machines>("mtu-breaks-on-busy-machines"),
      on_trio<rpc_port_is_closed>("rpc-port-is-closed"),
      on_trio<restarted_replica_subscribes_late>("restarted-replica-subscribes-late"),
      on_trio<replica_subscribes_late_to_a_new_primary>("replica-subscribes-late-to-a-new-primary"),
      on_trio<replica_never_subscribes>("replica-never-subscribes"),
      on_trio<lease_outlasts_the_drop_of_the_last_replica>("lease-outlasts-the-drop-of-the-last-replica", 0),
  };
  return kAll;
}

}  // namespace dkv::sim
