#include "tests/sim/runs/life.hpp"

#include <algorithm>

#include "actors/keeper/keeper_actor.hpp"
#include "tests/sim/world/small_limits.hpp"
#include "topology/codec.hpp"
#include "topology/placement.hpp"

namespace dkv::sim {

namespace {

constexpr Duration kCalmBefore = 3s;
constexpr Duration kLastReadsTake = 4s;
constexpr Duration kClientsRestBefore = 5s;
constexpr Duration kLeaseUsersOutlastFaults = 4s;
constexpr Duration kLongestPlannedStop = 3s;
constexpr std::size_t kClients = 5;
constexpr std::size_t kKeys = 10;
constexpr std::size_t kWatchers = 5;
constexpr std::size_t kRepeaters = 3;
constexpr std::size_t kScanners = 2;
constexpr int kKeysPerMove = 8;

/// A put with a lease of another shard is a transaction too.
bool spans_shards(const FailoverOptions& options) { return options.transactions || options.leases; }

NodeOptions node_options(const FailoverOptions& options) {
  NodeOptions node = small_limits(options.seed);
  // So that a watch can resume after a long pause.
  if (options.watches && options.seed % 3 == 1) node.log_retain_bytes = 16 << 20;
  node.copy.has_readers = options.slow_reads;
  if (spans_shards(options)) {
    // Their outcomes take room, and move with their slots.
    node.copy.max_bytes = 1 << 20;
    node.primary.slots_chunk_bytes = 2'000;
    if (options.seed % 7 == 0) node.primary.max_owed_bytes = 16 << 10;
    // Then a failover is over before an attempt times out.
    if (options.seed % 3 == 0) node.timing = timing_of(Failover::fast);
  }
  if (options.breaks) options.breaks(node);
  return node;
}

/// Transactions need several shards.
TopologyPtr draw_topology(const FailoverOptions& options, Life::MakeTopology make, Random& random) {
  TopologyPtr topology = make(random);
  while (spans_shards(options) && topology->shards.size() == 1) topology = make(random);
  return topology;
}

}  // namespace

Life::Life(const FailoverOptions& options, MakeTopology make_topology, Duration rest)
    : options_(options),
      setup_(options.seed),
      topology_(draw_topology(options, make_topology, setup_)),
      cluster_(setup_.next(), topology_, node_options(options)),
      world_(cluster_.world()),
      rest_(rest),
      end_(world_.now() + options.length),
      troubles_end_(end_ - rest - kLastReadsTake) {}

void Life::run(std::function<void(NodeId)> cause_fault) {
  cause_fault_ = std::move(cause_fault);
  if (options_.causes_faults) {
    world_.set_faults(random_faults());
    world_.set_clock_drift(kDriftBoundPpm);
    for (const NodeInfo& node : topology_->nodes) set_system_clock(node.id);
    world_.at(world_.now() + kCalmBefore, [this] { set_clocks(); });
  } else {
    world_.never_cut_checkpoints();
  }
  if (options_.slow_reads) world_.slow_reads(2ms);
  if (options_.upgraded) world_.imitate_old_release();
  if (options_.begins_raised) world_.start_options().unix_time = [] { return Duration(500'000h); };
  world_.start_all();
  const TimePoint until = end_ - kClientsRestBefore;
  if (options_.types) cluster_.give_types();
  cluster_.start_clients(spans_shards(options_) ? 1 : kClients, kKeys, until);
  if (options_.transactions) transactors_.emplace(cluster_, options_.seed, troubles_end_);
  if (options_.leases)
    lease_users_.emplace(cluster_, options_.seed, troubles_end_ + kLeaseUsersOutlastFaults,
                        !options_.causes_faults);
  if (!options_.causes_faults) cluster_.leases().expect_calm(world_.now() + kCalmBefore);
  if (spans_shards(options_) && options_.causes_faults) disturb_transactions();
  if (options_.repeats) cluster_.start_repeaters(kRepeaters, options_.seed, until);
  if (options_.scans)
    cluster_.start_scanners(kScanners, options_.seed, until,
                            transactors_ ? transactors_->keys() : std::vector<std::string>());
  if (options_.watches) cluster_.start_watchers(kWatchers, options_.seed);
  cluster_.backup_rules() = options_.backup_rules;
  if (options_.backups) backups_.emplace(cluster_).follow(options_.seed, until);
  if (options_.causes_faults) world_.at(world_.now() + kCalmBefore, [this] { cause_troubles(); });
  if (options_.moves) world_.at(world_.now() + kCalmBefore, [this] { move_slots(); });
  if (options_.watches && options_.causes_faults) world_.at(world_.now() + 1s, [this] { pause_watcher(); });
  world_.run_until(troubles_end_);
  if (const std::uint64_t waits = world_.read_costs().main_thread_waits; waits > 0)
    cluster_.violated("main threads waited for the disk " + std::to_string(waits) + " times");
  cluster_.result().page_loads = world_.read_costs().loads;
  world_.slow_reads({});
}

void Life::finish() {
  cluster_.finish(rest_);
  if (transactors_) transactors_->expect_progress();
}

NetworkFaults Life::random_faults() {
  NetworkFaults faults;
  faults.drop_per_million = setup_.below(60'000);
  faults.duplicate_per_million = setup_.below(60'000);
  faults.slow_per_million = setup_.below(60'000);
  faults.corrupt_per_million = setup_.below(20'000);
  return faults;
}

/// Off by hours.
void Life::set_system_clock(NodeId node) {
  world_.set_system_clock(node, setup_.between(Duration{1ms}, Duration{10h}) - 5h);
}

void Life::set_clocks() {
  set_system_clock(topology_->nodes[setup_.below(topology_->nodes.size())].id);
  world_.at(world_.now() + setup_.between(Duration{100ms}, Duration{10s}), [this] { set_clocks(); });
}

void Life::cause_troubles() {
  if (is_over()) return;
  ++cluster_.result().faults;
  const NodeId node = any_node();
  if (!in_episode) cause_fault_(node);
  world_.at(world_.now() + random().between(Duration{100ms}, Duration{4s}), [this] { cause_troubles(); });
}

void Life::move_slots() {
  if (is_over()) return;
  cluster_.move_slots();
  if (options_.causes_faults && random().chance(500'000))
    world_.at(world_.now() + random().between(Duration{5ms}, Duration{30ms}), [this] { disturb_move(); });
  world_.at(world_.now() + random().between(Duration{200ms}, Duration{6s}), [this] { move_slots(); });
}

/// Keys are written and expire during a move, which is restarted or whose destination freezes.
void Life::disturb_move() {
  const TopologyPtr newest = cluster_.newest();
  const auto [from, to] = std::mismatch(newest->slots.begin(), newest->slots.end(), newest->goal.begin());
  if (is_over() || newest->placement == 0 || from == newest->slots.end()) return;
  for (int i = 0; i < kKeysPerMove; ++i) {
    const Duration ttl = i % 2 == 0 ? Duration{} : random().between(Duration{1ms}, Duration{300ms});
    world_.at(world_.now() + random().between(Duration{1ms}, Duration{100ms}),
              [this, ttl] { cluster_.put_new_key(ttl); });
  }
  const NodeId destination = newest->find_shard(*to)->primary;
  if (random().chance(600'000)) return restart_move(*newest, *newest->find_shard(*from), destination);
  if (random().chance(300'000)) freeze(destination);
}

/// As `rebalance --stop` and `rebalance` do. The source is slow to answer, and the destination may miss the
/// stop.
void Life::restart_move(const Topology& topology, const ShardInfo& source, NodeId destination) {
  const TimePoint stop = world_.now() + random().between(Duration{30ms}, Duration{120ms});
  const TimePoint restart = stop + random().between(Duration{20ms}, Duration{300ms});
  world_.stall_disk(source.primary, source.id, random().between(Duration{10ms}, Duration{60ms}));
  if (random().chance(800'000)) world_.hide_topologies(destination, restart);
  world_.at(stop, [this, node = source.primary] { cluster_.set_goal(cluster_.newest()->slots, node); });
  world_.at(restart, [this, node = source.primary, shard = source.id, goal = topology.goal] {
    world_.stall_disk(node, shard, {});
    cluster_.set_goal(goal, node);
  });
}

/// Prepares and commits come late or twice, and a primary fails just after it has promised something.
void Life::disturb_transactions() {
  const std::uint64_t late_per_million = setup_.below(2) * setup_.below(150'000);
  const std::uint64_t failures_per_million = setup_.below(4'000);
  world_.intercept([=, this](const Address& from, const peer::Body& body, const auto& deliver) {
    using Kind = peer::TransactionStep::Kind;
    const auto* step = std::get_if<peer::TransactionStep>(&body);
    if (step == nullptr) return deliver();
    const Kind kind = step->kind;
    const bool is_promise = kind == Kind::vote || kind == Kind::commit || kind == Kind::applied;
    if (is_promise && random().chance(failures_per_million)) {
      ++cluster_.result().faults;
      random().chance(500'000) ? crash(from.node) : isolate(from.node);
    }
    const bool is_late = (kind == Kind::prepare || kind == Kind::commit) && random().chance(late_per_million);
    if (!is_late || random().chance(700'000)) deliver();
    if (is_late) world_.at(world_.now() + random().between(Duration{1ms}, Duration{600ms}), deliver);
  });
}

/// Some pauses are long enough for a shard to be added and removed.
void Life::pause_watcher() {
  if (is_over()) return;
  const TimePoint until = std::min(world_.now() + setup_.between(Duration{1s}, Duration{40s}), troubles_end_);
  cluster_.watchers().pause(setup_.below(kWatchers), until);
  world_.at(world_.now() + setup_.between(Duration{1s}, Duration{20s}), [this] { pause_watcher(); });
}

NodeId Life::any_node() {
  const auto& nodes = world_.topology().nodes;
  return nodes[random().below(nodes.size())].id;
}

// ---- what can happen

void Life::start_later(NodeId node) {
  world_.at(world_.now() + random().between(Duration{10ms}, Duration{4s}), [this, node] {
    const bool may_start = !kept_down.contains(node) && !world_.is_removed(node);
    if (!world_.is_up(node) && may_start) world_.start(node);
  });
}

void Life::crash(NodeId node) {
  if (!world_.is_up(node)) return;
  cluster_.crash(node);
  start_later(node);
}

void Life::crash_all() {
  for (const NodeInfo& node : world_.topology().nodes) crash(node.id);
}

void Life::stop(NodeId node) {
  for (const ShardInfo& shard : world_.topology().shards)
    world_.tell({node, Role::router, {}}, {node, Role::member, shard.id}, Stopping{});
  end_when_stopped(node, world_.generation(node), world_.now() + kLongestPlannedStop);
}

void Life::end_when_stopped(NodeId node, std::uint64_t generation, TimePoint deadline) {
  if (world_.generation(node) != generation) return;
  const bool has_stopped = std::ranges::all_of(world_.topology().shards, [&](const ShardInfo& shard) {
    const MemberActor* member = cluster_.member(node, shard.id);
    return member == nullptr || member->has_stopped(world_.now_at(node));
  });
  if (has_stopped || world_.now() >= deadline) return crash(node);
  world_.at(world_.now() + 10ms, [=, this] { end_when_stopped(node, generation, deadline); });
}

void Life::sicken(NodeId node, const Sickness& sickness, TimePoint until) {
  world_.set_sickness(node, sickness);
  world_.at(until, [this, node] { world_.set_sickness(node, {}); });
}

void Life::freeze(NodeId node) {
  const TimePoint until = world_.now() + random().between(Duration{50ms}, Duration{4s});
  random().chance(400'000) ? world_.pause_some_thread(node, until) : world_.freeze(node, until);
}

void Life::partition(NodeId a, NodeId b) {
  if (a == b) return;
  cluster_.set_cut(a, b, true, random().chance(500'000), true);
  world_.at(world_.now() + random().between(Duration{100ms}, Duration{5s}),
            [this, a, b] { cluster_.set_cut(a, b, true, true, false); });
}

void Life::isolate(NodeId node) {
  const bool there = random().chance(750'000);
  const bool back = !there || random().chance(500'000);
  for (const NodeInfo& other : world_.topology().nodes) {
    if (other.id != node) cluster_.set_cut(node, other.id, there, back, true);
  }
  world_.at(world_.now() + random().between(Duration{500ms}, Duration{6s}),
            [this, node] { cluster_.cut_off(node, false); });
}

void Life::fill_disks(NodeId node) {
  world_.limit_disks(node, random().below(2000));
  world_.at(world_.now() + random().between(Duration{100ms}, Duration{4s}),
            [this, node] { world_.unlimit_disks(node); });
}

void Life::hand_over() {
  const TopologyPtr newest = cluster_.newest();
  const ShardInfo& shard = newest->shards[random().below(newest->shards.size())];
  if (!world_.is_up(shard.primary)) return;
  const bool any = shard.in_sync.empty() || random().chance(500'000);
  cluster_.hand_over(shard.id, shard.primary,
                     any ? NodeId{} : shard.in_sync[random().below(shard.in_sync.size())]);
}

// ---- what is known

bool Life::is_at_rest() {
  const TopologyPtr newest = cluster_.newest();
  for (const NodeInfo& node : world_.topology().nodes) {
    if (newest->find_node(node.id) == nullptr && !world_.is_up(node.id)) continue;
    if (!world_.is_up(node.id) || world_.is_frozen(node.id)) return false;
    for (const ShardInfo& shard : newest->shards) {
      const MemberActor* member = cluster_.member(node.id, shard.id);
      if (member == nullptr) continue;
      if (member->has_pending() || !member->topology() || member->topology()->version != newest->version)
        return false;
    }
  }
  return std::all_of(newest->keepers.begin(), newest->keepers.end(), [&](const Keeper& keeper) {
    return accepted_version(*keeper_of(keeper.node)) <= newest->version;
  });
}

const KeeperState* Life::keeper_of(NodeId node) {
  const auto* keeper = dynamic_cast<KeeperActor*>(world_.actor({node, Role::keeper, {}}));
  return keeper == nullptr ? nullptr : &keeper->state();
}

std::uint64_t accepted_version(const KeeperState& keeper) {
  const auto accepted = decode_topology(keeper.topology);
  return accepted ? accepted->version : 0;
}

// ---- topologies

std::shared_ptr<Topology> small_topology(Random& random, std::uint64_t min_shards, std::uint64_t max_shards,
                                         const std::function<std::size_t(std::size_t nodes)>& replicas) {
  const std::uint64_t id = random.next();
  auto topology = simulated_nodes(id, random.between(std::uint64_t{3}, std::uint64_t{5}), 1, 3);
  const std::uint64_t shards = random.between(min_shards, max_shards);
  for (std::uint32_t number = 1; number <= shards; ++number) {
    std::vector<NodeId> members = shuffled_nodes(*topology, random);
    const NodeId primary = members.back();
    members.resize(replicas(members.size()));
    topology->shards.push_back({ShardId{number}, "shard-" + std::to_string(number), 1, primary, members, {}});
  }
  place_slots(*topology);
  return topology;
}

void place_slots(Topology& topology) {
  std::vector<PlacementShard> placement;
  for (const ShardInfo& shard : topology.shards) placement.push_back({shard.id, shard.name, shard.weight});
  topology.slots = place(placement);
}

std::vector<NodeId> shuffled_nodes(const Topology& topology, Random& random) {
  std::vector<NodeId> nodes;
  for (const NodeInfo& node : topology.nodes) nodes.push_back(node.id);
  for (std::size_t at = nodes.size(); at > 1; --at) std::swap(nodes[at - 1], nodes[random.below(at)]);
  return nodes;
}

}  // namespace dkv::sim
