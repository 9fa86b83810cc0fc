// A simulated cluster that heals itself, with clients, and with all that must hold in one: what clients are
// told is linearizable, no two members of a shard hold a lease at once, epochs never go back, what a replica
// shows is what was committed, and when all is healed everything converges. Faults are whoever drives it to
// cause: at random (random_run) or by a script (failover_scenarios).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "gateway/recovery/backup/rules.hpp"
#include "tests/linearizability/history.hpp"
#include "tests/sim/checks/heal_check.hpp"
#include "tests/sim/checks/kept_copies.hpp"
#include "tests/sim/checks/lease_history.hpp"
#include "tests/sim/checks/prefix_check.hpp"
#include "tests/sim/checks/repair_check.hpp"
#include "tests/sim/clients/repeaters.hpp"
#include "tests/sim/clients/replica_reads.hpp"
#include "tests/sim/clients/scanners.hpp"
#include "tests/sim/clients/transaction_client.hpp"
#include "tests/sim/clients/watchers.hpp"
#include "tests/sim/world/sim_world.hpp"

namespace dkv::sim {

/// By how much a node's clock may run fast or slow in these simulations, and what the product is good for:
/// two clocks drift apart by twice this.
inline constexpr std::uint64_t kDriftBoundPpm = 10'000;

struct FailoverResult {
  std::uint64_t trace_hash = 0;
  std::uint64_t acknowledged_writes = 0;
  std::uint64_t reads = 0;
  std::uint64_t replica_reads = 0;
  std::uint64_t atomic_batches = 0;  // done
  std::uint64_t transactions = 0;    // across shards, done
  std::uint64_t conditions_held = 0;
  std::uint64_t types_read = 0;
  std::uint64_t conditions_failed = 0;
  std::uint64_t unknown_outcomes = 0;
  std::uint64_t refused_for_room = 0;  // writes, while a disk was full
  std::uint64_t faults = 0;
  std::uint64_t epochs = 0;      // begun
  std::uint64_t take_overs = 0;  // of them, by another node
  std::uint64_t hand_overs = 0;  // asked for by an operator, and done
  std::uint64_t moves = 0;       // of slots, from one shard to another, done
  std::uint64_t refusals = 0;    // of requests, for any reason that a fault would explain
  Duration longest_wait{};       // for an answer
  std::uint64_t wiped = 0;       // nodes that lost their folders, or parts of them
  std::uint64_t set_back = 0;    // nodes that got an older copy of theirs
  std::uint64_t commands = 0;    // that changed the layout, and were carried out
  std::uint64_t removed = 0;     // nodes
  std::uint64_t shards_removed = 0;
  std::uint64_t copies = 0;         // of whole shards, begun by a replica
  std::uint64_t watched = 0;        // events that watchers were told of
  std::uint64_t resumed = 0;        // watches
  std::uint64_t gaps = 0;           // that watchers were told of
  std::uint64_t named_writes = 0;   // by repeaters
  std::uint64_t repeated = 0;       // their attempts beyond the first
  std::uint64_t session_reads = 0;  // answered
  std::uint64_t pages = 0;          // of linearizable scans
  std::uint64_t replica_pages = 0;
  std::uint64_t scans = 0;            // to their end
  std::uint64_t scans_continued = 0;  // of them, at another primary
  std::uint64_t restore_points = 0;
  std::uint64_t chains_restarted = 0;  // by backups
  std::uint64_t page_loads = 0;
  std::uint64_t damaged = 0;        // stores
  std::uint64_t rebuilds = 0;       // copies that were set aside
  std::uint64_t damage_undone = 0;  // by an operator, because no sound copy was in sync
  std::uint64_t expired_leases = 0;
  std::uint64_t locked_updates = 0;
  std::uint64_t fenced_out = 0;         // writes with an old token
  std::uint64_t queued_hand_overs = 0;  // waiters that had to let another one go first
  std::uint64_t woken_reads = 0;
  std::uint64_t forks = 0;  // rollbacks and forced promotions of a random run
  bool is_ordinary = false;  // it needed no operator, so it had to serve without some nodes and leave nothing
  bool was_upgraded = false;
  std::set<std::string> exceptions;  // the known limits that the checks met
  std::vector<std::string> violations;
};

class FailoverCluster {
 public:
  FailoverCluster(std::uint64_t seed, TopologyPtr topology, const NodeOptions& options);

  SimWorld& world() { return world_; }
  Random& random() { return world_.random(); }
  const FailoverResult& result() const { return result_; }
  FailoverResult& result() { return result_; }
  const linear::History& history() const { return history_; }
  const PrefixCheck& logs() const { return prefixes_; }
  /// Those of the backup command. The nodes' rules are in NodeOptions.
  backup::Rules& backup_rules() { return backup_rules_; }
  bool is_weak(ShardId shard) const;
  void violated(std::string what);
  /// The checks assume one history. After this call, violated() ignores what they find.
  void end_checks() { is_checking_ = false; }
  void run_for(Duration time) { world_.run_until(world_.now() + time); }
  /// Until `what` holds, looking every millisecond; a violation when it does not within `most`.
  void run_until(const std::string& what, Duration most, const std::function<bool()>& holds);

  // Who has which part.

  MemberActor* member(NodeId node, ShardId shard);
  /// The member of that shard which holds a lease, or zero.
  NodeId leader(ShardId shard);
  /// The newest that any member knows.
  TopologyPtr newest();
  ShardInfo newest_of(ShardId shard) { return *newest()->find_shard(shard); }
  std::string say_status(NodeId node, Actor& member);

  // Processes and their folders.

  /// Ends a node's process, and remembers what its folders have.
  void crash(NodeId node);
  /// From now on a node of whose members each has failed ends, and is started again.
  void supervise();
  void damage(NodeId node, ShardId shard, const StoreDamage& damage);
  KeptCopies& kept() { return kept_; }

  // Clients: each asks one thing after the other until `until`.

  void start_clients(std::size_t clients, std::size_t keys, TimePoint until);
  /// Clients who watch, until the end.
  void start_watchers(std::size_t watchers, std::uint64_t seed);
  Watchers& watchers() { return *watchers_; }
  /// Values that they write have types from now on, which reads must tell.
  void give_types() { has_types_ = true; }
  /// Clients who send their writes until they are answered, until then.
  void start_repeaters(std::size_t repeaters, std::uint64_t seed, TimePoint until);
  /// Clients who scan what start_clients()'s write, and these keys of transactions, until then.
  void start_scanners(std::size_t scanners, std::uint64_t seed, TimePoint until,
                      std::vector<std::string> transaction_keys = {});
  TransactionClient& transactions() { return transactions_; }
  LeaseHistory& leases() { return leases_; }
  /// One operation at one node, whose outcome counts as any client's.
  void put(NodeId node, const std::string& key, const std::string& value);
  void get(NodeId node, const std::string& key);
  void remove(NodeId node, const std::string& key);
  /// Writes a key that is never written again, so that nothing hides its loss. Returns the key. `ttl`: zero
  /// for none.
  std::string put_new_key(Duration ttl = {});

  // What an operator does.

  void hand_over(ShardId shard, NodeId from, NodeId to);
  void force_promotion(ShardId shard, NodeId node);
  /// Some slots of a shard are to go to another one that keeps its records alike; or all moves are to stop.
  void move_slots();
  void move_all(ShardId from, ShardId to);
  /// Proposes where slots are to be, at that node. Does nothing if it is down, or `goal` names a removed
  /// shard.
  void set_goal(const SlotMap& goal, NodeId node);
  /// The last answer to either.
  const std::optional<ControlReport>& report() const { return report_; }
  /// From now on what was acknowledged may be lost, for an operator said so.
  void expect_losses(ShardId shard) { lossy_.insert(shard); }
  /// The shard's next epoch may be lower, because its raised ones are on volumes that are away.
  void forget_epochs(ShardId shard) { led_.erase(shard); }

  void set_cut(NodeId a, NodeId b, bool there, bool back, bool is_cut);
  /// To and from every other node.
  void cut_off(NodeId node, bool is_cut);

  /// Heals all, lets it come to rest, and judges everything. Once.
  void finish(Duration rest = 16s);

 private:
  void watch(const Envelope& envelope);
  void learn(const TopologyPtr& topology);
  void place(const SlotMap& goal, std::uint64_t expected, NodeId node);
  bool has_failed(NodeId node);
  void check_leases();
  void check_prefixes();
  void note_epoch(ShardId shard, NodeId node, Epoch epoch);
  void schedule_client(std::size_t client);
  void act(std::size_t client);
  void ask(std::size_t client, const Operation& operation, std::optional<NodeId> at = std::nullopt);
  std::string new_value();
  Operation conditional(const std::string& key, const std::string& value);
  void note(std::size_t place, ShardId shard, const OperationResult& result);
  void note_place(std::string_view key, const OperationResult& result);
  void add_type(rpc::Request& request) const;
  void check_type(std::string_view key, const OperationResult& result);
  void note_weak_read(const std::string& reader, const std::string& key, const OperationResult& result,
                      Position seen_before = {});
  void read_at_replica(std::size_t client, const std::string& key);
  void write_pair(std::size_t client);
  void read_pair(std::size_t client);
  std::vector<std::string> all_keys() const;
  void note_scanned(std::size_t client, const std::string& key, const OperationResult& result,
                    TimePoint asked);
  void put_for_a_while(std::size_t client, const std::string& key);
  void note_late_read(const linear::Operation& read);
  void add_expiries();
  void guess_again(ShardId shard);
  void read_in_the_end(const std::string& key);
  std::map<ShardId, Position> heads();
  void check_final_state();
  void check_slots();
  void judge_watchers();
  void judge_repeaters();
  void count_scans();
  void check_replica(NodeId node, ReplicaActor& replica, PrimaryActor& primary, NodeId leader,
                     const std::string& name);
  void check_alarms();
  void judge_history();
  const ShardInfo& shard_of(std::string_view key) const;
  linear::Time time() const { return world_.now().time_since_epoch(); }

  SimWorld world_;
  linear::History history_;
  ReplicaReads weak_reads_;
  PrefixCheck prefixes_;
  KeptCopies kept_;
  RepairCheck repairs_{world_};
  HealCheck healing_;
  std::unique_ptr<Watchers> watchers_;
  std::unique_ptr<Repeaters> repeaters_;
  std::unique_ptr<Scanners> scanners_;
  TransactionClient transactions_{*this};
  LeaseHistory leases_{*this};
  FailoverResult result_;
  backup::Rules backup_rules_;
  std::map<std::string, Position> told_;  // the version of each key that any client was told last
  std::map<std::size_t, Duration> ttls_;  // of puts, by their place in the history
  std::map<std::string, linear::Time>
      over_by_;                      // when no value of a key that lived for a while may be read any more
  bool has_types_ = false;
  bool is_checking_ = true;
  bool was_forced_ = false;
  SlotMap owners_;                   // all clients' guess: where slots are
  std::map<ShardId, NodeId> guess_;  // and where the shard's primary is
  std::map<std::uint64_t, TopologyPtr> topologies_;  // that the register has chosen, by version
  std::map<ShardId, std::pair<Epoch, NodeId>> led_;
  std::set<ShardId> lossy_;
  std::optional<ControlReport> report_;
  std::size_t keys_ = 10;  // that are looked at in the end
  std::vector<std::string> new_keys_;  // of put_new_key()
  TimePoint began_;
  TimePoint clients_end_{};
  std::uint64_t written_ = 0;
  std::uint64_t requests_ = 0;
};

/// Nodes with that many as keepers, beginning at `first_keeper`; no shards yet.
std::shared_ptr<Topology> simulated_nodes(std::uint64_t id, std::size_t nodes, std::size_t first_keeper,
                                          std::size_t keepers);

}  // namespace dkv::sim
