// Full disks (rules F1 to F8). The scripts check progress: reads, deletes, expiry and locks go on, replicas
// stay in sync, and deleting keys lets writes resume.
#include <algorithm>
#include <deque>
#include <memory>
#include <optional>

#include "messages/admin/repair.hpp"
#include "tests/linearizability/batches.hpp"
#include "tests/sim/clients/lease_client.hpp"
#include "tests/sim/scenarios/failover_scenarios.hpp"
#include "tests/sim/scenarios/scenario_steps.hpp"

namespace dkv::sim {

namespace {

// A disk of 1 GiB and values of up to 16 MiB, both divided by 64.
constexpr std::uint64_t kVolumeBytes = std::uint64_t{16} << 20;
constexpr std::uint64_t kLargestFillBytes = std::uint64_t{256} << 10;
constexpr std::uint64_t kAmpleVolumeBytes = std::uint64_t{1} << 30;
constexpr std::size_t kFillWriters = 24;

class DiskStage {
 public:
  /// The nodes from 1 on get volumes of these sizes.
  DiskStage(FailoverCluster& cluster, const std::vector<std::uint64_t>& sizes)
      : cluster_(cluster), world_(cluster.world()) {
    world_.never_cut_checkpoints();
    for (const std::uint64_t size : sizes)
      volumes_.push_back(&world_.mount(NodeId{static_cast<std::uint32_t>(volumes_.size() + 1)}, size));
    world_.start_all();
    await_in_sync();
  }

  Volume& volume(std::size_t node) { return *volumes_.at(node - 1); }

  void await_in_sync() {
    cluster_.run_until("all copies are in sync", 30s, [&] { return is_in_sync(); });
    cluster_.run_for(1s);
  }

  void hold_locks() {
    for (int number = 0; number < 6; ++number) {
      const std::string key = std::string(LeaseHistory::kKeys) + std::to_string(number);
      LeaseClient& holder = holders_.emplace_back(cluster_);
      holder.grant(8s, key);
      cluster_.run_until("a lease is granted", 2s, [&] { return holder.has_lease(); });
      holder.acquire(key, 1s);
      cluster_.run_until("a lock is taken", 2s, [&] { return holder.has_token(); });
    }
  }

  /// Repeats the operation while the answer asks for that.
  void expect(const Operation& operation, Errc wanted) {
    Errc code = Errc::unavailable;
    for (int tries = 0; tries < 50 && is_transient(code); ++tries) code = ask({operation}).front();
    if (code == wanted) return;
    cluster_.violated(std::string(kind_of(operation.code).name) + " of " + std::string(operation.key) +
                      " ends with " + std::string(name_of(code)));
  }

  void write(std::uint64_t bytes) {
    const Operation put = new_put(bytes);
    expect(put, Errc::ok);
    stored_.push_back(put.key);
  }

  /// Many writers write until all are told that the disk is full.
  void fill() {
    const std::size_t before = stored_.size();
    for (int round = 0; round < 1000; ++round) {
      std::vector<Operation> puts(kFillWriters);
      for (Operation& put : puts) put = new_put(kLargestFillBytes >> world_.random().below(6));
      const std::vector<Errc> codes = ask(puts);
      for (std::size_t i = 0; i < puts.size(); ++i) {
        if (codes[i] == Errc::ok) stored_.push_back(puts[i].key);
      }
      if (std::ranges::count(codes, Errc::disk_full) < std::ssize(codes)) continue;
      if (stored_.size() == before) cluster_.violated("a disk with free space accepts no write");
      return;
    }
    cluster_.violated("writers are never told that the disk is full");
  }

  void delete_a_quarter() {
    for (std::size_t left = stored_.size() / 4; left > 0; --left) {
      std::swap(stored_[world_.random().below(stored_.size())], stored_.back());
      expect(linear::op::remove(stored_.back()), Errc::ok);
      stored_.pop_back();
    }
    cluster_.run_for(4s);
  }

  /// As a real node does if its store takes more than half of the disk.
  void deny_room_for_second_copies() {
    for (std::uint32_t node = 1; node <= volumes_.size(); ++node)
      world_.set_repair_obstacle(NodeId{node}, kNoRoomForBoth);
  }

  /// The primary commits these writes alone, but does not acknowledge them.
  void lose_replicas_during_writes() {
    for (const NodeId node : {kB, kC}) cluster_.crash(node);
    for (int i = 0; i < 4; ++i) {
      rpc::Request request;
      request.operations = {new_put(kLargestFillBytes)};
      world_.ask(kA, std::move(request), [](const rpc::Reply&) {});
    }
    cluster_.run_until("both are dropped", 10s, [&] { return cluster_.newest_of(kShard).in_sync.empty(); });
  }

  void check_service(std::uint64_t snapshots = 0) {
    for (const std::string_view key : stored_) expect(linear::op::get(key), Errc::ok);
    if (!std::ranges::all_of(holders_, &LeaseClient::trusts_lock)) cluster_.violated("a held lock is lost");
    if (!is_in_sync()) cluster_.violated("a replica is out of sync");
    if (cluster_.result().copies != snapshots)
      cluster_.violated(std::to_string(cluster_.result().copies) + " replicas have discarded their copies");
  }

  void check_no_write_failed() {
    if (std::ranges::any_of(volumes_, [](const Volume* one) { return one->failed_writes != 0; }))
      cluster_.violated("a disk has run out of space");
  }

 private:
  static bool is_transient(Errc code) {
    return code == Errc::overloaded || code == Errc::unavailable || code == Errc::moved;
  }

  bool is_in_sync() {
    const TopologyPtr newest = cluster_.newest();
    return std::ranges::all_of(newest->shards, [&](const ShardInfo& shard) {
      return cluster_.leader(shard.id) == shard.primary && shard.in_sync.size() == shard.replicas.size();
    });
  }

  Operation new_put(std::uint64_t bytes) {
    return linear::op::put(cluster_.transactions().keep("fill/" + std::to_string(++keys_)),
                           value_.substr(0, bytes));
  }

  /// Sends them all at once, each to its primary.
  std::vector<Errc> ask(const std::vector<Operation>& operations) {
    const auto codes = std::make_shared<std::vector<Errc>>(operations.size(), Errc::internal);
    const TopologyPtr topology = cluster_.newest();
    for (std::size_t i = 0; i < operations.size(); ++i) {
      rpc::Request request;
      request.operations = {operations[i]};
      world_.ask(topology->find_shard(topology->owner_of(operations[i].key))->primary, std::move(request),
                 [codes, i](const rpc::Reply& reply) { (*codes)[i] = single_result(reply).code; });
    }
    cluster_.run_until("every request is answered", 3s,
                       [&] { return std::ranges::count(*codes, Errc::internal) == 0; });
    if (std::ranges::any_of(*codes, is_transient)) cluster_.run_for(100ms);
    return *codes;
  }

  FailoverCluster& cluster_;
  SimWorld& world_;
  std::string_view value_ = cluster_.transactions().keep(std::string(kLargestFillBytes, 'v'));
  std::vector<Volume*> volumes_;
  std::deque<LeaseClient> holders_;
  std::vector<std::string_view> stored_;
  std::uint64_t keys_ = 0;
};

void fill_and_free(FailoverCluster& cluster, const std::vector<std::uint64_t>& sizes) {
  DiskStage stage(cluster, sizes);
  stage.hold_locks();
  for (int round = 0; round < 3; ++round) {
    stage.fill();
    cluster.run_for(3s);
    stage.check_service();
    stage.delete_a_quarter();
  }
  stage.check_no_write_failed();
}

void shards_fill_one_disk(FailoverCluster& cluster) { fill_and_free(cluster, {kVolumeBytes}); }

void all_disks_fill(FailoverCluster& cluster) {
  fill_and_free(cluster, {kVolumeBytes, kVolumeBytes, kVolumeBytes});
}

void replica_has_the_smaller_disk(FailoverCluster& cluster) {
  fill_and_free(cluster, {2 * kVolumeBytes, kVolumeBytes});
}

void one_disk_of_three_fills(FailoverCluster& cluster) {
  DiskStage stage(cluster, {kAmpleVolumeBytes, kAmpleVolumeBytes, kAmpleVolumeBytes});
  stage.hold_locks();
  stage.volume(1).leave_free(DiskLevel::kMostReservedBytes / 2);
  cluster.run_for(10s);
  for (int i = 0; i < 20; ++i) stage.write(kLargestFillBytes);
  stage.volume(1).foreign_bytes = 0;
  stage.await_in_sync();
  stage.check_service();
}

/// The other two copies go on, and the deletes follow puts that the third disk cannot hold.
void left_out_replica_stays_within_its_disk(FailoverCluster& cluster) {
  DiskStage stage(cluster, {kAmpleVolumeBytes, kVolumeBytes, kAmpleVolumeBytes});
  stage.deny_room_for_second_copies();
  for (int i = 0; i < 40; ++i) stage.write(kLargestFillBytes);
  cluster.run_for(3s);
  cluster.run_until("the full replica is left out", 20s, [&] {
    stage.volume(2).leave_free(kVolumeBytes / DiskLevel::kReservedShare);  // also what its log gives up
    return !in_sync(cluster, kB);
  });
  for (std::uint64_t bytes = 0; bytes < kVolumeBytes; bytes += kLargestFillBytes) {
    stage.write(kLargestFillBytes);
    cluster.run_for(100ms);
  }
  stage.check_no_write_failed();
  for (int i = 0; i < 8; ++i) stage.delete_a_quarter();
  stage.await_in_sync();
  stage.check_service(1);
}

void expiry_frees_a_full_disk(FailoverCluster& cluster) {
  DiskStage stage(cluster, {kVolumeBytes, kVolumeBytes});
  const std::string_view value = cluster.transactions().keep(std::string(kLargestFillBytes, 'e'));
  for (const char* key : {"e1", "e2", "e3", "e4", "e5", "e6", "e7", "e8"})
    stage.expect(linear::op::with_ttl(linear::op::put(key, value), 30'000), Errc::ok);
  stage.fill();
  cluster.run_for(30s);
  stage.write(kLargestFillBytes);
  stage.check_service();
}

void nodes_restart_on_full_disks(FailoverCluster& cluster) {
  DiskStage stage(cluster, {kVolumeBytes, kVolumeBytes, kVolumeBytes});
  stage.hold_locks();
  for (const NodeId node : {NodeId{1}, NodeId{2}, NodeId{3}}) {
    stage.fill();
    cluster.crash(node);
    cluster.run_for(5s);
    stage.delete_a_quarter();
    if (node == kC) cluster.run_for(25s);  // until F7 no longer holds the log
    cluster.world().start(node);
    stage.await_in_sync();
    stage.check_service();
  }
}

/// Each node starts as the primary of one shard, so a stall causes both a failover and drops.
void nodes_stall_while_disks_fill(FailoverCluster& cluster) {
  DiskStage stage(cluster, {kVolumeBytes, kVolumeBytes, kVolumeBytes});
  stage.deny_room_for_second_copies();
  stage.fill();
  for (const NodeId node : {kA, kB}) {
    stage.delete_a_quarter();
    stage.check_no_write_failed();
    cluster.world().freeze(node, cluster.world().now() + 10s);
    cluster.run_for(4s);
    stage.fill();
    stage.await_in_sync();
    // It takes the frames that were queued meanwhile all at once, so a checkpoint may have to wait for space.
    stage.volume(node.value).failed_writes = 0;
    stage.check_service();
  }
  stage.check_no_write_failed();
}

/// The held log takes half of the room that the deletes have made.
void log_is_not_held_for_ever(FailoverCluster& cluster) {
  DiskStage stage(cluster, {kVolumeBytes, kVolumeBytes, kVolumeBytes});
  stage.deny_room_for_second_copies();
  stage.fill();
  stage.delete_a_quarter();
  cluster.crash(kC);
  cluster.run_for(2s);
  stage.fill();
  cluster.run_for(32s);
  stage.write(kLargestFillBytes);
  cluster.world().start(kC);
  stage.await_in_sync();
  stage.check_service(1);
}

void held_log_yields_to_deletes(FailoverCluster& cluster) {
  DiskStage stage(cluster, {kVolumeBytes, kAmpleVolumeBytes});
  cluster.crash(kB);
  cluster.run_for(2s);
  stage.fill();
  stage.check_no_write_failed();
  stage.volume(1).leave_free(0);
  cluster.run_for(2s);
  stage.write(kLargestFillBytes);
  stage.delete_a_quarter();
}

void lone_primary_keeps_its_log(FailoverCluster& cluster) {
  DiskStage stage(cluster, {kVolumeBytes, kVolumeBytes, kVolumeBytes});
  stage.deny_room_for_second_copies();
  stage.fill();
  stage.delete_a_quarter();
  stage.lose_replicas_during_writes();
  cluster.run_for(40s);
  cluster.world().start(kB);
  cluster.run_until("one replica returns without the other", 10s, [&] { return in_sync(cluster, kB); });
  cluster.world().start(kC);
  stage.await_in_sync();
  stage.check_service();
}

/// Another program makes the primary give up its log.
void full_replicas_are_rebuilt_in_turn(FailoverCluster& cluster) {
  DiskStage stage(cluster, {kVolumeBytes, kVolumeBytes, kVolumeBytes});
  stage.deny_room_for_second_copies();
  stage.fill();
  stage.delete_a_quarter();
  stage.lose_replicas_during_writes();
  cluster.run_for(2s);
  stage.volume(1).leave_free(0);
  cluster.run_for(2s);
  stage.volume(1).foreign_bytes = 0;
  cluster.world().start_all();
  cluster.run_until("a replica is in sync", 20s, [&] { return !cluster.newest_of(kShard).in_sync.empty(); });
  if (cluster.result().copies > 1) cluster.violated("both replicas have discarded their copies at once");
  stage.await_in_sync();
  stage.delete_a_quarter();
  stage.check_service(2);
}

void checkpoint_does_not_fit(FailoverCluster& cluster) {
  DiskStage stage(cluster, {kAmpleVolumeBytes});
  // The last seven stay in the memtable.
  for (int i = 0; i < 39; ++i) stage.write(kLargestFillBytes);
  cluster.run_for(1s);
  // As if the disk had been this small all along. The other program takes what the log gives up.
  stage.volume(1).capacity = 2 * kVolumeBytes;
  for (int i = 0; i < 5000; ++i) {
    stage.volume(1).leave_free(std::uint64_t{64} << 10);
    cluster.run_for(1ms);
  }
  if (stage.volume(1).failed_writes == 0) cluster.violated("the script has made no checkpoint fail");
  stage.check_service();
  stage.delete_a_quarter();
  stage.delete_a_quarter();
  stage.write(kLargestFillBytes);
  stage.check_service();
}

void replica_catches_up_on_a_low_disk(FailoverCluster& cluster) {
  DiskStage stage(cluster, {kAmpleVolumeBytes, kAmpleVolumeBytes});
  cluster.crash(NodeId{2});
  cluster.run_for(3s);
  for (int i = 0; i < 12; ++i) stage.write(kLargestFillBytes);
  // Enough for the missing 3 MiB, but less than a replica usually leaves free.
  stage.volume(2).leave_free(DiskLevel::kMostReservedBytes + 20 * kLargestFillBytes);
  cluster.world().start(NodeId{2});
  stage.await_in_sync();
  stage.check_service();
  stage.check_no_write_failed();
}

void keepers_have_no_byte_left(FailoverCluster& cluster) {
  DiskStage stage(cluster, std::vector(5, kVolumeBytes));
  for (const std::size_t keeper : {3U, 4U, 5U}) stage.volume(keeper).leave_free(0);
  // Scattered slots make the topology larger.
  SlotMap goal = cluster.newest()->slots;
  for (std::size_t slot = 0; slot < 200; ++slot) goal[slot] = ShardId{slot % 2 == 0 ? 1U : 2U};
  cluster.set_goal(goal, NodeId{1});
  cluster.run_until("the keepers store a larger topology", 20s,
                    [&] { return cluster.newest()->slots == goal; });
}

/// The default limits, divided by 64 too.
void scale_limits_to_volume(NodeOptions& options) {
  const NodeOptions usual;
  options.copy.freeze_bytes = usual.copy.freeze_bytes / 64;
  options.copy.freeze_log_bytes = usual.copy.freeze_log_bytes / 64;
  options.copy.max_bytes = usual.copy.max_bytes / 64;
  options.log_segment_bytes = usual.log_segment_bytes / 64;
  options.log_retain_bytes = usual.log_retain_bytes / 64;
  options.snapshot_chunk_bytes = usual.snapshot_chunk_bytes;
}

Scenario on_volumes(const char* name, void (*script)(FailoverCluster&), std::size_t nodes,
                    std::size_t shards) {
  return {.name = name,
          .script = script,
          .members = nodes,
          .first_keeper = nodes == 3 ? 1U : 0U,
          .shards = shards,
          .spreads_slots = true,
          .shares_nodes = true,
          .spreads_primaries = true,
          .set_limits = scale_limits_to_volume};
}

/// So that two copies can fail.
Scenario with_other_keepers(Scenario scenario) {
  scenario.first_keeper = 0;
  return scenario;
}

}  // namespace

const std::vector<Scenario>& full_disk_scenarios() {
  static const std::vector<Scenario> kAll = {
      on_volumes("shards-fill-one-disk", shards_fill_one_disk, 1, 6),
      on_volumes("all-disks-fill", all_disks_fill, 3, 6),
      on_volumes("replica-has-the-smaller-disk", replica_has_the_smaller_disk, 2, 1),
      on_volumes("one-disk-of-three-fills", one_disk_of_three_fills, 3, 3),
      on_volumes("left-out-replica-stays-within-its-disk", left_out_replica_stays_within_its_disk, 3, 1),
      on_volumes("expiry-frees-a-full-disk", expiry_frees_a_full_disk, 2, 2),
      on_volumes("nodes-restart-on-full-disks", nodes_restart_on_full_disks, 3, 3),
      on_volumes("nodes-stall-while-disks-fill", nodes_stall_while_disks_fill, 3, 3),
      on_volumes("log-is-not-held-for-ever", log_is_not_held_for_ever, 3, 1),
      on_volumes("held-log-yields-to-deletes", held_log_yields_to_deletes, 2, 1),
      with_other_keepers(on_volumes("lone-primary-keeps-its-log", lone_primary_keeps_its_log, 3, 1)),
      with_other_keepers(
          on_volumes("full-replicas-are-rebuilt-in-turn", full_replicas_are_rebuilt_in_turn, 3, 1)),
      on_volumes("checkpoint-does-not-fit", checkpoint_does_not_fit, 1, 1),
      on_volumes("replica-catches-up-on-a-low-disk", replica_catches_up_on_a_low_disk, 2, 1),
      on_volumes("keepers-have-no-byte-left", keepers_have_no_byte_left, 2, 2),
  };
  return kAll;
}

}  // namespace dkv::sim
