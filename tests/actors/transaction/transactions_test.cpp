#include "messages/peer/transaction.hpp"
#include "tests/actors/transaction/three_shards.hpp"

namespace dkv::test {
namespace {

Operation reading(std::string_view key) { return {OpCode::get, key, {}}; }
Operation writing(std::string_view key, std::string_view value, std::uint64_t ttl_ms = 0) {
  return {.code = OpCode::put,
          .key = key,
          .value = value,
          .ttl = ttl_ms != 0 ? Ttl{Ttl::Kind::limited, ttl_ms} : Ttl{}};
}
Operation adding(std::string_view key, std::int64_t amount = 1) {
  return {.code = OpCode::increment, .key = key, .value = {}, .amount = amount};
}
Operation requiring(std::string_view key, Condition::Kind kind) {
  return {.code = OpCode::check, .key = key, .value = {}, .condition = {kind}};
}
Operation reading_prefix(std::string_view prefix) { return {.key = prefix, .value = {}, .is_prefix = true}; }

using Transaction = ThreeShards;

// ---- without faults

TEST_F(Transaction, WritesOnEveryShardAndReportsTheVersions) {
  const auto id =
      ask(kA, batch({writing("a", "1"), adding("b", 5), reading("b"), writing("c", "3"), reading("c1")}));
  const auto all = results(id);
  ASSERT_EQ(all.size(), 5U);
  EXPECT_EQ(all[0].version, read("a").version);
  EXPECT_EQ(all[1].version, read("b").version);
  EXPECT_EQ(all[2].version, all[1].version);
  EXPECT_EQ(all[2].value, "5");
  EXPECT_EQ(all[3].version, read("c").version);
  EXPECT_EQ(all[4].code, Errc::not_found);
  EXPECT_EQ(read("c").value, "3");
  EXPECT_EQ(nodes_[kA].copy.measures->transaction_commits.value(), 1U);
  expect_nothing_stays();
}

TEST_F(Transaction, KeepsContentTypesAndStartsTtlsWhenItIsApplied) {
  Operation typed = writing("b", "<p>", 1000);
  typed.content_type = "text/html";
  delay(Kind::commit, kB);
  ask(kA, batch({writing("a", "1"), typed}));
  pass(600ms);
  resume();
  Operation get = reading("b");
  get.tells_type = true;
  const OperationResult found = results(ask(kA, batch({reading("a"), get}))).at(1);
  ASSERT_NE(found.content_type, nullptr);
  EXPECT_EQ(*found.content_type, "text/html");
  EXPECT_EQ(found.ttl_ms, 1000U);
}

TEST_F(Transaction, AFailedConditionWritesNothingAndIsRemembered) {  // T10
  const Operations operations{writing("a", "1"), writing("b", "1"), requiring("c", Condition::Kind::exists)};
  EXPECT_EQ(results(ask(kA, batch(operations, 1))).at(2).code, Errc::condition_failed);
  ask(kC, plain(writing("c", "1")));
  EXPECT_EQ(code(ask(kA, batch(operations, 1))), Errc::condition_failed);
  EXPECT_EQ(read("a").code, Errc::not_found);
  EXPECT_EQ(read("b").code, Errc::not_found);
  expect_nothing_stays();
}

TEST_F(Transaction, ReadsLogNothingAndAreConfirmedOnlyBeyondTwoShards) {  // T13
  const std::size_t frames = nodes_[kA].log.size() + nodes_[kB].log.size();
  EXPECT_EQ(code(ask(kA, batch({reading("a"), reading("b")}))), Errc::ok);
  EXPECT_EQ(sent_[Kind::confirm], 0);
  EXPECT_EQ(code(ask(kA, batch({reading("a"), reading("b"), reading("c")}))), Errc::ok);
  EXPECT_EQ(sent_[Kind::confirm], 2);
  EXPECT_EQ(nodes_[kA].log.size() + nodes_[kB].log.size(), frames);
}

TEST_F(Transaction, ManyInFlightShareFrames) {
  delay(Kind::prepare, kB);
  std::deque<std::string> keys;
  for (int i = 0; i < 50; ++i) {
    const std::string& own = keys.emplace_back("{a}" + std::to_string(i));
    ask(kA, batch({adding(own), adding(keys.emplace_back("{b}" + std::to_string(i)))}));
  }
  const std::size_t frames = nodes_[kA].log.size() + nodes_[kB].log.size();
  resume();
  EXPECT_EQ(replies_.size(), 50U);
  expect_nothing_stays();
  EXPECT_EQ(nodes_[kA].log.size() + nodes_[kB].log.size(), frames + 5);  // three steps, and two cleanups
}

TEST_F(Transaction, EachStepWaitsForItsCommitAndALease) {  // T1, T2
  nodes_[kA].syncs = nodes_[kB].syncs = false;
  const auto id = ask(kA, batch({adding("a"), adding("b")}));
  EXPECT_EQ(sent_[Kind::vote], 0);
  primary(kB).set_lease({});
  nodes_[kB].syncs = true;
  settle();
  EXPECT_EQ(sent_[Kind::vote], 0);
  primary(kB).set_lease(kNever);
  nodes_[kB].syncs = false;
  settle();
  EXPECT_EQ(sent_[Kind::vote], 1);
  EXPECT_EQ(sent_[Kind::commit], 0);
  nodes_[kA].syncs = true;
  settle();
  EXPECT_EQ(sent_[Kind::commit], 1);
  EXPECT_FALSE(is_answered(id));
  nodes_[kB].syncs = true;
  settle();
  EXPECT_EQ(code(id), Errc::ok);
}

TEST_F(Transaction, AnEarlyAnswerLeavesAtTheCommitPointAndReadsWaitForTheRest) {
  delay(Kind::commit, kB);
  rpc::Request early = batch({adding("a"), adding("b")}, 1);
  early.answers_early = true;
  EXPECT_EQ(results(ask(kA, early)).at(1).value, "1");
  EXPECT_EQ(results(ask(kA, early)).at(1).value, "1");
  const auto get = ask(kB, plain(reading("b")));
  EXPECT_FALSE(is_answered(get));
  resume();
  EXPECT_EQ(results(get).at(0).value, "1");
  expect_nothing_stays();
}

TEST_F(Transaction, ARetryWaitsForTheFirstAttemptAndItsSessionCoversAllShards) {  // T10
  rpc::Request request = batch({adding("a"), adding("b")}, 1);
  request.session = std::make_shared<Session>();
  delay(Kind::applied, kA);
  const auto first = ask(kA, request);
  const auto retry = ask(kA, request);
  resume();
  pass(200ms);
  for (const auto id : {first, retry}) {
    EXPECT_EQ(results(id).at(1).version, read("b").version);
    EXPECT_GE(replies_.at(id).session->of(ShardId{1}), read("a").version);
    EXPECT_GE(replies_.at(id).session->of(ShardId{2}), read("b").version);
  }
  EXPECT_EQ(read("b").value, "1");
}

TEST_F(Transaction, LargeStepsGetTimeToArriveBeforeTheyAreRepeated) {
  const std::string large(3 << 20, 'v');
  delay(Kind::prepare, kB);
  const auto write = ask(kA, batch({writing("a", "1"), writing("b", large)}));
  pass(500ms);
  EXPECT_EQ(sent_[Kind::prepare], 1);
  pass(600ms);
  EXPECT_EQ(sent_[Kind::prepare], 2);
  resume();
  EXPECT_EQ(code(write), Errc::ok);

  sent_[Kind::vote] = 0;
  delay(Kind::vote, kA);
  const auto mixed = ask(kA, batch({writing("a", "2"), reading("b"), writing("b1", "2")}));
  pass(500ms);
  EXPECT_EQ(sent_[Kind::vote], 1);
  pass(500ms);
  EXPECT_EQ(sent_[Kind::vote], 2);
  resume();
  EXPECT_EQ(code(mixed), Errc::ok);
}

// ---- conflicts

TEST_F(Transaction, LocksStopPlainRequestsButNotReplicaReads) {  // T3
  delay(Kind::prepare, kC);
  ask(kA,
      batch({reading_prefix("p/"), reading("b1"), writing("a", "1"), writing("b", "1"), writing("c", "1")}));
  const std::vector blocked{ask(kA, plain(reading("a"))), ask(kB, plain(reading("b"))),
                            ask(kB, plain(writing("b1", "2"))), ask(kB, plain(writing("p/b", "2")))};
  rpc::Request stale = plain(reading("b"));
  stale.read = ReadMode::replica;
  EXPECT_EQ(results(ask(kB, stale)).at(0).code, Errc::not_found);
  EXPECT_TRUE(is_answered(ask(kB, plain(reading("b1")))));
  for (const auto id : blocked) EXPECT_FALSE(is_answered(id)) << id;
  resume();
  for (const auto id : blocked) EXPECT_EQ(results(id).at(0).code, Errc::ok) << id;
}

TEST_F(Transaction, TheOlderOfTwoCrossingTransactionsWins) {  // T11
  delay(Kind::prepare, kA);
  delay(Kind::prepare, kB);
  const auto older = ask(kA, batch({adding("a"), adding("b")}));
  const auto younger = ask(kB, batch({adding("b"), adding("a")}));
  resume();
  EXPECT_EQ(results(older).at(1).value, "1");
  EXPECT_EQ(results(younger).at(1).value, "2");
  EXPECT_EQ(nodes_[kB].copy.measures->transaction_restarts.value(), 1U);
  expect_nothing_stays();
}

TEST_F(Transaction, AWoundRestartsAnAttemptThatWaitsElsewhere) {  // T8, T11
  delay(Kind::prepare, kA);
  const auto younger = ask(kC, batch({adding("c"), adding("b"), adding("a")}));
  const auto older = ask(kA, batch({adding("a"), adding("b")}));
  EXPECT_EQ(results(older).at(1).value, "1");
  resume();
  pass(500ms);
  EXPECT_EQ(results(younger).at(1).value, "2");
  EXPECT_EQ(read("a").value, "2");
  expect_nothing_stays();
}

TEST_F(Transaction, AScanEndsBeforeAWrittenKeyAndAnEmptyPageWaits) {
  for (const char* key : {"b1", "b3"}) ask(kB, plain(writing(key, "1")));
  delay(Kind::commit, kB);
  ask(kA, batch({writing("a", "1"), writing("b2", "1")}));
  const auto scan = [&](const std::string& from, bool down) {
    rpc::Request request;
    request.type = rpc::Type::scan;
    request.scan = std::make_shared<rpc::Scan>(rpc::Scan{ShardId{2}, from, down ? "" : "c", down});
    return ask(kB, request);
  };
  const auto page = [&](std::uint64_t id) { return std::get<rpc::ScanReply>(replies_.at(id).body); };
  std::vector<std::uint64_t> rests;
  for (const bool down : {false, true}) {
    const rpc::ScanReply first = page(scan(down ? "c" : "", down));
    ASSERT_EQ(first.items.size(), 1U);
    EXPECT_EQ(first.items[0].key, down ? "b3" : "b1");
    EXPECT_FALSE(first.ended);
    EXPECT_FALSE(is_answered(rests.emplace_back(scan(first.next, down))));
  }
  resume();
  for (const auto id : rests) EXPECT_EQ(page(id).items.at(0).key, "b2");
}

// ---- failovers and deadlines

TEST_F(Transaction, IntentsLockAgainAfterAFailoverAndAreApplied) {  // T4, T7
  delay(Kind::commit, kB);
  const Operations operations{adding("a"), adding("b")};
  ask(kA, batch(operations, 1));
  fail_over(kA);
  fail_over(kB);
  const auto get = ask(kB, plain(reading("b")));
  const auto retry = ask(kA, batch(operations, 1));
  EXPECT_FALSE(is_answered(get));
  resume();
  expect_nothing_stays();
  EXPECT_EQ(results(get).at(0).value, "1");
  EXPECT_EQ(results(retry).at(1).version, results(get).at(0).version);
}

TEST_F(Transaction, AnAttemptThatItsHomeHasLostIsAborted) {  // T8
  nodes_[kA].syncs = false;
  ask(kA, batch({adding("a"), adding("b")}));
  fail_over(kA);
  expect_nothing_stays();
  EXPECT_EQ(read("a").code, Errc::not_found);
  EXPECT_EQ(read("b").code, Errc::not_found);
}

TEST_F(Transaction, AShardThatHasLostItsDataLeavesNoLock) {
  delay(Kind::commit, kB);
  const auto id = ask(kA, batch({adding("a"), adding("b")}));
  nodes_[kB].synced = 0;
  fail_over(kB);
  resume();
  EXPECT_EQ(results(id).at(1).version, Position{});
  expect_nothing_stays();
}

TEST_F(Transaction, AReadLockThatAFailoverHasLostRestartsTheAttempt) {  // T13
  delay(Kind::prepare, kC);
  const auto id = ask(kA, batch({reading("a"), reading("b"), reading("c")}));
  fail_over(kB);
  ask(kB, plain(writing("b", "new")));
  ask(kC, plain(writing("c", "newer")));
  resume();
  EXPECT_EQ(results(id).at(1).value, "new");
}

TEST_F(Transaction, DeadlinesTellWhetherAnythingMayHaveBeenWritten) {
  delay(Kind::prepare, kC);
  delay(Kind::commit, kB);
  const auto undecided = ask(kA, batch({adding("a1"), adding("c")}));
  const auto decided = ask(kA, batch({adding("a"), adding("b"), adding("b1")}));
  const auto alone = ask(kB, plain(reading("b")));
  const auto first = ask(kB, plain(reading("b")), "shared");
  const auto behind = ask(kB, plain(reading("b2")), "shared");
  pass(100ms);
  EXPECT_EQ(code(first), Errc::unavailable);
  EXPECT_EQ(code(behind), Errc::ok);
  EXPECT_FALSE(is_answered(alone));
  EXPECT_TRUE(status(kB).locked.empty());
  pass(2s);
  EXPECT_EQ(code(alone), Errc::unavailable);
  EXPECT_EQ(code(undecided), Errc::unavailable);
  EXPECT_EQ(status(kB).locked, (std::vector<LockedKeys>{{"a", 2, 2100}}));
  pass(2s);
  EXPECT_EQ(code(decided), Errc::unknown_outcome);
  resume();
  expect_nothing_stays();
  EXPECT_EQ(read("b").value, "1");
  EXPECT_EQ(read("c").code, Errc::not_found);
}

TEST_F(Transaction, AttemptsHoldNoLocksWhileAShardIsSilent) {  // T15
  for (const Kind kind : {Kind::prepare, Kind::confirm}) delay(kind, kC);
  const auto first = ask(kA, batch({adding("a"), adding("b"), adding("c")}));
  const auto blocked = ask(kB, plain(adding("b")));
  pass(400ms);
  EXPECT_TRUE(is_answered(blocked));
  pass(1s);
  const int prepares = sent_[Kind::prepare];
  const auto second = ask(kA, batch({adding("a"), adding("b"), adding("c")}));
  EXPECT_TRUE(is_answered(ask(kA, plain(adding("a")))));
  pass(700ms);
  EXPECT_EQ(sent_[Kind::prepare], prepares);
  EXPECT_NE(std::get<Error>(replies_.at(first).body).message.find("shard c"), std::string::npos);
  resume();
  expect_nothing_stays();
  EXPECT_EQ(code(second), Errc::ok);
  EXPECT_EQ(read("c").value, "1");
}

TEST_F(Transaction, ASlowDiskIsNoSilenceAndASlowLinkRestartsOnlyOnce) {  // T15
  const auto restarts = [&] { return nodes_[kA].copy.measures->transaction_restarts.value(); };
  nodes_[kB].syncs = false;
  const auto id = ask(kA, batch({adding("a"), adding("b")}));
  pass(500ms);
  EXPECT_EQ(restarts(), 0U);
  for (int round = 0; round < 3; ++round) {
    delay(Kind::confirmed, kA);
    pass(400ms);
    resume();
  }
  EXPECT_EQ(restarts(), 1U);
  nodes_[kB].syncs = true;
  expect_nothing_stays();
  EXPECT_EQ(code(id), Errc::ok);
}

TEST_F(Transaction, AStuckKeyFailsAndDelaysNoOtherKey) {  // T15
  delay(Kind::commit, kB);
  ask(kA, batch({adding("a"), adding("b")}));
  rpc::Request mixed;
  mixed.operations = {adding("b1"), adding("b"), reading("b1")};
  const auto early = ask(kB, mixed);
  pass(1100ms);
  for (const auto id : {early, ask(kB, mixed)}) {
    ASSERT_TRUE(is_answered(id));
    EXPECT_EQ(results(id).at(1).code, Errc::unavailable);
    EXPECT_NE(results(id).at(1).message.find("waits for shard a"), std::string::npos);
    EXPECT_EQ(results(id).at(2).value, id == early ? "1" : "2");
  }
  const auto alone = ask(kB, plain(reading("b")));
  const auto first = ask(kB, plain(reading("b")), "shared");
  const auto behind = ask(kB, plain(reading("b2")), "shared");
  const auto transfer = ask(kC, batch({adding("c"), adding("b")}));
  pass(5ms);
  EXPECT_EQ(code(first), Errc::unavailable);
  EXPECT_TRUE(is_answered(behind));
  EXPECT_TRUE(is_answered(ask(kC, plain(adding("c")))));
  resume();
  expect_nothing_stays();
  EXPECT_EQ(results(alone).at(0).value, "1");
  EXPECT_EQ(results(transfer).at(1).value, "2");
}

TEST_F(Transaction, AHandoverEndsAttemptsAndWaitsBrieflyForDecisions) {
  delay(Kind::prepare, kC);
  delay(Kind::applied, kA);
  const auto undecided = ask(kA, batch({adding("a1"), adding("c")}));
  const auto decided = ask(kA, batch({adding("a"), adding("b")}));
  primary(kA).set_handing_over(true);
  settle();
  EXPECT_EQ(code(undecided), Errc::unavailable);
  EXPECT_FALSE(primary(kA).is_idle());
  pass(520ms);
  EXPECT_EQ(code(decided), Errc::unknown_outcome);
  const std::size_t frames = nodes_[kA].log.size();
  resume();
  pass(300ms);
  EXPECT_TRUE(primary(kA).is_idle());
  EXPECT_EQ(nodes_[kA].log.size(), frames);
  fail_over(kA);
  expect_nothing_stays();
}

TEST_F(Transaction, ADecidedOneIsAnsweredWhenBothOfItsShardsHandOver) {
  delay(Kind::commit, kB);
  const auto decided = ask(kA, batch({adding("a"), adding("b")}));
  primary(kA).set_handing_over(true);
  primary(kB).set_handing_over(true);
  pass(1ms);
  resume();
  fail_over(kB);
  pass(300ms);
  EXPECT_EQ(results(decided).at(1).value, "1");
}

// ---- migration

TEST_F(Transaction, AnIntentMigratesWithItsSlotAndKeepsTheTimeThatIsLeft) {  // T4, T5, M15
  nodes_[kC].copy.clock->learn(5000s, now_);
  ask(kB, plain(writing("b", "1", 60'000)));
  const TimePoint written_at = now_;
  delay(Kind::commit, kB);
  const auto id = ask(kA, batch({adding("a"), adding("b")}));
  hold("b", kC);
  resume();
  EXPECT_FALSE(is_answered(id));
  delay(Kind::commit, kC);
  change_owner(kC);
  const auto get = ask(kC, plain(reading("b")));
  pass(250ms);
  EXPECT_FALSE(is_answered(get));
  resume();
  EXPECT_EQ(results(get).at(0).value, "2");
  EXPECT_EQ(results(get).at(0).ttl_ms, 60'000 - in_ms(now_ - written_at));
  EXPECT_EQ(results(id).at(1).version, results(get).at(0).version);
  expect_nothing_stays();
}

TEST_F(Transaction, ADecisionThatMigratesToItsIntentIsStillDoneOnce) {  // T10
  const Operations operations{adding("b"), adding("c")};
  delay(Kind::commit, kC);
  const auto first = ask(kB, batch(operations, 1));
  hold("b", kC);
  change_owner(kC);
  EXPECT_EQ(code(first), Errc::unknown_outcome);
  const auto retry = ask(kC, batch(operations, 1));
  resume();
  expect_nothing_stays();
  EXPECT_EQ(results(retry).at(1).value, "1");
  EXPECT_EQ(read("b").value, "1");
}

TEST_F(Transaction, APrefixMissesNoKeyThatMigratesMeanwhile) {  // T14
  ask(kB, plain(writing("p/b", "1")));
  delay(Kind::prepare, kB);
  const auto id = ask(kA, batch({reading_prefix("p/"), writing("a", "1")}));
  hold("p/b", kC);
  change_owner(kC);
  resume();
  pass(100ms);
  const auto items = rpc::decode_items(results(id).at(0).value);
  ASSERT_EQ(items->size(), 1U);
  EXPECT_EQ(items->front().key, "p/b");
}

// ---- expiry, limits and the disk

TEST_F(Transaction, AKeyUnderAnIntentExpiresOnlyOnceItIsUnlocked) {
  ask(kB, plain(writing("b", "1", 50)));
  delay(Kind::vote, kA);
  ask(kA, batch({adding("a"), adding("b")}));
  pass(300ms);
  rpc::Request stale = plain(reading("b"));
  stale.read = ReadMode::replica;
  EXPECT_FALSE(is_answered(ask(kB, stale)));
  pass(2s);  // that read gives up, and so does the attempt
  pass(200ms);
  EXPECT_FALSE(primary(kB).copy().records().get("b")->has_value());
  ask(kB, plain(writing("b", "1", 50)));
  ask(kA, batch({adding("a"), adding("b")}));
  pass(300ms);
  EXPECT_TRUE(primary(kB).copy().records().get("b")->has_value());
  resume();
  pass(200ms);
  EXPECT_FALSE(primary(kB).copy().records().get("b")->has_value());
}

TEST_F(Transaction, TheExpiryOfAKeyThatWasReadRestartsTheAttempt) {  // T5
  ask(kB, plain(writing("b", "1", 50)));
  delay(Kind::prepare, kC);
  const auto id = ask(kA, batch({adding("a"), requiring("b", Condition::Kind::exists), adding("c")}));
  pass(300ms);
  resume();
  EXPECT_EQ(code(id), Errc::condition_failed);
}

TEST_F(Transaction, TooFewCopiesWithholdStepsAndRefuseWrites) {  // R25
  delay(Kind::commit, kB);
  const auto decided = ask(kA, batch({adding("a"), adding("b")}));
  topology_.min_in_sync = 2;
  topology_.shards[kA].in_sync = {NodeId{2}};
  announce();
  resume();
  pass(300ms);
  EXPECT_FALSE(is_answered(decided));
  EXPECT_EQ(code(ask(kA, batch({adding("a1"), adding("b1")}))), Errc::unavailable);
  EXPECT_EQ(code(ask(kA, batch({reading("a1"), reading("b1")}))), Errc::ok);
  topology_.min_in_sync = 1;
  announce();
  expect_nothing_stays();
  EXPECT_EQ(code(decided), Errc::ok);
}

TEST_F(Transaction, AFullDiskRefusesPrepareAndDelaysCommit) {
  delay(Kind::commit, kB);
  const auto decided = ask(kA, batch({adding("a"), adding("b")}));
  queue_.push_back({{}, address_of(kB), LogBlocked{{Errc::disk_full, "full"}}});
  resume();
  EXPECT_EQ(code(ask(kA, batch({adding("a1"), adding("b1")}))), Errc::disk_full);
  EXPECT_FALSE(is_answered(decided));
  queue_.push_back({{}, address_of(kB), Durable{nodes_[kB].log.back().last}});
  expect_nothing_stays();
  EXPECT_EQ(code(decided), Errc::ok);
  EXPECT_EQ(read("a1").code, Errc::not_found);
}

TEST_F(Transaction, WithoutMemoryNewOnesWaitAndBeginInTheirOrder) {
  nodes_[kA].copy.share->waiting.set(4096);
  const std::string large(4096, 'x');
  delay(Kind::prepare, kB);
  std::vector<std::uint64_t> ids(4);
  for (std::uint64_t& id : ids) id = ask(kA, batch({adding("a"), writing("b", large)}), "pipeline");
  EXPECT_EQ(status(kA).pending, 1U);
  EXPECT_EQ(code(ask(kA, plain(adding("a1")), "pipeline")), Errc::ok);
  resume();
  expect_nothing_stays();
  for (std::size_t i = 0; i < ids.size(); ++i) EXPECT_EQ(results(ids[i]).at(0).value, std::to_string(i + 1));
}

TEST_F(Transaction, ShardsWithoutMemoryDoNotWaitForEachOther) {
  const std::string large(4096, 'x');
  for (const std::size_t shard : {kA, kB, kC}) {
    nodes_[shard].copy.share->waiting.set(4096);
    delay(Kind::prepare, shard);
  }
  std::vector<std::uint64_t> ids;
  for (int i = 0; i < 3; ++i) {
    ids.push_back(ask(kA, batch({writing("a1", large), adding("b1"), adding("c1")})));
    ids.push_back(ask(kB, batch({writing("b2", large), adding("c2"), adding("a2")})));
    ids.push_back(ask(kC, batch({writing("c3", large), adding("a3"), adding("b3")})));
  }
  resume();
  pass(1s);
  for (const std::uint64_t id : ids) EXPECT_EQ(code(id), Errc::ok) << id;
  expect_nothing_stays();
}

TEST_F(Transaction, OnlyAFullBacklogOrALongWaitForMemoryRefusesOne) {
  nodes_[kA].copy.share->waiting.set(4096);
  nodes_[kA].copy.share->backlog->set_limit(4096);
  const std::string large(4096, 'x');
  const auto send = [&] { return ask(kA, batch({adding("a"), writing("b", large)})); };
  delay(Kind::applied, kA);
  send();
  const std::vector waiting{send(), send()};
  EXPECT_EQ(code(send()), Errc::overloaded);
  pass(2900ms);
  for (const std::uint64_t id : waiting) EXPECT_FALSE(is_answered(id));
  pass(200ms);
  for (const std::uint64_t id : waiting) EXPECT_EQ(code(id), Errc::overloaded);
  EXPECT_EQ(nodes_[kA].copy.share->backlog->used(), 0U);
}

TEST_F(Transaction, WaitsWhileAShardHasTooManyWritesInFlight) {
  const std::string large(4096, 'x');
  for (const bool is_prepared : {false, true}) {
    for (const std::size_t shard : {kA, kB}) {
      nodes_[shard].copy.share->uncommitted.set(2048);
      const auto send = [&] { return ask(kA, batch({adding("a"), adding("b")})); };
      delay(Kind::prepare, kB);
      std::uint64_t id = is_prepared ? send() : 0;
      nodes_[shard].syncs = false;
      ask(shard, plain(writing(shard == kA ? "a1" : "b1", large)));
      if (!is_prepared) id = send();
      resume();
      pass(100ms);
      EXPECT_FALSE(is_answered(id));
      nodes_[shard].syncs = true;
      expect_nothing_stays();
      EXPECT_EQ(code(id), Errc::ok);
    }
  }
  EXPECT_EQ(read("a").value, "4");
}

TEST_F(Transaction, AHandoverRefusesThoseThatWaitForMemory) {
  nodes_[kA].copy.share->waiting.set(1024);
  delay(Kind::prepare, kB);
  ask(kA, batch({adding("a"), adding("b")}));
  const auto waiting = ask(kA, batch({adding("a1"), adding("b1")}));
  primary(kA).set_handing_over(true);
  settle();
  EXPECT_EQ(code(waiting), Errc::unavailable);
}

TEST_F(Transaction, WritesOfAllShardsCountAgainstOneLimit) {
  const std::string half(kMaxTransactionBytes / 2, 'x');
  ask(kA, plain(writing("a", half)));
  ask(kB, plain(writing("b", half)));
  const auto touching = [](std::string_view key) { return Operation{OpCode::touch, key, {}}; };
  EXPECT_EQ(code(ask(kA, batch({touching("a"), touching("b")}))), Errc::too_large);
  expect_nothing_stays();
}

TEST_F(Transaction, PrepareAndCommitWaitForTheDiskWithoutBlockingTheShard) {
  Operation typed = writing("{b}1", "1");  // the commit must now look for a type of b
  typed.content_type = "text/plain";
  ask(kB, plain(typed));
  ColdStore& store = *nodes_[kB].store;
  store.is_cold = true;
  const auto id = ask(kA, batch({adding("a"), adding("b")}));
  EXPECT_EQ(sent_[Kind::vote], 0);
  delay(Kind::commit, kB);
  store.is_cold = false;
  settle();
  store.is_cold = true;
  resume();
  EXPECT_EQ(read("{b}1").value, "1");
  EXPECT_FALSE(is_answered(id));
  store.is_cold = false;
  settle();
  EXPECT_EQ(code(id), Errc::ok);
}

TEST_F(Transaction, AReplicaScanLoadsALockedKeyBeforeItLooksAtItsExpiry) {
  delay(Kind::commit, kB);
  ask(kA, batch({writing("a", "1"), writing("b2", "1")}));
  rpc::Request scan;
  scan.type = rpc::Type::scan;
  scan.read = ReadMode::replica;
  scan.scan = std::make_shared<rpc::Scan>(rpc::Scan{ShardId{2}, "", "c", false});
  nodes_[kB].store->is_cold = true;
  const auto id = ask(kB, scan);
  EXPECT_FALSE(is_answered(id));
  nodes_[kB].store->is_cold = false;
  settle();
  EXPECT_TRUE(is_answered(id));
}

// ---- records and payloads

TEST(TransactionRecords, AreFoundInTheStoreAndFollowTheLog) {
  const AttemptId attempt{ShardId{3}, Epoch{1ULL << 50}, 9};
  const std::string key = intent_key(SlotId{9000}, attempt);
  EXPECT_EQ(record_kind(key), RecordKind::intent);
  EXPECT_EQ(record_kind(decision_key(SlotId{1}, attempt)), RecordKind::decision);
  EXPECT_EQ(slot_of_record(key), SlotId{9000});
  EXPECT_EQ(attempt_in(key), attempt);
  const Intent intent{SlotId{1}, {4, ShardId{2}}, {{3, false, "k", "v", "text/plain", 5, 0}}};
  const std::string value = encode(intent);
  const std::string outcome = outcome_key(0, {1, 1});
  const Position version{Epoch{2}, Seq{5}};
  const auto store = std::make_shared<MemoryStore>();
  ASSERT_TRUE(store->begin_import(version));
  ASSERT_TRUE(
      store->import({{"user", version, "v"}, {outcome, version, "v"}, {key, version, value}}, "", version));
  ShardCopy copy({}, store, {});
  ASSERT_EQ(copy.reserved().transactions()->size(), 1U);
  EXPECT_EQ(copy.reserved().transactions()->at(key).version, version);
  EXPECT_EQ(*decode_intent(copy.reserved().transactions()->at(key).value), intent);
  copy.apply({EventType::remove, key, {}}, {Epoch{2}, Seq{6}});
  EXPECT_TRUE(copy.reserved().transactions()->empty());
}

TEST(TransactionRecords, AndPayloadsRefuseTruncatedBytes) {
  const auto expect_only_whole = [](const std::string& bytes, const auto& decode) {
    for (std::size_t size = 0; size <= bytes.size(); ++size)
      EXPECT_EQ(decode(std::string_view(bytes).substr(0, size)).has_value(), size == bytes.size()) << size;
  };
  expect_only_whole(encode(Intent{SlotId{1}, {}, {}, {{1, {Epoch{1}, Seq{2}}}}}), decode_intent);
  expect_only_whole(encode(Decision{{{SlotId{1}, {}}}, {1, 2}, "outcome"}), decode_decision);
  expect_only_whole(peer::encode(peer::Part{1, true, {4}, {adding("k")}}), peer::decode_part);
  expect_only_whole(peer::encode(peer::Vote{{aborted()}, {{SlotId{1}, {}}}, 3}), peer::decode_vote);
  expect_only_whole(peer::encode_versions({{1, {}}}), peer::decode_versions);
  EXPECT_FALSE(decode_decision(encode(Decision{{{SlotId{kSlotCount}, {}}}})));
}

}  // namespace
}  // namespace dkv::test
