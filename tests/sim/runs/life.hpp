// A simulated life of a cluster: clients that write, delete, read and scan while something happens to it
// every now and then; then everything heals, and what must hold is checked. Which cluster that is and what
// happens to it is in a RunPlan; the faults that need no state are here. Everything follows from the seed.
#pragma once

#include <cstdint>
#include <functional>
#include <set>

#include "actors/keeper/keeper_file.hpp"
#include "tests/sim/clients/backups.hpp"
#include "tests/sim/clients/lease_users.hpp"
#include "tests/sim/clients/transactors.hpp"
#include "tests/sim/runs/failover_cluster.hpp"

namespace dkv::sim {

struct FailoverOptions {
  std::uint64_t seed = 1;
  Duration length = 60s;
  bool causes_faults = true;
  bool watches = false;                        // with clients who watch, too
  bool repeats = false;                        // with clients who send writes again, and read by sessions
  bool types = false;                          // values have types
  bool backups = false;                        // with a continuous backup
  bool scans = true;                           // and with clients who scan
  bool moves = true;                           // slots go from shard to shard
  std::function<void(NodeOptions&)> breaks{};  // a rule, to see that it would be noticed
  backup::Rules backup_rules{};
  bool slow_reads = false;    // the stores are mostly not cached
  bool transactions = false;  // with clients who run them, and faults that aim at their messages
  bool upgraded = false;      // it begins with the data of an earlier release, until Fault::upgrade
  bool leases = false;        // with clients who use leases, locks and waits
  bool prints_log = false;
  bool begins_raised = false;  // its first version stands for the time, as outside the simulator (B11)
};

class Life {
 public:
  using MakeTopology = TopologyPtr (*)(Random& random);

  /// `rest`: how long it may take until all serves again, when nothing happens any more.
  Life(const FailoverOptions& options, MakeTopology make_topology, Duration rest);

  /// Starts the nodes and the clients, and calls `cause_fault` with random nodes until is_over().
  void run(std::function<void(NodeId)> cause_fault);
  /// Ends all faults, and runs the final checks.
  void finish();

  void crash(NodeId node);
  void crash_all();
  /// As SIGTERM does. The node starts again later.
  void stop(NodeId node);
  void start_later(NodeId node);
  void freeze(NodeId node);
  void partition(NodeId a, NodeId b);
  void isolate(NodeId node);
  void fill_disks(NodeId node);
  void hand_over();
  void sicken(NodeId node, const Sickness& sickness, TimePoint until);

  /// Nothing is under way that could change who is in sync: so the register's newest is what all know.
  bool is_at_rest();
  /// What a node's keeper has on disk; nullptr without one that runs.
  const KeeperState* keeper_of(NodeId node);

  bool is_over() const { return world_.now() >= troubles_end_; }
  NodeId any_node();
  Random& random() { return world_.random(); }
  template <class All>
  const auto& one_of(const All& all) {
    return all[random().below(all.size())];
  }
  FailoverCluster& cluster() { return cluster_; }

  std::set<NodeId> kept_down;  // start_later() leaves them alone
  bool in_episode = false;     // a fault of several steps holds back all others

 private:
  NetworkFaults random_faults();
  void set_system_clock(NodeId node);
  void set_clocks();
  void cause_troubles();
  void end_when_stopped(NodeId node, std::uint64_t generation, TimePoint deadline);
  void move_slots();
  void disturb_move();
  void restart_move(const Topology& topology, const ShardInfo& source, NodeId destination);
  void pause_watcher();
  void disturb_transactions();

  FailoverOptions options_;
  Random setup_;
  TopologyPtr topology_;
  FailoverCluster cluster_;
  SimWorld& world_;
  std::optional<Transactors> transactors_;
  std::optional<LeaseUsers> lease_users_;
  std::optional<Backups> backups_;
  std::function<void(NodeId)> cause_fault_;
  Duration rest_;
  TimePoint end_;
  TimePoint troubles_end_;
};

/// Of the topology that it has accepted; 0: of none.
std::uint64_t accepted_version(const KeeperState& keeper);
/// Shards' slots, by their weight.
void place_slots(Topology& topology);
/// The topology's nodes, in any order.
std::vector<NodeId> shuffled_nodes(const Topology& topology, Random& random);
/// Three to five nodes, and shards on random ones. `replicas` draws each shard's number from that of the nodes.
std::shared_ptr<Topology> small_topology(Random& random, std::uint64_t min_shards, std::uint64_t max_shards,
                                         const std::function<std::size_t(std::size_t nodes)>& replicas);

}  // namespace dkv::sim
