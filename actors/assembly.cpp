#include "actors/assembly.hpp"

#include <iterator>

#include "actors/backup/cutter_actor.hpp"
#include "actors/clock/clock_actor.hpp"
#include "actors/keeper/keeper_actor.hpp"
#include "actors/keeper/register_actor.hpp"
#include "actors/log/log_actor.hpp"
#include "actors/quota/quota_actor.hpp"
#include "actors/quota/quota_ledger.hpp"
#include "actors/router/router_actor.hpp"
#include "actors/runtime/memory_disk.hpp"
#include "actors/runtime/request_thread.hpp"
#include "actors/steward/steward_actor.hpp"
#include "actors/store/checkpoint/checkpoint_actor.hpp"
#include "actors/store/memory_store.hpp"
#include "actors/store/reader_actor.hpp"
#include "actors/watch/watch_actor.hpp"

namespace dkv {

namespace {

/// The part of a volatile shard's log that its share of the memory budget pays for.
std::uint64_t usual_log_bytes(const CopyOptions& copy) { return copy.share->unwritten.cap(copy.max_bytes); }

/// Of a volatile shard: nothing on disk, so that every process begins with a new, empty folder.
Result<MemberStorage> volatile_storage(const NodeOptions& options) {
  const auto& quota = options.copy.share->volatile_data;
  return MemberStorage{std::make_unique<MemoryDisk>(quota, usual_log_bytes(options.copy)),
                       std::make_shared<MemoryStore>(quota), options.process | 1};
}

/// Its log and memtables are memory beside its store, and a checkpoint costs it little: so they are smaller.
NodeOptions volatile_limits(NodeOptions limits) {
  constexpr std::size_t kShare = 8;
  // Two checkpoints' worth of log should fit into usual_log_bytes().
  const Ceiling& memtable = limits.copy.share->memtable;
  limits.copy.is_volatile = true;
  limits.copy.freeze_bytes /= kShare;
  limits.copy.freeze_log_bytes = memtable.cap(limits.copy.freeze_log_bytes / kShare);
  limits.copy.max_bytes /= kShare;
  limits.log_segment_bytes = memtable.cap(limits.log_segment_bytes / kShare);
  limits.log_retain_bytes /= kShare;
  limits.retains_idle_log = true;
  limits.scrub.interval = {};
  return limits;
}

/// Page faults take up to half of the time of a replay. So the log's thread takes them for the member.
std::function<void(bool)> prepare_replay_memory(CopyOptions& copy) {
  constexpr std::size_t kMaxBytes = std::size_t{8} << 20;
  copy.replay_memory = std::make_shared<SpareMemory>(kMaxBytes);
  return [memory = copy.replay_memory, share = copy.share](bool has_more) {
    memory->resize(has_more ? share->memtable.bytes() / 8 : 0);
  };
}

PlacedActor unopened_member(const ShardInfo& shard, NodeId node, const NodeOptions& options,
                            const std::string& thread, const Error& damage) {
  // No marker: the next start finds the damage again, unless the files have been put right.
  options.copy.health->note_damage(damage.message, false);
  MemberOptions member_options;
  member_options.copy.health = options.copy.health;
  member_options.timing = options.timing;
  member_options.process = options.process;
  member_options.rules = options.member_rules;
  member_options.routers = options.threads;
  const Address member{node, Role::member, shard.id};
  return {thread, member, std::make_unique<MemberActor>(member, nullptr, member_options)};
}

std::function<NodeHealth(TimePoint)> health_reporter(NodeId node, const NodeOptions& options) {
  return [node, verdicts = options.verdicts](TimePoint now) { return verdicts->report(node, now); };
}

}  // namespace

Result<std::vector<PlacedActor>> assemble_copy(const ShardInfo& shard, NodeId node,
                                               const NodeOptions& node_options,
                                               const OpenStorage& open_storage) {
  // A copy that is removed and added again must not inherit the acknowledgements and change ids of the old
  // one.
  NodeOptions options = node_options;
  options.process ^= shard.change;
  const bool is_volatile = shard.store == StoreKind::memory;
  if (is_volatile) options = volatile_limits(options);
  auto storage = is_volatile ? volatile_storage(options) : open_storage(shard);
  if (!storage && storage.error().code != Errc::corrupt) return storage.error();
  options.copy.health = options.track_health(shard);
  // A damaged copy keeps the time too. It may open after a reboot, and then needs a recent reading.
  options.copy.clock =
      is_volatile ? std::make_shared<ShardClock>(std::nullopt, options.machine) : options.open_clock(shard);
  const std::size_t place = options.place_copy ? options.place_copy(shard) : shard.id.value % options.threads;
  options.measures->of(shard.name)->thread.set(place);
  const std::string thread = request_thread_name(place);
  std::vector<PlacedActor> actors;
  const Address clock{node, Role::clock, shard.id};
  if (options.shares_time) {
    actors.push_back(
        {thread, clock, std::make_unique<ClockActor>(clock, options.copy.clock, shard, options.process, options.measures->of(shard.name))});
  }
  if (!storage) {
    actors.push_back(unopened_member(shard, node, options, thread, storage.error()));
    return actors;
  }
  NodeOptions limits = options;
  limits.primary.history = storage->history;
  // A volatile shard must not wait for the disks of others.
  if (options.rounds && !is_volatile) limits.primary.round = {options.rounds, &options.rounds->at(place)};
  limits.copy.measures = options.measures->of(shard.name);
  // Here, because the search may read from the disk, and a request thread must not.
  limits.copy.typed_slots = std::make_shared<TypedSlots>();
  limits.copy.typed_slots->load(*storage->store);
  storage->store->end_batch();
  const auto on_replay = prepare_replay_memory(limits.copy);
  const Address member{node, Role::member, shard.id};
  const Address log{node, Role::log, shard.id};
  const Address checkpoint{node, Role::checkpoint, shard.id};
  const ReplicaOptions replica_options{options.process, options.replica_rules, options.snapshot_chunk_bytes,
                                       storage->incarnation};
  const MemberOptions member_options{limits.copy,          limits.primary,
                                     replica_options,      options.timing,
                                     options.process,      storage->incarnation,
                                     options.member_rules, options.crash_loop ? kSteadyTime : Duration{},
                                     options.verdicts,     options.threads,
                                     node_options.process};
  // Thread names show in tools and hold 15 characters.
  const std::string number = std::to_string(shard.id.value);
  const LogOptions log_options{shard.id,
                               limits.process,
                               limits.log_segment_bytes,
                               limits.log_retain_bytes,
                               limits.log_retain_bytes / (limits.retains_idle_log ? 1 : 4),
                               options.member_rules.readable_end,
                               on_replay};
  const CompactorOptions compactor_options{shard.name, limits.copy.measures, limits.is_compacting};
  limits.scrub.unix_time_at_zero = limits.machine.system - limits.machine.steady.time_since_epoch();
  actors.push_back({thread, member, std::make_unique<MemberActor>(member, storage->store, member_options)});
  actors.push_back(
      {"log-" + number, log,
       std::make_unique<LogActor>(log, std::move(storage->log), log_options, limits.copy.measures)});
  actors.push_back(
      {"checkpoint-" + number, checkpoint,
       std::make_unique<CheckpointActor>(checkpoint, storage->store, compactor_options, limits.scrub)});
  return actors;
}

Result<std::vector<PlacedActor>> assemble_node(const Topology& topology, NodeId node,
                                               const NodeOptions& options, const OpenStorage& open_storage,
                                               const OpenKeeper& open_keeper) {
  std::vector<PlacedActor> actors;
  std::vector<Address> listeners{{node, Role::world, {}}};
  const auto quotas = [ledger = options.primary.quotas.ledger] { return ledger->status(); };
  const HealerLinks healer{options.verdicts};
  const auto healing = [board = healer.board] { return board->status(); };
  for (std::size_t i = 0; i < options.threads; ++i) {
    const Address router = listeners.emplace_back(router_address(node, i));
    actors.push_back({request_thread_name(i), router,
                      std::make_unique<RouterActor>(router, options.primary.max_value_bytes,
                                                    options.disk_health, options.problems, quotas, healing,
                                                    health_reporter(node, options))});
  }
  const Address quota{node, Role::quota, {}};
  actors.push_back(
      {kMainThread, quota, std::make_unique<QuotaActor>(quota, options.process, options.primary.quotas)});
  const Address cutter{node, Role::cutter, {}};
  actors.push_back(
      {kMainThread, cutter, std::make_unique<CutterActor>(cutter, options.process, options.primary.cuts)});
  const Address watcher{node, Role::watcher, {}};
  actors.push_back(
      {"watch", watcher,
       std::make_unique<WatchActor>(watcher, options.process, options.primary.moves, options.watch_rules)});
  const Address steward{node, Role::steward, {}};
  actors.push_back({kMainThread, steward,
                    std::make_unique<StewardActor>(steward, options.process, options.register_rules,
                                                   options.first_admin, healer)});
  for (const ShardInfo& shard : topology.shards) {
    if (!is_member(shard, node)) continue;
    auto copy = assemble_copy(shard, node, options, open_storage);
    if (!copy) return copy.error();
    std::move(copy->begin(), copy->end(), std::back_inserter(actors));
  }
  for (std::uint32_t i = 0; options.copy.has_readers && i < kReaders; ++i)
    actors.push_back(
        {"reader-" + std::to_string(i), reader_address(node, i), std::make_unique<ReaderActor>()});
  listeners.insert(listeners.end(), {watcher, steward, quota, cutter});
  if (auto placed = place_register(actors, topology, node, options, listeners, open_keeper); !placed)
    return placed.error();
  return actors;
}

Result<void> place_register(std::vector<PlacedActor>& actors, const Topology& file, NodeId node,
                            const NodeOptions& options, const std::vector<Address>& listeners,
                            const OpenKeeper& open_keeper) {
  const Address registrar{node, Role::registrar, {}};
  actors.push_back({kMainThread, registrar,
                    std::make_unique<RegisterActor>(
                        registrar, std::make_shared<const Topology>(file),
                        RegisterOptions{options.process, options.register_rules, listeners,
                                        options.expects_cluster, options.may_raise_format, options.unix_time})});
  auto disk = open_keeper();
  if (!disk) return disk.error();
  const Address keeper{node, Role::keeper, {}};
  actors.push_back(
      {"keeper", keeper,
       std::make_unique<KeeperActor>(keeper, std::move(*disk),
                                     KeeperOptions{file.id, options.process, options.register_rules,
                                                   health_reporter(node, options), options.copy_sizes})});
  return {};
}

}  // namespace dkv
