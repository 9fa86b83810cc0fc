// Scripted transactions on three shards, for the rules T1 to T15. Each script holds back or repeats one kind
// of message, and causes a fault meanwhile. Most only provoke an anomaly, and leave its detection to the
// checks of TransactionClient.
#include <algorithm>

#include "tests/linearizability/batches.hpp"
#include "tests/sim/scenarios/stage.hpp"

namespace dkv::sim {

namespace {

namespace op = linear::op;

/// Each application shows, because it increments.
Batch transfer(const Stage& stage) {
  return {.operations = {op::add(stage.home, -7), op::add(stage.left, 7)}, .is_idempotent = true};
}

Batch early_transfer(const Stage& stage) {
  Batch batch = transfer(stage);
  batch.answers_early = true;
  return batch;
}

/// Reads `left` at once, and `right` when finish_slow_read() lets it.
void start_slow_read(Stage& stage) {
  stage.hold(StepKind::prepare, kRight);
  stage.run_atomically({op::get(stage.home), op::get(stage.left), op::get(stage.right)});
}

/// Whoever sees this write must also see all that has happened to `left` before.
void finish_slow_read(Stage& stage) {
  stage.write(stage.right);
  stage.release(StepKind::prepare, kRight);
}

// ---- T1: a primary loses what it has not committed

void participant_loses_its_intent(Stage& stage) {
  stage.stop_commits(kLeft);
  stage.run(transfer(stage));
  stage.fail_over(kLeft);
}

void home_loses_its_decision(Stage& stage) {
  stage.stop_commits(kHome);
  Batch batch = early_transfer(stage);
  batch.ack = AckMode::local;  // which is ignored
  stage.run(std::move(batch));
  stage.fail_over(kHome);
}

void participant_loses_its_writes(Stage& stage) {
  stage.hold(StepKind::commit, kLeft);
  stage.run(transfer(stage));
  stage.stop_commits(kLeft);
  stage.release(StepKind::commit, kLeft);
  stage.cluster.run_for(kPastCleanup);
  stage.fail_over(kLeft);
}

void home_loses_its_outcome(Stage& stage) {
  stage.hold(StepKind::applied, kHome);
  const Stage::Call call = stage.run(transfer(stage));
  stage.stop_commits(kHome);
  stage.release(StepKind::applied, kHome);
  stage.cluster.run_for(kPastCleanup);
  stage.fail_over(kHome);
  stage.client.resend(call);
  stage.await(call, 1s);
}

// ---- T2

void deposed_primary_is_asked_to_confirm(Stage& stage) {
  const ShardInfo left = stage.cluster.newest_of(kLeft);
  stage.keep_uninformed(kHome);
  stage.cluster.cut_off(left.primary, true);
  stage.cluster.set_cut(left.primary, stage.cluster.leader(kHome), true, true, false);
  stage.cluster.run_for(500ms);  // so that the attempt outlasts the failover
  start_slow_read(stage);
  stage.await_takeover(left);
  stage.write(stage.left);
  finish_slow_read(stage);
}

// ---- T3: what locks stop

void plain_read_meets_an_intent(Stage& stage) {
  stage.hold(StepKind::commit, kLeft);
  stage.await(stage.run(early_transfer(stage)), kMoment);
  const Stage::Call read = stage.read(stage.left);
  stage.release(StepKind::commit, kLeft);
  stage.await(read, kMoment);
}

void plain_write_meets_an_intent(Stage& stage) {
  stage.hold(StepKind::commit, kLeft);
  stage.run(transfer(stage));
  const Stage::Call write = stage.run_plain(op::add(stage.left, 100));
  stage.release(StepKind::commit, kLeft);
  stage.await(write, kMoment);
}

void key_changes_during_a_read(Stage& stage) {
  start_slow_read(stage);
  stage.write(stage.left);
  finish_slow_read(stage);
}

void key_appears_during_a_prefix_read(Stage& stage) {
  stage.hold(StepKind::prepare, kRight);
  const Stage::Call read =
      stage.run_atomically({op::get(stage.home), op::on_prefix(op::get(TransactionClient::kKeys))});
  stage.write(stage.left);
  finish_slow_read(stage);
  stage.await(read, 1s);
}

/// The batch precedes the write of `left`, so the later read must see its write.
void home_is_read_before_the_decision(Stage& stage) {
  stage.hold(StepKind::confirmed, kHome);
  stage.run_atomically({op::add(stage.home, 1), op::get(stage.left), op::get(stage.right)});
  stage.write(stage.left);
  stage.read(stage.home);
  stage.release(StepKind::confirmed, kHome);
}

// ---- T4 and T5: failovers, migrations and expiry

void intent_survives_a_failover(Stage& stage) {
  stage.hold(StepKind::commit, kLeft);
  stage.await(stage.run(early_transfer(stage)), kMoment);
  stage.fail_over(kLeft);
  stage.read(stage.left);
}

void intent_moves_with_its_slot(Stage& stage) {
  for (const ShardId shard : {kLeft, kRight}) stage.hold(StepKind::commit, shard);
  stage.await(stage.run(early_transfer(stage)), kMoment);
  stage.move(stage.left, kRight);
  stage.read(stage.left);
}

void decision_moves_with_its_slot(Stage& stage) {
  stage.hold(StepKind::commit, kLeft);
  const Stage::Call call = stage.run(transfer(stage));
  stage.move(stage.home, kRight);
  stage.client.resend(call);
  stage.drop(StepKind::commit, kLeft);
  stage.await(call, 1s);
}

void commit_arrives_during_a_hold(Stage& stage) {
  stage.hold(StepKind::commit, kLeft);
  stage.run(transfer(stage));
  const NodeId destination = stage.cluster.leader(kRight);
  for (const Keeper& keeper : stage.world.topology().keepers)
    stage.world.delay(keeper.node, destination, 30ms);
  stage.start_move(stage.left, kRight);
  stage.cluster.run_until("the destination asks for the slot", 6s,
                          [&] { return stage.cluster.member(destination, kRight)->has_pending(); });
  stage.release(StepKind::commit, kLeft);
  stage.await_move(stage.left, kRight);
}

void key_moves_during_a_read(Stage& stage) {
  stage.keep_uninformed(kHome);
  start_slow_read(stage);
  stage.move(stage.left, kRight);
  stage.write(stage.left);
  finish_slow_read(stage);
}

void expire_left_during_a_read(Stage& stage) {
  stage.run_plain(op::with_ttl(op::put(stage.left, "1"), 200));
  start_slow_read(stage);
  stage.cluster.run_for(200ms);
  stage.read(stage.left);
}

void key_expires_during_a_read(Stage& stage) {
  expire_left_during_a_read(stage);
  finish_slow_read(stage);
}

void lost_lock_is_taken_again(Stage& stage) {
  expire_left_during_a_read(stage);
  stage.repeat_first(StepKind::prepare, kLeft);
  finish_slow_read(stage);
}

// ---- T6 to T10: lost, late and repeated messages

void prepare_and_commit_arrive_again(Stage& stage) {
  stage.await(stage.run(transfer(stage)), kMoment);
  stage.cluster.run_for(kPastCleanup);
  stage.hold(StepKind::abort, kLeft);
  stage.repeat_first(StepKind::prepare, kLeft);
  stage.repeat_first(StepKind::commit, kLeft);
}

/// For longer than any deadline. The other slot applies its writes at once.
void one_commit_is_lost_for_long(Stage& stage) {
  stage.hold(StepKind::commit, kRight);
  stage.run_atomically({op::add(stage.home, -2), op::add(stage.left, 1), op::add(stage.right, 1)});
  stage.cluster.run_for(6s);
  stage.drop(StepKind::commit, kRight);
}

void applied_is_lost(Stage& stage) {
  stage.hold(StepKind::applied, kHome);
  const Stage::Call call = stage.run(transfer(stage));
  stage.drop(StepKind::applied, kHome);
  stage.await(call, 1s);
}

void older_batch_wounds_an_intent(Stage& stage) {
  // The home hears of the older batch first, and so gives the next one a higher ticket.
  stage.hold(StepKind::prepare, kLeft);
  stage.run_atomically(
      {op::add(stage.key_in(kRight), 1), op::add(stage.key_in(kHome), 1), op::add(stage.left, 10)});
  const auto older = stage.drop(StepKind::prepare, kLeft);
  stage.hold(StepKind::prepare, kRight);
  stage.run_atomically({op::add(stage.home, 1), op::add(stage.left, 1), op::add(stage.right, 1)});
  for (const auto& deliver : older) deliver();
  stage.cluster.run_for(kMoment);
  stage.release(StepKind::prepare, kRight);
}

/// The same node is the home's primary again when the vote arrives.
void vote_of_an_earlier_epoch_arrives(Stage& stage) {
  for (const StepKind kind : {StepKind::vote, StepKind::ask}) stage.hold(kind, kHome);
  stage.hold(StepKind::abort, kLeft);
  stage.run(transfer(stage));
  stage.hand_over(kHome);
  // A primary that is still starting refuses a handover.
  const NodeId next = stage.cluster.leader(kHome);
  stage.cluster.run_until("the new primary serves", 1s, [&] {
    return stage.cluster.member(next, kHome)->primary()->moves(stage.world.now_at(next));
  });
  stage.hand_over(kHome);
  stage.hold(StepKind::prepare, kLeft);
  stage.run_atomically({op::add(stage.home, -1), op::add(stage.left, 1)});
  stage.release(StepKind::vote, kHome);
}

void retry_meets_its_transaction(Stage& stage) {
  stage.hold(StepKind::commit, kLeft);
  const Stage::Call call = stage.run(transfer(stage));
  stage.client.resend(call);
  stage.cluster.run_for(kMoment);
  stage.release(StepKind::commit, kLeft);
  stage.await(call, kMoment);
}

void failed_batch_arrives_again(Stage& stage) {
  const Stage::Call call = stage.run(
      {.operations = {op::add(stage.home, 1), op::add(stage.left, -1, {.min = 0})}, .is_idempotent = true});
  stage.await(call, kMoment);
  stage.write(stage.left);
  stage.client.resend(call);
}

// ---- T11 and T12: progress

void batches_lock_in_opposite_order(Stage& stage) {
  const Stage::Call first = stage.client.submit({{op::add(stage.home, 1), op::add(stage.left, 1)}});
  const Stage::Call second = stage.client.submit({{op::add(stage.left, 10), op::add(stage.home, 10)}});
  for (const Stage::Call call : {first, second}) stage.await(call, 500ms);
}

void home_forgets_its_attempt(Stage& stage) {
  stage.hold(StepKind::vote, kHome);
  stage.run(transfer(stage));
  stage.fail_over(kHome);
}

void younger_batch_queues_behind_a_waiter(Stage& stage) {
  const std::string_view free = stage.key_in(kLeft);
  stage.hold(StepKind::commit, kLeft);
  stage.run(transfer(stage));
  // Reads at the home make it theirs, and block nobody.
  const Stage::Call older = stage.run_atomically({op::get(stage.home), op::get(stage.left), op::get(free)});
  const Stage::Call younger = stage.run_atomically({op::add(stage.key_in(kHome), 1), op::add(free, 1)});
  stage.release(StepKind::commit, kLeft);
  for (const Stage::Call call : {older, younger}) stage.await(call, 1s);
  if (stage.client.is_answered(older) && stage.client[older].results.back().code == Errc::ok)
    stage.cluster.violated("a younger batch has overtaken one that waited");
}

/// The scan ends one attempt after the other. The first must not lock its key again meanwhile.
void scan_meets_two_younger_batches(Stage& stage) {
  std::vector keys{stage.left, stage.key_in(kLeft), stage.key_in(kLeft)};
  std::ranges::sort(keys);
  stage.write(keys[0]);
  stage.hold(StepKind::commit, kLeft);
  stage.run_atomically({op::add(stage.home, 1), op::remove(keys[0])});
  rpc::Request scan;
  scan.type = rpc::Type::scan;
  scan.scan = std::make_shared<const rpc::Scan>(rpc::Scan{kLeft, std::string(keys[0]), ""});
  const auto has_page = std::make_shared<bool>(false);
  stage.world.ask(stage.cluster.leader(kLeft), std::move(scan), [has_page](const rpc::Reply& reply) {
    *has_page = std::holds_alternative<rpc::ScanReply>(reply.body);
  });
  stage.cluster.run_for(5ms);  // or a batch on another thread could arrive first, and be the older one
  stage.hold(StepKind::prepare, kRight);
  for (const std::string_view key : {keys[1], keys[2]})
    stage.run_atomically({op::add(key, 1), op::add(stage.right, 1)});
  stage.release(StepKind::commit, kLeft);
  if (!*has_page) stage.cluster.violated("the scan still waits for younger batches");
  stage.drop(StepKind::prepare, kRight);
}

// ---- T14

/// The slot leaves a shard that is read late for one that was read early.
void slot_moves_during_a_prefix_read(Stage& stage) {
  stage.write(stage.right);
  stage.keep_uninformed(kHome);
  stage.hold(StepKind::prepare, kRight);
  stage.run_atomically({op::get(stage.home), op::on_prefix(op::get(TransactionClient::kKeys))});
  stage.move(stage.right, kLeft);
  stage.release(StepKind::prepare, kRight);
}

// ---- T15: a shard is down

std::vector<NodeId> crash_all_copies(Stage& stage, ShardId shard) {
  const ShardInfo info = stage.cluster.newest_of(shard);
  std::vector nodes{info.primary, info.replicas[0]};
  for (const NodeId node : nodes) stage.cluster.crash(node);
  return nodes;
}

void expect_done_at_once(Stage& stage, Stage::Call call) {
  if (!stage.client.is_answered(call) || stage.client[call].results.back().code != Errc::ok)
    stage.cluster.violated("a request that needs no dead shard is not done: " + describe(stage.client[call]));
}

void batches_need_a_dead_shard(Stage& stage) {
  const std::vector<NodeId> dead = crash_all_copies(stage, kRight);
  const auto need_all_shards = [&] {
    stage.run_atomically({op::add(stage.home, -2), op::add(stage.left, 1), op::add(stage.right, 1)});
    stage.run_atomically({op::get(stage.home), op::on_prefix(op::get(TransactionClient::kKeys))});
  };
  need_all_shards();
  stage.cluster.run_for(400ms);
  for (int round = 0; round < 10; ++round) {
    need_all_shards();
    for (const std::string_view key : {stage.home, stage.left}) expect_done_at_once(stage, stage.write(key));
    const Stage::Call call = stage.run(transfer(stage));
    stage.await(call, kMoment);  // it needs several syncs in a row
    expect_done_at_once(stage, call);
  }
  for (const NodeId node : dead) stage.world.start(node);
}

void batches_meet_a_stuck_intent(Stage& stage) {
  stage.hold(StepKind::commit, kLeft);
  stage.run_atomically({op::add(stage.right, -1), op::add(stage.left, 1)});
  const std::vector<NodeId> dead = crash_all_copies(stage, kRight);
  stage.drop(StepKind::commit, kLeft);
  stage.cluster.run_for(1s);
  const std::string_view free = stage.key_in(kLeft);
  // The stuck key is a participant's, the home's, and that of a batch within one shard.
  stage.run(transfer(stage));
  stage.run_atomically({op::add(free, 1), op::add(stage.left, 1), op::add(stage.home, 1)});
  stage.run_atomically({op::add(free, 1), op::add(stage.left, 1)});
  expect_done_at_once(stage, stage.write(stage.home));
  expect_done_at_once(stage, stage.run_atomically({op::add(stage.home, 1), op::add(free, 1)}));
  for (const NodeId node : dead) stage.world.start(node);
}

// ---- lost commits: transactions may tear, but nothing stays

void forced_promotion_loses_a_decision(Stage& stage) {
  const ShardInfo home = stage.cluster.newest_of(kHome);
  stage.cluster.crash(home.replicas[0]);
  stage.cluster.run_until("the replica is dropped", 6s,
                          [&] { return stage.cluster.newest_of(kHome).in_sync.empty(); });
  stage.hold(StepKind::commit, kRight);
  stage.run_atomically({op::add(stage.home, -2), op::add(stage.left, 1), op::add(stage.right, 1)});
  stage.cluster.crash(home.primary);
  stage.drop(StepKind::commit, kRight);
  stage.world.start(home.replicas[0]);
  stage.cluster.run_for(3s);
  stage.cluster.force_promotion(kHome, home.replicas[0]);
  stage.await_takeover(home);
}

}  // namespace

const std::vector<Scenario>& transaction_scenarios() {
  static const std::vector<Scenario> kAll = {
      staged<participant_loses_its_intent>("participant-loses-its-intent"),
      staged<home_loses_its_decision>("home-loses-its-decision"),
      staged<participant_loses_its_writes>("participant-loses-its-writes"),
      staged<home_loses_its_outcome>("home-loses-its-outcome"),
      staged<deposed_primary_is_asked_to_confirm>("deposed-primary-is-asked-to-confirm"),
      staged<plain_read_meets_an_intent>("plain-read-meets-an-intent"),
      staged<plain_write_meets_an_intent>("plain-write-meets-an-intent"),
      staged<key_changes_during_a_read>("key-changes-during-a-read"),
      staged<key_appears_during_a_prefix_read>("key-appears-during-a-prefix-read"),
      staged<home_is_read_before_the_decision>("home-is-read-before-the-decision"),
      staged<intent_survives_a_failover>("intent-survives-a-failover"),
      staged<intent_moves_with_its_slot>("intent-moves-with-its-slot"),
      staged<decision_moves_with_its_slot>("decision-moves-with-its-slot"),
      staged<commit_arrives_during_a_hold>("commit-arrives-during-a-hold"),
      staged<key_moves_during_a_read>("key-moves-during-a-read"),
      staged<key_expires_during_a_read>("key-expires-during-a-read"),
      staged<lost_lock_is_taken_again>("lost-lock-is-taken-again"),
      staged<prepare_and_commit_arrive_again>("prepare-and-commit-arrive-again"),
      staged<one_commit_is_lost_for_long>("one-commit-is-lost-for-long"),
      staged<applied_is_lost>("applied-is-lost"),
      staged<older_batch_wounds_an_intent>("older-batch-wounds-an-intent"),
      staged<vote_of_an_earlier_epoch_arrives>("vote-of-an-earlier-epoch-arrives"),
      staged<retry_meets_its_transaction>("retry-meets-its-transaction"),
      staged<failed_batch_arrives_again>("failed-batch-arrives-again"),
      staged<batches_lock_in_opposite_order>("batches-lock-in-opposite-order"),
      staged<home_forgets_its_attempt>("home-forgets-its-attempt"),
      staged<younger_batch_queues_behind_a_waiter>("younger-batch-queues-behind-a-waiter"),
      staged<scan_meets_two_younger_batches>("scan-meets-two-younger-batches"),
      staged<slot_moves_during_a_prefix_read>("slot-moves-during-a-prefix-read"),
      staged<batches_need_a_dead_shard>("batches-need-a-dead-shard"),
      staged<batches_meet_a_stuck_intent>("batches-meet-a-stuck-intent"),
      staged<forced_promotion_loses_a_decision>("forced-promotion-loses-a-decision"),
  };
  return kAll;
}

}  // namespace dkv::sim
