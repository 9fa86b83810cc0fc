// Scripted runs of a cluster that heals itself. A, B and C hold the shards, and the other nodes start empty.
#include <algorithm>
#include <map>
#include <span>

#include "actors/store/disk_level.hpp"
#include "messages/compat.hpp"
#include "tests/sim/clients/steady_writer.hpp"
#include "tests/sim/runs/life.hpp"
#include "tests/sim/scenarios/failover_scenarios.hpp"
#include "tests/sim/scenarios/scenario_steps.hpp"
#include "topology/min_in_sync.hpp"
#include "topology/stand_ins.hpp"
#include "topology/zones.hpp"

namespace dkv::sim {

namespace {

constexpr NodeId kFirstSpare{4};
constexpr NodeId kSecondSpare{5};
constexpr Duration kHealAfter = 8s;

class HealingCluster {
 public:
  explicit HealingCluster(FailoverCluster& cluster) : cluster_(cluster), writer_(cluster) {
    settle(cluster);
    copies_ = wanted_copies(shard());
    order(rpc::ControlAction::set_healing, "", in_ms(kHealAfter));
    await("all shards are in sync", 10s, [&] { return is_at_rest(); });
    writer_.write_for(200ms);  // more than the log keeps
  }

  /// Sends a command to A until it ends, as the CLI does.
  void order(rpc::ControlAction action, const std::string& node = "", std::uint64_t amount = 0,
             Errc expected = Errc::ok) {
    rpc::Request request;
    request.type = rpc::Type::control;
    request.control = std::make_shared<const rpc::Control>(rpc::Control{action, "", node, {}, amount});
    Error error = compat::in_progress("");
    for (int sent = 0; sent < 30 && compat::step_in_progress(error); ++sent) {
      const rpc::Reply reply = ask(kA, request);
      error =
          std::holds_alternative<Error>(reply.body) ? std::get<Error>(reply.body) : Error{Errc::ok, "done"};
    }
    expect(error.code == expected, "a command ends as expected: " + error.message);
    cluster_.run_for(100ms);
  }

  /// Whether the node's status has such a task.
  bool reports(NodeId node, HealSubject subject, HealState state) {
    return std::ranges::any_of(
        tasks_of(node), [&](const HealTask& task) { return task.subject == subject && task.state == state; });
  }

  void await(const std::string& what, Duration most, const std::function<bool()>& holds) {
    for (Duration waited{}; waited < most && !holds(); waited += 100ms) cluster_.run_for(100ms);
    expect(holds(), what);
  }

  void expect(bool holds, const std::string& what) {
    if (holds) return;
    std::string text = "it does not hold that " + what;
    for (const NodeInfo& node : cluster_.world().topology().nodes) {
      if (!cluster_.world().is_up(node.id)) continue;
      for (const HealTask& task : tasks_of(node.id))
        text += "\n    " + node.name + ": " + name_of(task.subject) + " " + task.shard + " " + task.node +
                " " + task.target + " " + name_of(task.state) + " " + task.reason;
    }
    cluster_.violated(text);
  }

  /// Nothing is added, removed or moved while `script` runs.
  void expect_no_healing(const std::function<void()>& script) {
    const std::uint64_t layout = cluster_.newest()->layout;
    script();
    expect(cluster_.newest()->layout == layout, "the layout stays as it is");
  }

  /// Every shard has all its current copies on other nodes than these, and takes writes.
  void await_copies_without(const std::vector<NodeId>& lost, Duration most = 3 * kHealAfter) {
    await("every shard has all its copies", most, [&] {
      return all_shards([&](const ShardInfo& shard) {
        return has_all_copies(shard) && wanted_copies(shard) == copies_ &&
               cluster_.leader(shard.id) == shard.primary &&
               std::ranges::none_of(lost, [&](NodeId node) { return has_current_copy(shard, node); });
      });
    });
    expect(writer_.write_for(300ms).writes > 0, "the shards take writes");
  }

  /// Ends all faults. The stand-ins must then go, and the primaries go home.
  void recover() {
    cluster_.world().heal();
    await("the cluster is as the operator wanted it", 120s, [&] { return is_at_rest(); });
    cluster_.run_for(1s);
    writer_.expect_no_loss();
  }

  ShardInfo shard() { return cluster_.newest_of(kShard); }
  SteadyWriter& writer() { return writer_; }

 private:
  bool all_shards(const std::function<bool(const ShardInfo&)>& holds) {
    return std::ranges::all_of(cluster_.newest()->shards, holds);
  }

  bool is_at_rest() {
    return all_shards([&](const ShardInfo& one) {
      return one.replicas.size() + 1 == copies_ && copies_in_sync(one) == copies_ && one.home == NodeId{} &&
             cluster_.leader(one.id) == one.primary;
    });
  }

  rpc::Reply ask(NodeId node, const rpc::Request& request) {
    auto reply = std::make_shared<std::optional<rpc::Reply>>();
    cluster_.world().ask(node, request, [reply](rpc::Reply answer) { *reply = std::move(answer); });
    cluster_.run_until("the node answers", 5s, [&] { return reply->has_value(); });
    return reply->value_or(rpc::Reply{0, Error{Errc::unavailable, "no answer"}});
  }

  std::vector<HealTask> tasks_of(NodeId node) {
    rpc::Request request;
    request.type = rpc::Type::status;
    request.whole = request.with_disk = request.with_problems = request.reads_format_8 = true;
    const rpc::Reply reply = ask(node, request);
    const auto* status = std::get_if<NodeStatus>(&reply.body);
    return status != nullptr && status->healing ? status->healing->tasks : std::vector<HealTask>{};
  }

  FailoverCluster& cluster_;
  SteadyWriter writer_;
  std::size_t copies_ = 0;  // of each shard
};

void two_of_five_die_in_turn(FailoverCluster& cluster) {
  HealingCluster healing(cluster);
  cluster.crash(kA);
  healing.await_copies_without({kA});
  healing.expect(healing.reports(kB, HealSubject::keeper, HealState::blocked), "no node can take the seat");
  cluster.crash(kB);
  healing.await_copies_without({kA, kB});
  healing.recover();
  healing.expect(healing.shard().primary == kA && is_member(healing.shard(), kB),
                 "the placement is the first");
}

void restarts_move_no_copy(FailoverCluster& cluster) {
  HealingCluster healing(cluster);
  healing.expect_no_healing([&] {
    for (const NodeId node : {kC, kB, kA}) {
      cluster.crash(node);
      cluster.run_for(6s);
      cluster.world().start(node);
      healing.await_copies_without({});
    }
    healing.recover();
    for (const NodeInfo& node : cluster.world().topology().nodes) cluster.crash(node.id);
    cluster.world().start(kA);  // isolated
    cluster.run_for(2 * kHealAfter);
    healing.recover();
  });
}

/// C is never away, nor back, for as long as kHealAfter.
void flapping_node_keeps_its_stand_in(FailoverCluster& cluster) {
  HealingCluster healing(cluster);
  const auto flap = [&] {
    cluster.crash(kC);
    cluster.run_for(7s);
    cluster.world().start(kC);
    healing.await("C is in sync", 20s, [&] { return in_sync(cluster, kC); });
    cluster.run_for(3s);
  };
  for (int i = 0; i < 3; ++i) flap();
  healing.expect(pair_of(healing.shard(), kC) != nullptr, "C has a stand-in");
  healing.expect_no_healing(flap);
  healing.recover();
}

void stand_in_avoids_a_full_node(FailoverCluster& cluster) {
  Volume& volume = cluster.world().mount(kFirstSpare, 64 << 20);
  HealingCluster healing(cluster);
  volume.leave_free(1 << 20);
  cluster.crash(kC);
  healing.await("C gets a stand-in", 2 * kHealAfter, [&] { return !healing.shard().stand_ins.empty(); });
  healing.expect(is_member(healing.shard(), kSecondSpare), "it is on the node with free space");
  healing.recover();
}

/// The stand-in moves while another node can take it, and otherwise goes.
void stand_in_leaves_a_filling_disk(FailoverCluster& cluster) {
  cluster.world().never_cut_checkpoints();  // or the stand-in may stall, and count as failed
  Volume& first = cluster.world().mount(kFirstSpare, 1 << 30);
  Volume& second = cluster.world().mount(kSecondSpare, 1 << 30);
  const auto leave_one_part_in = [](Volume& volume, std::uint64_t parts) {
    volume.capacity = 20 * volume.node_bytes();
    volume.leave_free(volume.capacity / parts);
  };
  HealingCluster healing(cluster);
  cluster.crash(kC);
  healing.await_copies_without({kC, kSecondSpare});
  healing.writer().write_for(1s);  // the copy must be large enough to matter
  cluster.run_for(1s);
  leave_one_part_in(first, 6);
  healing.await("the stand-in has moved", 2 * kHealAfter,
                [&] { return !is_member(healing.shard(), kFirstSpare); });
  healing.expect(has_current_copy(healing.shard(), kSecondSpare), "its successor was in sync first");
  healing.expect_no_healing([&] { cluster.run_for(2 * kHealAfter); });
  leave_one_part_in(second, 10);
  healing.await("the stand-in has gone", kHealAfter, [&] { return healing.shard().stand_ins.empty(); });
  healing.expect_no_healing([&] { cluster.run_for(2 * kHealAfter); });
  healing.recover();
}

/// Both stand-ins are on the first spare node. C is no keeper.
void removal_prefers_a_better_place(FailoverCluster& cluster) {
  cluster.world().never_cut_checkpoints();  // or the stand-in may stall, and count as failed
  HealingCluster healing(cluster);
  healing.order(rpc::ControlAction::drain_node, "node-5");
  cluster.crash(kC);
  healing.await_copies_without({kC});
  healing.order(rpc::ControlAction::undrain_node, "node-5");
  healing.order(rpc::ControlAction::remove_node, "node-3");
  const CopyCounts copies = copies_by_node(*cluster.newest());
  healing.expect(copies == CopyCounts{{kA, 2}, {kB, 2}, {kFirstSpare, 1}, {kSecondSpare, 1}},
                 "each spare node has one copy");
  healing.recover();
}

void dead_stand_in_is_replaced(FailoverCluster& cluster) {
  HealingCluster healing(cluster);
  cluster.crash(kC);
  healing.await_copies_without({kC});
  cluster.crash(kFirstSpare);
  healing.await_copies_without({kC, kFirstSpare});
  healing.expect(!is_member(healing.shard(), kFirstSpare), "the dead stand-in is gone");
  healing.recover();
}

void stopped_shard_heals_in_an_outage(FailoverCluster& cluster) {
  HealingCluster healing(cluster);
  cluster.crash(kB);
  cluster.crash(kC);
  healing.await_copies_without({kB, kC}, 4 * kHealAfter);
  healing.recover();
}

/// Two of five nodes fail, and each of the two shards loses one copy.
void large_outage_holds_healing(FailoverCluster& cluster) {
  HealingCluster healing(cluster);
  healing.order(rpc::ControlAction::rebalance_copies);
  const TopologyPtr topology = cluster.newest();
  const auto only_in = [&](std::size_t index) {
    const std::vector<NodeId> nodes = members_of(topology->shards[index]);
    return *std::ranges::find_if(nodes,
                                 [&](NodeId node) { return !is_member(topology->shards[1 - index], node); });
  };
  healing.expect_no_healing([&] {
    cluster.crash(only_in(0));
    cluster.crash(only_in(1));
    cluster.run_for(3 * kHealAfter);
  });
  healing.expect(healing.reports(healing.shard().primary, HealSubject::copy, HealState::blocked),
                 "it says so");
  cluster.world().start(only_in(0));
  healing.await_copies_without({only_in(1)});
  healing.recover();
}

void pause_holds_healing_and_ends(FailoverCluster& cluster) {
  HealingCluster healing(cluster);
  cluster.crash(kC);
  for (int i = 0; i < 2; ++i) {  // the second pause starts the count again
    healing.order(rpc::ControlAction::pause_healing, "", 12'000);
    healing.expect_no_healing([&] { cluster.run_for(9s); });
  }
  healing.expect(healing.reports(kA, HealSubject::copy, HealState::stopped), "it says so");
  healing.await_copies_without({kC}, kHealAfter);
  healing.recover();
}

void drained_node_leads_nothing(FailoverCluster& cluster) {
  HealingCluster healing(cluster);
  healing.order(rpc::ControlAction::drain_node, "node-1");
  healing.order(rpc::ControlAction::drain_node, "node-4");
  cluster.crash(kC);
  healing.await_copies_without({kC, kFirstSpare});
  cluster.run_for(kHealAfter + 2s);
  healing.expect(healing.shard().primary != kA, "A leads nothing");
  healing.order(rpc::ControlAction::undrain_node, "node-1");
  healing.recover();
  healing.expect(healing.shard().primary == kA, "the primary has gone home");
}

void failover_sets_the_home(FailoverCluster& cluster) {
  HealingCluster healing(cluster);
  cluster.hand_over(kShard, kA, kB);
  cluster.run_for(2 * kHealAfter);
  healing.expect(healing.shard().primary == kB, "B still leads");
}

/// The keepers are the nodes 3 to 5.
void dead_keepers_seat_moves(FailoverCluster& cluster) {
  HealingCluster healing(cluster);
  for (const NodeId node : {kFirstSpare, kSecondSpare}) {
    cluster.crash(node);
    healing.await("the seat moves", 2 * kHealAfter, [&] { return !is_keeper(*cluster.newest(), node); });
    cluster.run_for(2s);
  }
  cluster.crash(kA);
  healing.await("a replica takes over", 10s, [&] { return cluster.leader(kShard) != NodeId{}; });
  healing.recover();
}

void dead_keeper_is_removed_without_a_successor(FailoverCluster& cluster) {
  HealingCluster healing(cluster);
  healing.expect_no_healing(
      [&] { healing.order(rpc::ControlAction::remove_node, "node-3", 0, Errc::bad_request); });
  cluster.crash(kC);
  healing.order(rpc::ControlAction::remove_node, "node-3", 0, Errc::bad_request);
  healing.expect(!is_member(healing.shard(), kC), "its copy has moved");
  cluster.crash(kB);
  healing.await_copies_without({kB, kC});
  healing.recover();
}

/// Two faults of any kind begin within the time that one takes to heal, and last.
void any_two_faults_heal(FailoverCluster& cluster) {
  HealingCluster healing(cluster);
  SimWorld& world = cluster.world();
  cluster.start_clients(2, 10, world.now() + 50s);
  healing.order(rpc::ControlAction::rebalance_copies);
  std::vector<NodeId> lost = shuffled_nodes(world.topology(), cluster.random());
  lost.resize(2);
  const TimePoint hangs_until = world.now() + 90s;
  for (const NodeId node : lost) {
    switch (cluster.random().below(4)) {
      case 0:
        cluster.cut_off(node, true);
        break;
      case 1:
        world.set_sickness(node, {.hangs_until = hangs_until});
        break;
      default:
        cluster.crash(node);
    }
    cluster.run_for(cluster.random().chance(300'000) ? Duration{}
                                                     : cluster.random().between(Duration{}, 2 * kHealAfter));
  }
  healing.await_copies_without(lost, 6 * kHealAfter);
  healing.await("the seats have moved", 2 * kHealAfter, [&] {
    return std::ranges::none_of(
        lost, [&](NodeId node) { return !world.is_up(node) && is_keeper(*cluster.newest(), node); });
  });
  healing.recover();
}

// ---- full disks. A and B hold the shards, and the other nodes start empty.

constexpr std::uint64_t kHealVolumeBytes = std::uint64_t{1} << 30;
constexpr std::uint64_t kFreeOnFullDisk = DiskLevel::kMostReservedBytes / 2;
/// It takes writes, but no full copy is dropped in its favor.
constexpr std::uint64_t kFreeOnLowDisk = DiskLevel::kMostReservedBytes + kScarceRoomBytes * 3 / 4;

/// Gives every node a disk of which another program can take any part.
class SharedDisks {
 public:
  explicit SharedDisks(FailoverCluster& cluster) {
    cluster.world().never_cut_checkpoints();  // or a stand-in may stall, and count as failed
    for (const NodeInfo& node : cluster.world().topology().nodes)
      volumes_[node.id] = &cluster.world().mount(node.id, kHealVolumeBytes);
  }

  void leave_free(NodeId node, std::uint64_t bytes) {
    volumes_.at(node)->foreign_bytes = 0;
    volumes_.at(node)->leave_free(bytes);
  }

 private:
  std::map<NodeId, Volume*> volumes_;
};

/// B leads one shard, and is the replica of the other.
void full_copy_gets_a_stand_in(FailoverCluster& cluster) {
  SharedDisks disks(cluster);
  HealingCluster healing(cluster);
  healing.expect_no_healing([&] {
    disks.leave_free(kB, kFreeOnFullDisk);
    cluster.run_for(kHealAfter - 1s);
  });
  healing.expect(healing.writer().write(kShard) == Errc::disk_full, "writes are refused at first");
  healing.expect(healing.reports(kA, HealSubject::copy, HealState::waiting), "it says so");
  healing.await_copies_without({kB});
  healing.expect_no_healing([&] {
    for (const NodeId node : {kA, kB, kC}) {
      cluster.crash(node);
      cluster.run_for(200ms);
      cluster.world().start(node);
      cluster.run_for(kHealAfter);
      healing.await_copies_without({kB});
    }
  });
  healing.recover();
}

void full_copy_obeys_heal_off(FailoverCluster& cluster) {
  SharedDisks disks(cluster);
  HealingCluster healing(cluster);
  healing.order(rpc::ControlAction::set_healing, "", 0);
  healing.expect_no_healing([&] {
    disks.leave_free(kB, kFreeOnFullDisk);
    cluster.run_for(3 * kHealAfter);
  });
  healing.expect(healing.reports(kA, HealSubject::copy, HealState::stopped), "it says so");
  healing.order(rpc::ControlAction::set_healing, "", in_ms(kHealAfter));
  healing.await_copies_without({kB});
  healing.recover();
}

/// B is never full, nor free, for as long as kHealAfter.
void hovering_disk_keeps_its_stand_in(FailoverCluster& cluster) {
  SharedDisks disks(cluster);
  HealingCluster healing(cluster);
  const auto hover = [&] {
    for (int round = 0; round < 4; ++round) {
      for (const std::uint64_t bytes : {kFreeOnFullDisk, kHealVolumeBytes}) {
        disks.leave_free(kB, bytes);
        healing.writer().write_for(5s);
      }
    }
  };
  hover();
  healing.expect(pair_of(healing.shard(), kB) != nullptr, "B has a stand-in");
  healing.expect_no_healing(hover);
  healing.recover();
}

/// Writes need two copies with space, so one node that has some is of no use.
void full_disks_heal_only_if_writes_resume(FailoverCluster& cluster) {
  SharedDisks disks(cluster);
  HealingCluster healing(cluster);
  healing.expect_no_healing([&] {
    for (const NodeId node : {kA, kB, kC, kFirstSpare}) disks.leave_free(node, kFreeOnFullDisk);
    cluster.run_for(2 * kHealAfter);
    disks.leave_free(kA, kFreeOnLowDisk);
    disks.leave_free(kC, kHealVolumeBytes);
    disks.leave_free(kFirstSpare, kFreeOnLowDisk);
    cluster.run_for(2 * kHealAfter);
  });
  healing.expect(healing.reports(kA, HealSubject::copy, HealState::blocked), "it says so");
  disks.leave_free(kFirstSpare, kHealVolumeBytes);
  healing.await_copies_without({kB});
  healing.expect_no_healing([&] { healing.writer().write_for(3 * kHealAfter); });
  healing.recover();
}

/// The stand-in's own disk fills, and the copy that it stands in for is still full.
void stand_in_for_a_full_copy_moves_on(FailoverCluster& cluster) {
  SharedDisks disks(cluster);
  HealingCluster healing(cluster);
  disks.leave_free(kB, kFreeOnFullDisk);
  healing.await_copies_without({kB, kFirstSpare});
  disks.leave_free(kC, kFreeOnFullDisk);
  healing.await_copies_without({kB, kC});
  healing.await("the full stand-in goes", 2 * kHealAfter, [&] { return !is_member(healing.shard(), kC); });
  healing.expect_no_healing([&] { healing.writer().write_for(2 * kHealAfter); });
  healing.recover();
}

/// Another program takes the last byte, so the primary cannot finish a write.
void primary_with_a_blocked_log_gets_a_stand_in(FailoverCluster& cluster) {
  HealingCluster healing(cluster);
  cluster.world().heal({{kA, Absence::full}});
  cluster.put(kA, "key-1", std::string(10'000, 'v'));
  healing.await_copies_without({kA});
  healing.recover();
}

/// Two shards outgrow their nodes, and then two larger spare nodes. The last two nodes have ample space, but
/// are drained at first. Which copies are left depends on the seed.
void shards_outgrow_their_disks(FailoverCluster& cluster) {
  constexpr std::uint64_t kSmallDiskBytes = 2 << 20;
  SimWorld& world = cluster.world();
  world.never_cut_checkpoints();  // or a stand-in may stall, and count as failed
  const std::vector<NodeInfo> nodes = world.topology().nodes;
  const std::vector<ShardInfo> shards = world.topology().shards;
  const std::span spares = std::span(nodes).last(4).first(2);
  const std::span ample = std::span(nodes).last(2);
  for (const NodeId node : members_of(shards.front())) world.mount(node, kSmallDiskBytes);
  for (const NodeInfo& node : spares)
    world.mount(node.id, 2 * kSmallDiskBytes + cluster.random().below(1 << 19));
  for (const NodeInfo& node : ample) world.mount(node.id, kHealVolumeBytes);
  HealingCluster healing(cluster);
  for (const NodeInfo& node : ample) healing.order(rpc::ControlAction::drain_node, node.name);
  SteadyWriter& writer = healing.writer();
  writer.set_value_bytes(8'000);
  for (int round = 0; round < 20 && writer.write_for(5 * kHealAfter).writes > 0;) ++round;
  healing.expect(writer.write(kShard) == Errc::disk_full, "puts are refused");

  const auto expect_two_copies_and_deletes = [&] {
    for (const ShardInfo& shard : shards) {
      healing.await("two copies are current, and deletes work", 2 * kHealAfter, [&] {
        return copies_in_sync(cluster.newest_of(shard.id)) >= 2 && writer.remove_one(shard.id) == Errc::ok;
      });
    }
  };
  expect_two_copies_and_deletes();
  for (const NodeInfo& node : spares) {
    cluster.crash(node.id);
    cluster.run_for(cluster.random().between(100ms, kHealAfter / 2));
    world.start(node.id);
    cluster.run_for(kHealAfter);
    expect_two_copies_and_deletes();
  }
  for (const NodeInfo& node : ample) healing.order(rpc::ControlAction::undrain_node, node.name);
  cluster.run_for(4 * kHealAfter);
  // A third stand-in fits only on the nearly full spare nodes, and refuses some puts until it is dropped.
  for (const ShardInfo& shard : shards) {
    bool has_resumed = false;
    healing.await("puts resume", 2 * kHealAfter,
                  [&] { return has_resumed = has_resumed || writer.write(shard.id) == Errc::ok; });
  }
  healing.recover();
}

/// Five nodes unless the keepers reach further.
Scenario healing_scenario(const char* name, void (*script)(FailoverCluster&), std::size_t shards = 1,
                          std::size_t first_keeper = 1, std::size_t keepers = 5) {
  return {.name = name,
          .script = script,
          .members = 3,
          .keepers = keepers,
          .first_keeper = first_keeper,
          .shards = shards,
          .spreads_slots = true,
          .shares_nodes = true,
          .spreads_primaries = true};
}

/// On four nodes, unless the three keepers begin later.
Scenario with_two_copies(const char* name, void (*script)(FailoverCluster&), std::size_t shards = 1,
                         std::size_t first_keeper = 2) {
  Scenario scenario = healing_scenario(name, script, shards, first_keeper, 3);
  scenario.members = 2;
  return scenario;
}

}  // namespace

const std::vector<Scenario>& heal_scenarios() {
  static const std::vector<Scenario> kAll = {
      healing_scenario("two-of-five-die-in-turn", two_of_five_die_in_turn, 3),
      healing_scenario("restarts-move-no-copy", restarts_move_no_copy),
      healing_scenario("flapping-node-keeps-its-stand-in", flapping_node_keeps_its_stand_in),
      healing_scenario("stand-in-avoids-a-full-node", stand_in_avoids_a_full_node),
      healing_scenario("stand-in-leaves-a-filling-disk", stand_in_leaves_a_filling_disk),
      healing_scenario("removal-prefers-a-better-place", removal_prefers_a_better_place, 2, 5, 1),
      healing_scenario("dead-stand-in-is-replaced", dead_stand_in_is_replaced),
      healing_scenario("large-outage-holds-healing", large_outage_holds_healing, 2),
      healing_scenario("stopped-shard-heals-in-an-outage", stopped_shard_heals_in_an_outage),
      healing_scenario("pause-holds-healing-and-ends", pause_holds_healing_and_ends),
      healing_scenario("drained-node-leads-nothing", drained_node_leads_nothing),
      healing_scenario("failover-sets-the-home", failover_sets_the_home),
      healing_scenario("dead-keepers-seat-moves", dead_keepers_seat_moves, 1, 3, 3),
      healing_scenario("dead-keeper-without-a-successor", dead_keeper_is_removed_without_a_successor),
      healing_scenario("any-two-faults-heal", any_two_faults_heal, 3, 3),
      with_two_copies("full-copy-gets-a-stand-in", full_copy_gets_a_stand_in, 2),
      with_two_copies("full-copy-obeys-heal-off", full_copy_obeys_heal_off),
      with_two_copies("hovering-disk-keeps-its-stand-in", hovering_disk_keeps_its_stand_in),
      with_two_copies("full-disks-heal-only-if-writes-resume", full_disks_heal_only_if_writes_resume),
      with_two_copies("stand-in-for-a-full-copy-moves-on", stand_in_for_a_full_copy_moves_on),
      with_two_copies("primary-with-a-blocked-log-gets-a-stand-in",
                      primary_with_a_blocked_log_gets_a_stand_in),
      with_two_copies("two-copies-outgrow-their-disks", shards_outgrow_their_disks, 2, 4),
      healing_scenario("three-copies-outgrow-their-disks", shards_outgrow_their_disks, 2, 3),
  };
  return kAll;
}

}  // namespace dkv::sim
