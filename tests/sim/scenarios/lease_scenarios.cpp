// Scripted leases, locks and waits on three shards, for the rules L, K and W. Most only provoke an anomaly,
// and leave its detection to LeaseHistory. Unless a script says otherwise, the lease is at kHome and the key
// at kLeft.
#include <memory>

#include "messages/reserved/leases.hpp"
#include "tests/sim/clients/lease_client.hpp"
#include "tests/sim/scenarios/stage.hpp"

namespace dkv::sim {

namespace {

constexpr Duration kShortTtl = 2s;
constexpr Duration kLongTtl = 8s;
constexpr Duration kPatience = 30s;
constexpr std::uint64_t kAlways = 1'000'000;

class LeaseStage : public Stage {
 public:
  using Process = std::unique_ptr<LeaseClient>;
  using Stage::Stage;

  std::string new_key(ShardId shard) { return std::string(key_in(shard, LeaseHistory::kKeys)); }
  Process process(double clock_rate = 1) { return std::make_unique<LeaseClient>(cluster, clock_rate); }
  void finish(const Process& one, Duration most = 500ms) {
    cluster.run_until("a client's call is answered", most, [&] { return one->is_idle(); });
  }
  Process with_lease(Duration ttl, double clock_rate = 1) {
    Process one = process(clock_rate);
    one->grant(ttl, new_key(kHome));
    finish(one);
    return one;
  }
  /// It is queued for `key`, or has it.
  Process waiter(Duration ttl, Duration wait = kPatience) {
    Process one = with_lease(ttl);
    one->acquire(key, wait);
    cluster.run_for(kMoment);
    return one;
  }
  void await_lock(const Process& one, Duration most) {
    cluster.run_until("a waiter gets the lock", most, [&] { return one->has_token(); });
  }
  Process holder(Duration ttl) {
    Process one = waiter(ttl);
    await_lock(one, kMoment);
    return one;
  }
  /// It has seen the key, and waits for a change.
  Process observer() {
    Process one = process();
    one->observe(key, {});
    finish(one);
    one->observe(key, kPatience);
    cluster.run_for(kMoment);
    return one;
  }
  void overwrite() {
    const Process writer = process();
    writer->put({key}, false);
    finish(writer);
  }
  /// So that no lease is spared any more because an epoch has just begun.
  void outlast_grace() { cluster.run_for(3500ms); }
  void expect_calm() { cluster.leases().expect_calm(world.now()); }
  std::vector<NodeId> copies_of(ShardId shard) {
    const ShardInfo info = cluster.newest_of(shard);
    return {info.primary, info.replicas[0]};
  }

  const std::string key = new_key(kLeft);
};

// ---- L1: only "missing" deletes keys

void shard_of_a_lease_is_down(LeaseStage& stage) {
  const auto holder = stage.holder(kShortTtl);
  stage.cluster.run_for(kPastCleanup);  // the key's shard learns when the lease should end
  for (const NodeId node : stage.copies_of(kHome)) stage.cluster.crash(node);
  stage.cluster.run_for(8s);
  stage.world.start_all();
  holder->lost_per_million = kAlways;
  stage.cluster.run_until("the shard has a primary", 10s,
                          [&] { return stage.cluster.leader(kHome) != NodeId{}; });
  stage.cluster.run_for(2s);  // until the holder has found it
  holder->lost_per_million = 0;
  stage.cluster.run_until("the holder trusts its lock again", 1s, [&] { return holder->trusts_lock(); });
}

void revocation_is_lost(LeaseStage& stage) {
  auto holder = stage.holder(kLongTtl);
  stage.stop_commits(kHome);
  holder->revoke();
  stage.cluster.run_for(kMoment);
  holder.reset();
  stage.fail_over(kHome);
}

/// The key's shard asks the old primary about a lease that the new one has granted.
void deposed_primary_is_asked_for_a_lease(LeaseStage& stage) {
  const ShardInfo home = stage.cluster.newest_of(kHome);
  const NodeId asker = stage.cluster.leader(kLeft);
  stage.world.hide_topologies(asker, stage.world.now() + 6s);
  stage.world.hide_topologies(home.primary, stage.world.now() + 6s);
  stage.cluster.cut_off(home.primary, true);
  stage.cluster.set_cut(home.primary, asker, true, true, false);
  stage.await_takeover(home);
  const auto service = stage.with_lease(kShortTtl);
  service->put({stage.new_key(kRight), stage.key}, true);
  stage.finish(service);
  stage.cluster.run_for(4s);
}

// ---- L2 and L3: a lease and its holder

void slot_grants_again_after_a_failover(LeaseStage& stage) {
  for (int round = 0; round < 2; ++round) {
    const auto service = stage.process();
    service->grant(kShortTtl, stage.key, [&] { service->revoke(); });
    stage.finish(service);
    stage.hand_over(kLeft);
  }
}

/// It reads the answer to its grant when the lease has expired, and renews it.
void holder_sleeps_through_its_lease(LeaseStage& stage) {
  stage.outlast_grace();
  const auto sleeper = stage.process();
  sleeper->grant(kShortTtl, stage.key);
  sleeper->pause(3s);
  stage.cluster.run_for(4s);
}

void holder_has_a_slow_clock(LeaseStage& stage) {
  stage.outlast_grace();
  stage.with_lease(kShortTtl, LeaseClient::kSlowClock);
}

/// The lost renewal would promise more than the grace after the failover.
void renewal_is_lost(LeaseStage& stage) {
  auto holder = stage.with_lease(14s);
  holder->pause(13s);
  stage.cluster.run_for(13s - kMoment);
  stage.stop_commits(kHome);
  stage.cluster.run_for(kPastCleanup);
  holder.reset();
  stage.fail_over(kHome);
}

// ---- L4: markers

void plain_put_detaches_a_key(LeaseStage& stage) {
  const auto holder = stage.holder(kShortTtl);
  stage.overwrite();
}

/// The replica gets the frame with the key, and no later one.
void primary_fails_after_a_key(LeaseStage& stage) {
  auto service = stage.with_lease(kShortTtl);
  const auto is_armed = std::make_shared<bool>(true);
  stage.world.on_publish([&stage, is_armed](const FrameView& frame) {
    if (!*is_armed || std::ranges::find(frame.events, stage.key, &Event::key) == frame.events.end()) return;
    *is_armed = false;
    stage.stop_commits(kLeft);
  });
  service->put({stage.key}, true);
  stage.cluster.run_for(kMoment);
  service.reset();
  *is_armed = false;
  stage.fail_over(kLeft);
}

void key_changes_before_missing_arrives(LeaseStage& stage) {
  const auto holder = stage.holder(kShortTtl);
  const auto other = stage.with_lease(kLongTtl);
  holder->put({stage.new_key(kLeft)}, true);  // so that the shard still follows the lease
  stage.finish(holder);
  stage.hold(News::answer, kLeft);
  holder->revoke();
  stage.cluster.run_for(kShortTtl + kPastCleanup);
  other->put({stage.key}, true);
  stage.finish(other);
  stage.release(News::answer, kLeft);
}

void marker_survives_a_failover(LeaseStage& stage) {
  const auto holder = stage.holder(kShortTtl);
  stage.fail_over(kLeft);
}

void marker_moves_with_its_slot(LeaseStage& stage) {
  const auto holder = stage.holder(kShortTtl);
  stage.move(stage.key, kRight);
}

// ---- L5

/// One lease is in the key's slot, and one on another shard.
void leases_of_waiters_end(LeaseStage& stage) {
  const auto holder = stage.holder(kLongTtl);
  const auto local = stage.process();
  local->grant(kLongTtl, stage.key, [&] { local->acquire(stage.key, kPatience); });
  const auto remote = stage.waiter(kLongTtl);
  const auto next = stage.waiter(kLongTtl);
  local->revoke();
  remote->revoke();
  stage.cluster.run_for(kPastCleanup);
  holder->release();
  stage.await_lock(next, kPastCleanup);
}

// ---- L6: outages

/// Too briefly for a failover. The holder has looked for another primary, and returns late.
void shard_of_a_lease_freezes(LeaseStage& stage) {
  const auto holder = stage.holder(kShortTtl);
  stage.outlast_grace();
  for (const NodeId node : stage.copies_of(kHome)) stage.world.freeze(node, stage.world.now() + 1200ms);
  holder->lost_per_million = kAlways;
  stage.cluster.run_for(3s);
  holder->lost_per_million = 0;
  stage.cluster.run_for(4s);
}

/// Neither outage is long, but the holder misses the moment between them.
void shard_of_a_lease_freezes_twice(LeaseStage& stage) {
  const auto holder = stage.holder(kShortTtl);
  stage.outlast_grace();
  holder->lost_per_million = kAlways;
  for (int outage = 0; outage < 2; ++outage) {
    for (const NodeId node : stage.copies_of(kHome)) stage.world.freeze(node, stage.world.now() + 750ms);
    stage.cluster.run_for(1050ms);
  }
  holder->lost_per_million = 0;
  stage.cluster.run_for(4s);
}

void disk_of_a_lease_is_full(LeaseStage& stage) {
  const auto holder = stage.holder(kShortTtl);
  stage.outlast_grace();
  for (const NodeId node : stage.copies_of(kHome)) stage.world.limit_disks(node, 0);
  stage.cluster.run_for(4s);
  for (const NodeId node : stage.copies_of(kHome)) stage.world.unlimit_disks(node);
  stage.cluster.run_for(4s);
}

void lease_moves_with_its_slot(LeaseStage& stage) {
  const auto holder = stage.holder(kShortTtl);
  stage.move(lease_key(stage.cluster.leases().grants.back().id), kRight);
  stage.cluster.run_for(6s);
  if (!holder->trusts_lock()) stage.cluster.violated("the holder cannot renew its lease at the new owner");
}

void holder_dies_before_a_failover(LeaseStage& stage) {
  stage.holder(kLongTtl);
  stage.cluster.run_for(2s);
  stage.fail_over(kHome);
  stage.expect_calm();
}

/// The holder looks for the lease's new shard for longer than its TTL.
void holder_finds_the_new_shard_late(LeaseStage& stage) {
  const auto holder = stage.holder(kShortTtl);
  const std::string lease = lease_key(stage.cluster.leases().grants.back().id);
  stage.outlast_grace();
  stage.move(lease, kRight);
  holder->lost_per_million = kAlways;
  stage.cluster.run_for(2300ms);
  holder->lost_per_million = 0;
  stage.cluster.run_for(3s);
}

/// As a new shard gets its slots from one shard after another.
void slots_arrive_beside_a_dead_holder(LeaseStage& stage) {
  stage.outlast_grace();
  auto holder = stage.holder(kShortTtl);
  const auto next = stage.waiter(kLongTtl);
  holder.reset();
  for (const TimePoint end = stage.world.now() + kShortTtl + 1s; stage.world.now() < end;) {
    stage.move(stage.new_key(kRight), kHome);
    stage.cluster.run_for(500ms);
  }
  if (!next->has_token()) stage.cluster.violated("a dead holder keeps its lock while other slots arrive");
}

// ---- L7: an admin revokes a lease

void fail_over_lease(LeaseStage& stage, const LeaseId&) { stage.fail_over(kHome); }
void move_lease(LeaseStage& stage, const LeaseId& lease) { stage.move(lease_key(lease), kRight); }
void restart_shard_of_lease(LeaseStage& stage, const LeaseId&) {
  for (const NodeId node : stage.copies_of(kHome)) stage.cluster.crash(node);
  stage.world.start_all();
  stage.cluster.run_until("the shard has a primary", 10s,
                          [&] { return stage.cluster.leader(kHome) != NodeId{}; });
}

/// The holder reaches the cluster again only after the fault.
template <auto kFault>
void revoked_lease_meets(LeaseStage& stage) {
  constexpr Duration kTtl = 20s;
  const auto holder = stage.holder(kTtl);
  const LeaseHistory::Grant& grant = stage.cluster.leases().grants.back();
  const auto next = stage.waiter(kTtl);
  holder->lost_per_million = kAlways;
  holder->be_revoked();
  stage.cluster.run_until("the revocation is confirmed", kPastCleanup,
                          [&] { return grant.admin_revokes.until != kNever; });
  kFault(stage, grant.id);
  holder->lost_per_million = 0;
  stage.cluster.run_until("the holder is refused", kTtl / 4, [&] { return !holder->has_lease(); });
  stage.await_lock(next, kTtl);
}

void revocation_by_an_admin_is_lost(LeaseStage& stage) {
  const auto holder = stage.holder(kLongTtl);
  stage.stop_commits(kHome);
  holder->be_revoked();
  stage.cluster.run_for(kMoment);
  stage.fail_over(kHome);
  stage.cluster.run_for(2s);
}

// ---- K1 and K2: tokens, and lost answers

void paused_holder_returns(LeaseStage& stage) {
  const std::string counter = std::string(LeaseHistory::kCounters) + "1";
  const auto paused = stage.holder(kShortTtl);
  const auto next = stage.waiter(kLongTtl);
  paused->read_counter(counter);
  stage.finish(paused);
  paused->pause(5s);
  stage.await_lock(next, 5s);
  if (!next->has_token()) return;
  next->read_counter(counter, [&] { next->write_counter(counter); });
  stage.cluster.run_for(5s);
  paused->write_counter(counter, [&] { paused->release(); });
  stage.finish(paused);
}

/// It has the lock, but does not know.
LeaseStage::Process uninformed_holder(LeaseStage& stage, Duration wait) {
  auto holder = stage.with_lease(kLongTtl);
  holder->acquire(stage.key, wait);
  holder->lost_per_million = kAlways;
  stage.cluster.run_for(kMoment);
  holder->lost_per_million = 0;
  return holder;
}

void answer_to_a_waiter_is_lost(LeaseStage& stage) { stage.finish(uninformed_holder(stage, 1s), 4s); }

void waiter_gives_up_too_late(LeaseStage& stage) {
  const auto quitter = uninformed_holder(stage, kPatience);
  const auto next = stage.waiter(kLongTtl);
  quitter->give_up();
  stage.await_lock(next, 2 * kLongTtl);
}

// ---- K3: the queue

/// The lock is released, and a brief wait times out, while the first waiter is about to repeat its put.
void lock_is_free_between_two_repeats(LeaseStage& stage) {
  const auto holder = stage.holder(kLongTtl);
  const auto hasty = stage.with_lease(kLongTtl);
  const auto hasty_without_transaction = stage.process();
  hasty_without_transaction->grant(kLongTtl, stage.key);
  stage.finish(hasty_without_transaction);
  const auto first = stage.waiter(kLongTtl);
  const LeaseHistory::Put& put = stage.cluster.leases().puts.back();
  first->answer_delay = 300ms;
  stage.cluster.run_until("the waiter is told to repeat", 3s, [&] { return !put.queued.empty(); });
  holder->release();
  stage.finish(holder);
  hasty->acquire(stage.key, 50ms);
  hasty_without_transaction->acquire(stage.key, 50ms);
  stage.cluster.run_for(1s);
}

void older_waiter_returns_last(LeaseStage& stage) {
  const auto holder = stage.holder(kLongTtl);
  const auto older = stage.waiter(kLongTtl);
  stage.cluster.run_for(1s);
  const auto younger = stage.waiter(kLongTtl);
  older->pause(1s);
  stage.hand_over(kLeft);
  stage.cluster.run_for(1500ms);
  holder->release();
  stage.cluster.run_for(1s);
}

/// A put can succeed after it has timed out and left the queue. If its success counted as proof of a position
/// until then, LeaseHistory would report the waiters that have rightly passed it.
void success_proves_no_position_after_the_timeout(LeaseStage& stage) {
  constexpr Duration kWait = 100ms;
  const auto one = stage.waiter(kLongTtl, kWait);
  stage.await_lock(one, kMoment);
  const LeaseHistory::Put& put = stage.cluster.leases().puts.back();
  if (put.queued.at(0).until > put.invoked + kWait)
    stage.cluster.violated("a put counts as queued after its timeout");
}

/// The oldest waiter cannot check its lease. Its retry waits until that attempt fails, and then queues again.
void retry_waits_for_a_failing_attempt(LeaseStage& stage) {
  const auto holder = stage.holder(kLongTtl);
  const auto oldest = stage.waiter(kLongTtl);
  stage.cluster.run_for(300ms);
  const auto second = stage.waiter(kLongTtl);
  const auto third = stage.waiter(kLongTtl);
  stage.cluster.run_for(1300ms);
  stage.hold(StepKind::prepare, kHome);
  holder->release();
  stage.cluster.run_for(2400ms);
  stage.drop(StepKind::prepare, kHome);
  stage.cluster.run_for(1s);
  if (second->has_token()) second->release();
  stage.await_lock(oldest, 1s);
}

// ---- W1 to W3: waiting reads

void key_changes_before_a_wait(LeaseStage& stage) {
  stage.expect_calm();
  const auto observer = stage.observer();
  stage.overwrite();
  stage.finish(observer);
  stage.overwrite();
  observer->observe(stage.key, kPatience);
  stage.cluster.run_for(1s);
}

void lease_ends_during_a_wait(LeaseStage& stage) {
  stage.expect_calm();
  const auto holder = stage.holder(kLongTtl);
  const auto observer = stage.observer();
  holder->revoke();
  stage.cluster.run_for(1s);
}

void key_moves_during_a_wait(LeaseStage& stage) {
  stage.expect_calm();
  const auto observer = stage.observer();
  stage.move(stage.key, kRight);
  stage.overwrite();
}

void change_that_woke_a_wait_is_lost(LeaseStage& stage) {
  const auto observer = stage.observer();
  stage.stop_commits(kLeft);
  stage.process()->put({stage.key}, false);
  stage.cluster.run_for(kMoment);
  stage.fail_over(kLeft);
}

}  // namespace

const std::vector<Scenario>& lease_scenarios() {
  static const std::vector<Scenario> kAll = {
      staged<shard_of_a_lease_is_down, LeaseStage>("shard-of-a-lease-is-down"),
      staged<revocation_is_lost, LeaseStage>("revocation-is-lost"),
      staged<deposed_primary_is_asked_for_a_lease, LeaseStage>("deposed-primary-is-asked-for-a-lease"),
      staged<slot_grants_again_after_a_failover, LeaseStage>("slot-grants-again-after-a-failover"),
      staged<holder_sleeps_through_its_lease, LeaseStage>("holder-sleeps-through-its-lease"),
      staged<holder_has_a_slow_clock, LeaseStage>("holder-has-a-slow-clock"),
      staged<renewal_is_lost, LeaseStage>("renewal-is-lost"),
      staged<plain_put_detaches_a_key, LeaseStage>("plain-put-detaches-a-key"),
      staged<primary_fails_after_a_key, LeaseStage>("primary-fails-after-a-key"),
      staged<key_changes_before_missing_arrives, LeaseStage>("key-changes-before-missing-arrives"),
      staged<marker_survives_a_failover, LeaseStage>("marker-survives-a-failover"),
      staged<marker_moves_with_its_slot, LeaseStage>("marker-moves-with-its-slot"),
      staged<leases_of_waiters_end, LeaseStage>("leases-of-waiters-end"),
      staged<shard_of_a_lease_freezes, LeaseStage>("shard-of-a-lease-freezes"),
      staged<shard_of_a_lease_freezes_twice, LeaseStage>("shard-of-a-lease-freezes-twice"),
      staged<disk_of_a_lease_is_full, LeaseStage>("disk-of-a-lease-is-full"),
      staged<lease_moves_with_its_slot, LeaseStage>("lease-moves-with-its-slot"),
      staged<holder_dies_before_a_failover, LeaseStage>("holder-dies-before-a-failover"),
      staged<holder_finds_the_new_shard_late, LeaseStage>("holder-finds-the-new-shard-late"),
      staged<slots_arrive_beside_a_dead_holder, LeaseStage>("slots-arrive-beside-a-dead-holder"),
      staged<revoked_lease_meets<fail_over_lease>, LeaseStage>("revoked-lease-fails-over"),
      staged<revoked_lease_meets<move_lease>, LeaseStage>("revoked-lease-moves"),
      staged<revoked_lease_meets<restart_shard_of_lease>, LeaseStage>("revoked-lease-restarts"),
      staged<revocation_by_an_admin_is_lost, LeaseStage>("revocation-by-an-admin-is-lost"),
      staged<paused_holder_returns, LeaseStage>("paused-holder-returns"),
      staged<answer_to_a_waiter_is_lost, LeaseStage>("answer-to-a-waiter-is-lost"),
      staged<waiter_gives_up_too_late, LeaseStage>("waiter-gives-up-too-late"),
      staged<lock_is_free_between_two_repeats, LeaseStage>("lock-is-free-between-two-repeats"),
      staged<older_waiter_returns_last, LeaseStage>("older-waiter-returns-last"),
      staged<success_proves_no_position_after_the_timeout, LeaseStage>(
          "success-proves-no-position-after-the-timeout"),
      staged<retry_waits_for_a_failing_attempt, LeaseStage>("retry-waits-for-a-failing-attempt"),
      staged<key_changes_before_a_wait, LeaseStage>("key-changes-before-a-wait"),
      staged<lease_ends_during_a_wait, LeaseStage>("lease-ends-during-a-wait"),
      staged<key_moves_during_a_wait, LeaseStage>("key-moves-during-a-wait"),
      staged<change_that_woke_a_wait_is_lost, LeaseStage>("change-that-woke-a-wait-is-lost"),
  };
  return kAll;
}

}  // namespace dkv::sim
