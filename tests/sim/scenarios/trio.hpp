// Three nodes that share three shards, a steady writer, and the checks of the scenarios of sick machines.
#pragma once

#include <algorithm>
#include <map>
#include <vector>

#include "messages/compat.hpp"
#include "tests/sim/clients/steady_writer.hpp"
#include "tests/sim/scenarios/failover_scenarios.hpp"
#include "tests/sim/scenarios/scenario_steps.hpp"

namespace dkv::sim {

inline constexpr Sickness kWrongMtu{.largest_message = 1'400};
inline constexpr Sickness kThinLink{.time_per_byte = 1ms};
inline constexpr Sickness kLossyLink{.lost_per_million = 100'000};

inline rpc::Control zone_command() { return {rpc::ControlAction::set_zone, "", "node-3", {"far"}}; }

struct Trio {
  explicit Trio(FailoverCluster& staged) : cluster(staged), world(staged.world()), writer(staged) {
    world.never_cut_checkpoints();
    for (const NodeId node : {kA, kB, kC}) volumes[node] = &world.mount(node, std::uint64_t{8} << 30);
    world.start_all();
    await_all_in_sync();
    healthy = writer.write_for(3s).writes;
  }

  template <class Predicate>
  bool every_shard(const Predicate& holds) {
    const TopologyPtr newest = cluster.newest();
    return std::ranges::all_of(newest->shards, holds);
  }
  void await_all_in_sync() {
    cluster.run_until("all copies are in sync", 20s, [&] {
      return every_shard([](const ShardInfo& shard) { return shard.in_sync.size() == 2; });
    });
  }
  void expect(bool holds, const std::string& what) {
    if (!holds) cluster.violated("expected that " + what);
  }
  void expect_at_most(Duration time, Duration most) {
    expect(time <= most, "writes stall for at most " + std::to_string(in_ms(most)) + " ms, not " +
                             std::to_string(in_ms(time)));
  }
  void expect_full_speed() {
    const std::uint64_t writes = writer.write_for(3s).writes;
    expect(4 * writes >= 3 * healthy,
           "about " + std::to_string(healthy) + " writes succeed, not " + std::to_string(writes));
  }
  void expect_out(NodeId node) {
    expect(every_shard([&](const ShardInfo& shard) {
             return shard.primary != node && shard.in_sync.size() == 1 && shard.in_sync.front() != node;
           }),
           "all shards run on the two healthy nodes");
  }
  void expect_no_failover() { expect(cluster.result().take_overs == 0, "no shard changes its primary"); }
  /// Every shard takes three writes in a row, when one step of the disk or link takes `delay`.
  void expect_slow_writes(Duration delay, int most_steps = 100) {
    writer.set_timeout(3s + 3 * delay);
    const TimePoint began = world.now();
    const TimePoint end = began + 15s + most_steps * delay;
    for (std::uint32_t written = 0; written < 9 && world.now() < end; cluster.run_for(40ms))
      written = writer.write(ShardId{1 + written % 3}) == Errc::ok ? written + 1 : 0;
    expect(world.now() < end, "the shards serve slowly");
  }
  void expect_slow_service(Duration delay, int most_steps = 100) {
    expect_slow_writes(delay, most_steps);
    writer.expect_no_loss();
  }
  /// Repeats the command. It may fail until the steward has measured the keepers.
  void expect_done(NodeId node, const rpc::Control& command) {
    for (int failures = 0, sent = 0; failures < 10 && sent < 60; ++sent) {
      rpc::Request request;
      request.type = rpc::Type::control;
      request.control = std::make_shared<const rpc::Control>(command);
      const auto answer = std::make_shared<std::optional<Error>>();
      world.ask(node, std::move(request), [answer](const rpc::Reply& reply) {
        const auto* error = std::get_if<Error>(&reply.body);
        *answer = error == nullptr ? Error{Errc::ok, {}} : *error;
      });
      cluster.run_until("the command is answered", 5s, [&] { return answer->has_value(); });
      if (!*answer || (*answer)->code == Errc::ok) return;
      const bool has_failed = !compat::step_in_progress(**answer);
      if (has_failed) ++failures;
      cluster.run_for(has_failed ? 1000ms : 200ms);  // the attempts must outlast a few slow syncs
    }
    expect(false, "the command is done");
  }
  bool leads_nothing(NodeId node) {
    return every_shard([&](const ShardInfo& shard) { return shard.primary != node; });
  }
  void expect_verdict(NodeId reporter, NodeId node, std::optional<Ailment> ailment = {}) {
    const std::vector<NodeVerdict> all = world.report_of(reporter).verdicts;
    expect(all.size() == 1 && all[0].node == node && (!ailment || all[0].ailment == *ailment),
           "node " + std::to_string(reporter.value) + " reports the fault, and no other");
  }
  void stop(NodeId node) {
    for (const ShardInfo& shard : world.topology().shards)
      world.tell({node, Role::router, {}}, {node, Role::member, shard.id}, Stopping{});
    cluster.run_for(2s);
    cluster.crash(node);
  }
  /// The machine is gone, with its disk.
  void destroy(NodeId node) {
    cluster.crash(node);
    world.wipe(node);
    writer.write_for(5s);
    expect_full_speed();
    writer.expect_no_loss();
  }

  FailoverCluster& cluster;
  SimWorld& world;
  SteadyWriter writer;
  std::map<NodeId, Volume*> volumes;
  std::uint64_t healthy = 0;
};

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
      .set_limits = [](NodeOptions& options) { options.log_retain_bytes = NodeOptions().log_retain_bytes; }};
}

}  // namespace dkv::sim
