// SimWorld: a whole cluster on one thread, from one seed. Virtual time; a network that delays, drops,
// doubles, reorders and partitions; disks that lose what was not synced; nodes that crash, freeze and
// restart. It runs the same actors as ZmqWorld, by the same rules: threads that take turns, messages
// within a node in order and never lost, everything between nodes encoded and at the network's mercy.
//
// Each process draws its number of request threads, and the thread of each copy and each connection.
#pragma once

#include <algorithm>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <queue>
#include <set>
#include <string>
#include <vector>

#include "actors/assembly.hpp"
#include "actors/member/link_probe.hpp"
#include "actors/runtime/disk_faults.hpp"
#include "actors/runtime/frame_pieces.hpp"
#include "tests/sim/world/disk.hpp"
#include "tests/sim/world/random.hpp"
#include "tests/sim/world/store.hpp"

namespace dkv::sim {

struct NetworkFaults {
  std::uint64_t drop_per_million = 0;
  std::uint64_t duplicate_per_million = 0;
  std::uint64_t slow_per_million = 0;     // delayed by up to slow_most instead of usual_most
  std::uint64_t corrupt_per_million = 0;  // one bit of it is flipped
  Duration usual_most = 1ms;
  Duration slow_most = 700ms;  // beyond every time-out that asks again
  std::size_t piece_bytes = SIZE_MAX;  // a larger frame is published in pieces
};

/// A fault that outlasts all others.
enum class Absence : std::uint8_t {
  down,
  frozen,
  full,  ///< its logs and its keeper have no free space
  deaf,  ///< it receives nothing
  mute,  ///< nothing that it sends arrives
};

/// Of a reply to a single operation.
OperationResult single_result(const rpc::Reply& reply);
/// Of a reply to a batch: the error or the failed operation's result; ok if the batch has run.
OperationResult outcome_of(const rpc::Reply& reply);
/// In its own words.
MemberStatus status_of(Actor& member, TimePoint now);

/// What a node's data folder has of a shard, or of its keeper.
struct Folder {
  Platter platter;                  // the log's, or the keeper's
  std::shared_ptr<SimStore> store;  // of shards
  std::uint64_t incarnation = 0;    // 0: it was never used
  std::string marker{};             // the damage that the node has recorded
  bool is_salvaged = false;
};
/// How many folders of a shard a node has set aside.
struct OldFolders {
  std::uint64_t waiting = 0;  // for the new copy
  std::uint64_t deleted = 0;
  std::uint64_t kept = 0;  // for an operator
  std::uint64_t unproven = 0;  // removed copies that stay (C6, N7)
  bool has_other_history = false;  // `status` reports one of those as a problem
  bool has_damage = false;         // injected, in one that was replaced
  std::map<std::string, FileState> set_aside{};  // the files of abandoned writes that they held
  std::vector<Folder> contents{};                // of those that are kept, and then of those that wait
};
/// By shard; the keeper's is that of shard 0.
using Folders = std::map<ShardId, Folder>;
/// A snapshot of a virtual machine's disk.
struct MachineImage {
  Folders folders;
  TopologyPtr told;
  std::map<ShardId, std::optional<KeptTime>> kept_times;
};

class SimWorld {
 public:
  /// Which actors make a node: assemble_node, or what a test wants instead.
  using Assemble = std::function<Result<std::vector<PlacedActor>>(
      const Topology& topology, NodeId node, const NodeOptions& options, const OpenStorage& open_storage,
      const OpenKeeper& open_keeper)>;

  SimWorld(std::uint64_t seed, TopologyPtr topology, NodeOptions options, Assemble assemble = assemble_node);

  /// Those of every node that starts from now on.
  NodeOptions& start_options() { return options_; }
  /// Nodes that start from now on have one request thread.
  void use_one_thread() { most_threads_ = 1; }
  /// Starts every node that is down.
  void start_all();
  void start(NodeId node);
  /// Ends a node's process as kill -9 and power loss together do. Its folders stay.
  void crash(NodeId node);
  /// Nothing runs on the node until `until`; what arrives waits.
  void freeze(NodeId node, TimePoint until);
  /// The same for one of its request threads.
  void pause_some_thread(NodeId node, TimePoint until);
  /// Empties a stopped node's folders.
  void wipe(NodeId node);
  /// The same, but its keeper's folder stays.
  void wipe_members(NodeId node);
  /// As a snapshot of its disks is, taken at once: what was not synced is left to chance.
  Folders copy_of_folders(NodeId node);
  /// A stopped node's folder of this shard, or its keeper's (shard 0), is what the copy has; without one
  /// there it is lost.
  void put_back(NodeId node, ShardId shard, const Folders& copy);
  MachineImage snapshot(NodeId node);
  /// Requires a stopped node.
  void roll_back(NodeId node, const MachineImage& image);
  /// Nodes that start from now on write their logs as releases before 0.5.0 did: epochs have no names, and a
  /// restart skips none.
  void imitate_old_release() {
    options_.primary.names_epochs = options_.member_rules.skip_versions = SafetyRule::disabled();
  }
  /// Ends that. Every stored topology becomes what a release with this format would have left. Requires that
  /// all nodes are stopped.
  void store_old_format(std::uint64_t format);
  /// Of a stopped node's folder the files of the log go, or those of the store.
  void lose_log(NodeId node, ShardId shard);
  void lose_store(NodeId node, ShardId shard);
  /// From each boot of its machine on, which some starts of its process come with, the node's clock shows a
  /// time of its own, and runs faster or slower than true time by at most this much.
  void set_clock_drift(std::uint64_t most_ppm) { drift_ppm_ = most_ppm; }
  /// Its system clock is off by so much from now on. (Only that: see set_clock_drift.)
  void set_system_clock(NodeId node, Duration off_by);
  /// What passes from one to the other takes so much longer.
  void delay(NodeId from, NodeId to, Duration extra) { delays_[{from, to}] = extra; }
  /// Nothing passes from one to the other (one way) while cut.
  void cut(NodeId from, NodeId to, bool is_cut);
  /// Until then the node hears nothing of the register from other nodes.
  void hide_topologies(NodeId node, TimePoint until) { nodes_.at(node).uninformed_until = until; }
  void set_faults(const NetworkFaults& faults) { faults_ = faults; }
  /// Each of the node's folders takes only so many bytes more.
  void limit_disks(NodeId node, std::size_t room);
  /// From its next start on, all folders of the node share a volume of this size. heal() enlarges it.
  Volume& mount(NodeId node, std::uint64_t bytes);
  /// There is as much room as anybody wants.
  void unlimit_disks(NodeId node);
  /// From now on a sync of that member's log takes so much longer.
  void stall_disk(NodeId node, ShardId shard, Duration longer) {
    nodes_.at(node).folders[shard].platter.sync_stalls = longer;
  }
  /// It lasts over restarts, until the next call or heal().
  void set_sickness(NodeId node, const Sickness& sickness) { nodes_.at(node).sickness = sickness; }
  NodeHealth report_of(NodeId node) { return nodes_.at(node).options.verdicts->report(node, now_at(node)); }
  /// Until its next start, syncs of its keeper fail.
  void break_keeper_disk(NodeId node) { nodes_.at(node).folders[ShardId{}].platter.sync_fails = true; }
  /// What a checkpoint takes for each of its records, from now on.
  void slow_stores(Duration record_cost) { checkpoint_faults_.record_cost = record_cost; }
  void never_cut_checkpoints() { checkpoint_faults_.cut_per_million = 0; }
  /// From now on the stores are not cached, and a load takes about this long. Zero ends that.
  void slow_reads(Duration usual) { read_costs_.usual = usual; }
  const ReadCosts& read_costs() const { return read_costs_; }
  /// Null if the node has none.
  std::shared_ptr<SimStore> store_of(NodeId node, ShardId shard) const;
  /// 0 if the node has no such folder.
  std::uint64_t incarnation_of(NodeId node, ShardId shard) const;
  bool is_damaged(NodeId node, ShardId shard) const;
  /// A stopped node's store is as it was before its damage, and the marker is gone.
  void undo_damage(NodeId node, ShardId shard);
  /// The same, and the copy counts as salvaged until it has led.
  void salvage(NodeId node, ShardId shard);
  /// For this long, all reads of the node's disk fail, and with `syncs_too` all syncs.
  void interrupt_disk(NodeId node, Duration time, bool syncs_too);
  /// The sector at the last occurrence of `text` in the log becomes unreadable. False if there is none.
  bool break_log_sector(NodeId node, ShardId shard, std::string_view text);
  bool has_bad_log_sector(NodeId node, ShardId shard);
  /// See DiskFaults::may_recover().
  bool may_recover(NodeId node) const;
  std::uint64_t reopenings(NodeId node) const { return nodes_.at(node).reopenings; }
  /// Why the node rebuilds no copy. Empty: it does.
  void set_repair_obstacle(NodeId node, std::string obstacle) {
    nodes_.at(node).obstacle = std::move(obstacle);
  }
  OldFolders old_folders(NodeId node, ShardId shard) { return nodes_.at(node).old_folders[shard]; }
  /// Calls back when a member tells its routers that it has given up its copy.
  void on_release(std::function<void(const Address&)> callback) { on_release_ = std::move(callback); }
  /// Calls back just before a copy is set aside.
  void on_rebuild(std::function<void(NodeId, ShardId)> callback) { on_rebuild_ = std::move(callback); }
  /// Ends all faults but damage, and starts every node that is down. The `absent` nodes get their
  /// fault instead, and only the next call ends it.
  void heal(std::map<NodeId, Absence> absent = {});
  bool is_absent(NodeId node) const { return absent_.contains(node); }

  // What the injected faults have done. A check excuses only what these explain.

  /// Its process has ended before, or I/O errors have closed one of its copies.
  bool has_restarted(NodeId node) const { return generation(node) > 1 || reopenings(node) > 0; }
  /// A folder of any node was emptied or replaced.
  bool has_lost_folders() const { return has_lost_folders_; }
  /// To how many nodes its process has lost a large probe, since the last one that got through.
  std::size_t links_without_large_probes(NodeId node) const { return nodes_.at(node).lost_probes_to.size(); }

  bool is_up(NodeId node) const { return nodes_.at(node).up; }
  /// Whether the cluster has removed it: then it is not started any more.
  bool is_removed(NodeId node) const;
  TimePoint now() const { return now_; }
  /// What the node's clock shows.
  TimePoint now_at(NodeId node) const { return local_time(nodes_.at(node)); }
  /// Also if only one of its threads is paused.
  bool is_frozen(NodeId node) const {
    return std::max(nodes_.at(node).frozen_until, nodes_.at(node).paused_until) > now_;
  }
  /// Different in every process of the node.
  std::uint64_t generation(NodeId node) const { return nodes_.at(node).generation; }
  Random& random() { return random_; }
  /// The cluster as its file has it, and all nodes that were ever added.
  const Topology& topology() const { return everyone_; }

  /// Runs everything that is due up to `until`.
  void run_until(TimePoint until);
  /// Calls back at a time.
  void at(TimePoint time, std::function<void()> what);

  /// Gives a request to a node's router. `done` is called with the reply, or never if the node ends first.
  using Done = std::function<void(rpc::Reply)>;
  void ask(NodeId node, rpc::Request request, Done done);

  /// As if an actor on the same node said it.
  void tell(const Address& from, const Address& to, Message message) {
    deliver({from, to, std::move(message)});
  }

  /// The actor at an address, or nullptr when its node is down.
  Actor* actor(const Address& address);

  /// The newest topology on the node's disk. May be null.
  TopologyPtr topology_at(NodeId id) const { return nodes_.at(id).told; }
  /// Calls back with what watches are told, on which node.
  using Watcher = std::function<void(NodeId, const WatchNews&)>;
  void on_news(Watcher watcher) { on_news_ = std::move(watcher); }

  /// Calls back with each write that a client is told has succeeded, just before the client.
  using Acknowledged = std::function<void(const std::string& key, Position version)>;
  void on_acknowledged(Acknowledged callback) { on_acknowledged_ = std::move(callback); }

  /// Adds a callback for every frame that a primary has just published.
  using Published = std::function<void(const FrameView&)>;
  void on_publish(Published callback) { on_publish_.push_back(std::move(callback)); }

  /// Calls back with every message, before its actor gets it.
  using Observer = std::function<void(const Envelope&)>;
  void observe(Observer observer) { observer_ = std::move(observer); }

  /// Calls back with every peer message that has crossed the network, instead of delivering it. `deliver` may
  /// be called later, repeatedly or never. heal() removes the interceptor.
  using Interceptor =
      std::function<void(const Address& from, const peer::Body& body, const std::function<void()>& deliver)>;
  void intercept(Interceptor interceptor) { interceptor_ = std::move(interceptor); }

  /// A hash over all that was delivered, when and to whom: equal for equal seeds.
  std::uint64_t trace_hash() const { return trace_hash_; }
  /// From now on, prints what actors log, and when nodes start and end.
  void print_log() { prints_log_ = true; }
  /// Warnings and errors that actors logged, oldest first (bounded).
  const std::deque<std::string>& alarms() const { return alarms_; }

 private:
  struct Thread {
    std::vector<std::pair<Address, Actor*>> actors;
    std::deque<Envelope> inbox;
    TimePoint busy_until{};
    TimePoint turn_at = kNever;     // a turn is due then
    std::vector<Address> starting;  // of its actors, those that have not begun
    bool serves_requests = false;
  };
  struct Node {
    bool up = false;
    std::uint64_t generation = 0;  // of the process
    TimePoint started_at{};
    std::uint64_t crashes = 0;  // of processes in a row that did not last
    TimePoint frozen_until{};
    TimePoint paused_until{};  // of some thread
    Sickness sickness;
    std::map<NodeId, std::uint64_t> probed_in;  // the generation that has begun to probe each link
    std::set<NodeId> lost_probes_to;
    TimePoint sends_from{};  // when its link has passed on what is queued
    TimePoint receives_from{};
    TimePoint uninformed_until{};
    // Its clock, since `clock_set` in true time.
    TimePoint clock_set{};
    TimePoint clock_at{};
    std::int64_t clock_ppm = 0;
    std::uint64_t boots = 0;  // of its machine
    Duration system_off{};
    TimePoint system_set{};
    TimePoint booted_at{};
    TimePoint time_kept{};  // when its process has kept the time of all its shards last
    std::map<ShardId, std::shared_ptr<ShardClock>> clocks;
    std::map<ShardId, std::optional<KeptTime>> kept_times;  // on disk
    std::map<Address, std::unique_ptr<Actor>> actors;
    std::map<Address, Thread*> thread_of;
    std::map<std::string, Thread> threads;
    Folders folders;
    std::shared_ptr<Volume> volume;
    std::map<std::string, Done> waiting;  // by connection
    TopologyPtr told;                     // the newest that it was told, which its disk remembers
    NodeOptions options;                  // of this process
    std::map<ShardId, std::shared_ptr<CopyHealth>> healths;  // of the copies that run
    std::map<ShardId, OldFolders> old_folders;
    std::string obstacle;
    std::map<ShardId, std::shared_ptr<DiskFaults>> disk_faults;
    std::uint64_t reopenings = 0;
    bool had_io_errors = false;
  };
  /// A member's subscription to a publisher: effective once connected, anew after the publisher restarts.
  struct Subscription {
    TimePoint connected_at{};
    std::uint64_t publisher_generation = 0;
    std::uint64_t subscriber_generation = 0;
    std::shared_ptr<FrameAssembler> assembler = std::make_shared<FrameAssembler>(make_budget());
  };
  /// Most of what happens: the turn of a thread, if it is still due then.
  struct Turn {
    TimePoint at;
    std::uint64_t order;
    NodeId node;
    std::uint64_t generation;  // of the node
    Thread* thread;            // valid as long as it has that generation
    bool operator>(const Turn& other) const { return std::tie(at, order) > std::tie(other.at, other.order); }
  };
  struct Event {
    TimePoint at;
    std::uint64_t order;
    std::function<void()> what;
    bool operator>(const Event& other) const { return std::tie(at, order) > std::tie(other.at, other.order); }
  };

  bool is_absent(NodeId node, Absence how) const { return is_absent(node) && absent_.at(node) == how; }
  bool is_link_cut(NodeId from, NodeId to) const;
  TimePoint local_time(const Node& node) const;
  TimePoint true_time(const Node& node, TimePoint local) const;
  void set_clock(Node& node);
  MemberStorage open_folder(Folder& folder);
  OpenStorage storage_of(NodeId node);
  void place(NodeId node, std::vector<PlacedActor> actors);
  void follow(NodeId node, const TopologyPtr& topology);
  void start_copy(NodeId node, const ShardInfo& shard);
  void end_copy(NodeId node, ShardId shard);
  /// Keeps or deletes the removed copy that has `store`, as FormerCopies does.
  void review_former_copy(NodeId node, ShardId shard, const SimStore* store);
  /// Its actors end, and its folder goes.
  void retire_copy(NodeId node, ShardId shard);
  void end_actors(NodeId node, ShardId shard);
  // In sim_disk_faults.cpp.
  std::shared_ptr<DiskFaults> watch_reads(NodeId node, ShardId shard);
  void review_disk_faults(NodeId node);
  // In sim_repairs.cpp.
  /// With a new process number, once the node's threads have ended their turns.
  void start_copy_later(NodeId node, ShardId shard);
  std::shared_ptr<CopyHealth> track_health(NodeId node, ShardId shard);
  void tend_repairs(NodeId node);
  void rebuild(NodeId node, ShardId shard, const CopyHealth::State& state);
  /// Whether a node takes what the other one sends.
  bool is_known(NodeId to, NodeId from) const;
  MachineTime machine_time(const Node& node) const;
  void keep_times(NodeId node, std::uint64_t generation);
  Done reporting_writes(const rpc::Request& request, Done done);
  void deliver(Envelope envelope);
  void schedule_turn(NodeId node, Thread& thread, TimePoint at);
  Duration preemption(const Node& node, const Thread& thread);
  void begin_turn(const Turn& turn);
  void take_turn(NodeId node, Thread& thread);
  void carry_out(NodeId node, const Address& from, Thread& thread, Effects& effects);
  void send_over_network(const Address& from, const Address& to, Message message);
  void receive(const Address& from, const Address& to, peer::Body received);
  void publish(const Address& from, const FrameBytes& frame);
  /// `deliver` is called with whether a bit of it is to be flipped.
  template <class Deliver>
  void through_network(NodeId from, NodeId to, std::size_t bytes, Deliver deliver);
  Duration retransmission_time(NodeId sender);
  void tend_probes(NodeId id);
  std::vector<peer::CopySize> copy_sizes(NodeId id);
  void send_probe(NodeId from, NodeId to, const std::shared_ptr<LinkProbe>& probe);
  /// How long sick links delay a message. Nothing if they lose it.
  std::optional<Duration> time_on_links(NodeId from, NodeId to, std::size_t bytes);
  std::string with_flipped_bit(std::string bytes);
  void send_frame(const Address& from, const Address& to, const Subscription& subscription,
                  const FrameBytes& frame);
  void connect_subscription(const std::pair<Address, NodeId>& key, Subscription& subscription);
  void trace(const Envelope& envelope);
  void log(NodeId node, const std::string& text) const;
  void mix(std::uint64_t value);

  Random random_;
  Random scheduler_;  // for threads
  std::uint64_t most_threads_ = 4;
  TopologyPtr topology_;  // the file's
  Topology everyone_;
  NodeOptions options_;
  Assemble assemble_;
  NetworkFaults faults_;
  std::uint64_t drift_ppm_ = 0;
  std::map<std::pair<NodeId, NodeId>, Duration> delays_;
  TimePoint now_{};
  Stopwatch watch_;
  CheckpointFaults checkpoint_faults_;
  ReadCosts read_costs_;
  std::map<NodeId, Node> nodes_;
  std::map<std::pair<Address, NodeId>, Subscription> subscriptions_;
  std::set<std::pair<NodeId, NodeId>> cuts_;
  std::map<NodeId, Absence> absent_;
  // What is due comes from both, in the order in which it was put there.
  std::priority_queue<Event, std::vector<Event>, std::greater<>> events_;
  std::priority_queue<Turn, std::vector<Turn>, std::greater<>> turns_;
  std::uint64_t next_order_ = 0;
  std::uint64_t next_connection_ = 1;
  std::uint64_t trace_hash_ = 0;
  std::deque<std::string> alarms_;
  bool prints_log_ = false;
  bool has_lost_folders_ = false;
  Observer observer_;
  Interceptor interceptor_;
  std::vector<Published> on_publish_;
  Watcher on_news_;
  Acknowledged on_acknowledged_;
  std::function<void(const Address&)> on_release_;
  std::function<void(NodeId, ShardId)> on_rebuild_;
};

}  // namespace dkv::sim
