// Waiting requests on real primaries, also beside transactions and migrations.
#include "tests/actors/transaction/three_shards.hpp"

namespace dkv::test {
namespace {

class KeyWait : public ThreeShards {
 protected:
  static rpc::Request with_wait(const Operation& operation, const rpc::Wait& wait) {
    rpc::Request request = plain(operation);
    request.client_id = operation.number != 0 ? 7 : 0;
    request.wait = std::make_shared<const rpc::Wait>(wait);
    return request;
  }
  static Operation put_of(std::string_view key, std::string_view value = "v") {
    return {OpCode::put, key, value};
  }
  /// The put by which contender `number` takes the lock "a".
  static Operation acquisition(std::uint64_t number, LeaseId lease = {}) {
    Operation put{.code = OpCode::put,
                  .key = "a",
                  .value = {},
                  .condition = {Condition::Kind::missing},
                  .number = number};
    if (lease) put.attach(lease);
    return put;
  }

  std::uint64_t observe(Position known, std::uint64_t wait_ms = 60'000, std::string_view key = "a") {
    return ask(kA, with_wait({OpCode::get, key, {}}, {.wait_ms = wait_ms, .known = known}), "shared");
  }
  std::uint64_t acquire(std::uint64_t number, rpc::Wait wait = {60'000}, LeaseId lease = {}) {
    return ask(kA, with_wait(acquisition(number, lease), wait), "shared");
  }
  Position write(const Operation& operation) { return results(ask(kA, plain(operation))).at(0).version; }
  void release() { write({OpCode::remove, "a", {}}); }
  LeaseId grant(std::size_t shard, std::string_view key) {
    const Operation operation{
        .code = OpCode::lease_grant, .key = key, .value = {}, .ttl = {Ttl::Kind::limited, 60'000}};
    return parse_lease(results(ask(shard, plain(operation))).at(0).value).value();
  }
  void revoke(std::size_t shard, LeaseId lease) {
    ASSERT_EQ(code(ask(shard, plain({OpCode::lease_revoke, lease_key(lease), {}}))), Errc::ok);
  }
  std::uint64_t parked() { return nodes_[kA].copy.measures->waiting_requests.value(); }
};

// ---- gets

TEST_F(KeyWait, AGetIsAnsweredAtOnceIfItsKeyHasChanged) {  // W1
  const Position version = write(put_of("a"));
  EXPECT_EQ(results(observe({})).at(0).version, version);
  release();
  EXPECT_EQ(results(observe(version)).at(0).code, Errc::not_found);
}

TEST_F(KeyWait, AGetBlocksNothingAndWakesOnlyForItsKey) {  // W2
  const auto id = observe({});
  EXPECT_EQ(code(ask(kA, plain(put_of("a1")), "shared")), Errc::ok);
  EXPECT_FALSE(is_answered(id));
  EXPECT_EQ(parked(), 1U);
  write(put_of("a", "new"));
  EXPECT_EQ(results(id).at(0).value, "new");
  EXPECT_EQ(parked(), 0U);
}

TEST_F(KeyWait, ExpiriesTransactionsAndEndedLeasesWakeAGet) {  // W2
  Operation put = put_of("a");
  put.ttl = {Ttl::Kind::limited, 100};
  const auto of_expiry = observe(write(put));
  pass(1500ms);
  EXPECT_EQ(results(of_expiry).at(0).code, Errc::not_found);

  const auto of_transaction = observe({});
  delay(Kind::commit, kA);
  ask(kB, batch({put_of("b"), put_of("a", "both")}));
  EXPECT_FALSE(is_answered(of_transaction));
  resume();
  EXPECT_EQ(results(of_transaction).at(0).value, "both");

  const LeaseId lease = grant(kB, "b");
  put.attach(lease);
  const auto of_lease = observe(write(put));
  revoke(kB, lease);
  EXPECT_EQ(results(of_lease).at(0).code, Errc::not_found);
}

TEST_F(KeyWait, AWokenGetIsAnsweredAfterTheCommit) {  // W3
  const auto id = observe({});
  nodes_[kA].syncs = false;
  ask(kA, plain(put_of("a")));
  EXPECT_FALSE(is_answered(id));
  nodes_[kA].syncs = true;
  settle();
  EXPECT_EQ(results(id).at(0).value, "v");
}

TEST_F(KeyWait, AGetRepeatsUntilItsTimeIsOver) {
  const Position version = write(put_of("a"));
  const auto endless = observe(version);
  const auto brief = observe(version, 1000);
  pass(995ms);
  EXPECT_FALSE(is_answered(brief));
  pass(5ms);
  EXPECT_EQ(results(brief).at(0).version, version);
  EXPECT_FALSE(is_answered(endless));
  pass(1s);
  EXPECT_EQ(code(endless), Errc::repeat);
}

TEST_F(KeyWait, APrimaryWithoutALeaseTellsNobodyToRepeat) {  // R7
  const auto id = observe({});
  primary(kA).set_lease({});
  pass(3s);
  EXPECT_FALSE(is_answered(id));
}

TEST_F(KeyWait, AMigrationRedirectsTheWaitersOfItsSlot) {  // W2
  write(put_of("a"));
  const auto put = acquire(1);
  const auto get = observe(read("a").version);
  const auto other = observe({}, 60'000, "a1");
  hold("a", kB);
  change_owner(kB);
  EXPECT_EQ(code(put), Errc::moved);
  EXPECT_EQ(code(get), Errc::moved);
  EXPECT_FALSE(is_answered(other));
}

TEST_F(KeyWait, APutIsNotPassedWhileItsLeaseMigrates) {  // K3; --everything --seed 71000461
  const LeaseId lease = grant(kA, "a1");
  hold("a1", kB);
  const auto first = acquire(1, {60'000}, lease);
  const auto second = acquire(2);
  EXPECT_FALSE(is_answered(second));
  change_owner(kB);
  EXPECT_EQ(code(first), Errc::ok);
  EXPECT_FALSE(is_answered(second));
}

TEST_F(KeyWait, APutIsNotPassedWhileItWaitsForTheDisk) {  // K3
  nodes_[kA].store->is_cold = true;
  const auto first = acquire(1);
  ASSERT_FALSE(is_answered(first));
  nodes_[kA].store->is_cold = false;
  const auto second = acquire(2);
  EXPECT_EQ(code(first), Errc::ok);
  EXPECT_FALSE(is_answered(second));
}

TEST_F(KeyWait, ALeavingPrimaryRefusesItsWaiters) {
  write(put_of("a"));
  const auto put = acquire(1);
  const auto get = observe({}, 60'000, "a1");
  primary(kA).set_leaving(true);
  settle();
  EXPECT_EQ(code(put), Errc::unavailable);
  EXPECT_EQ(code(get), Errc::unavailable);
  EXPECT_EQ(code(acquire(2)), Errc::unavailable);
}

TEST_F(KeyWait, WaitersLeaveHalfOfTheMemoryToOtherRequests) {
  nodes_[kA].copy.share->waiting.set(64 << 10);
  nodes_[kA].copy.share->backlog->set_limit(0);
  std::uint64_t id = 0;
  do {
    id = observe({});
  } while (!is_answered(id) && parked() < 100);
  EXPECT_EQ(code(id), Errc::overloaded);
  EXPECT_GT(parked(), 16U);
  nodes_[kA].store->is_cold = true;
  const auto cold = ask(kA, plain({OpCode::get, "a2", {}}));
  nodes_[kA].store->is_cold = false;
  settle();
  EXPECT_EQ(results(cold).at(0).code, Errc::not_found);
}

// ---- puts

TEST_F(KeyWait, PutsTakeTheKeyInOrderAndInTheFrameOfItsDelete) {
  EXPECT_EQ(code(acquire(1)), Errc::ok);
  const std::vector waiters{acquire(2), acquire(3), acquire(4)};
  for (const std::uint64_t next : waiters) {
    EXPECT_FALSE(is_answered(next));
    const std::size_t frames = nodes_[kA].log.size();
    release();
    EXPECT_EQ(results(next).at(0).version, read("a").version);
    EXPECT_EQ(nodes_[kA].log.size(), frames + 1);
  }
}

TEST_F(KeyWait, ARepeatOfAPutThatSucceededGetsItsOutcome) {  // K2
  const Position token = results(acquire(1)).at(0).version;
  EXPECT_EQ(results(acquire(1)).at(0).version, token);
  const auto second = acquire(2);
  const auto duplicate = acquire(2);
  release();
  EXPECT_EQ(code(duplicate), Errc::ok);
  EXPECT_EQ(results(duplicate).at(0).version, results(second).at(0).version);
}

TEST_F(KeyWait, APutKeepsItsPositionBetweenRepeatsButNotForLong) {  // K3
  write(put_of("a"));
  const auto first = acquire(1, {.wait_ms = 60'000, .park_ms = 100});
  acquire(2, {.wait_ms = 60'000, .park_ms = 100});
  const auto third = acquire(3);
  pass(100ms);
  EXPECT_EQ(code(first), Errc::repeat);
  release();
  EXPECT_EQ(code(acquire(1)), Errc::ok);
  release();
  EXPECT_FALSE(is_answered(third));
  pass(500ms);
  EXPECT_EQ(code(third), Errc::ok);
}

TEST_F(KeyWait, TimeWaitedAtAnotherPrimaryCounts) {  // K3
  write(put_of("a"));
  const auto newcomer = acquire(1);
  const auto veteran = acquire(2, {.wait_ms = 60'000, .waited_ms = 5000});
  release();
  EXPECT_EQ(code(veteran), Errc::ok);
  EXPECT_FALSE(is_answered(newcomer));
}

TEST_F(KeyWait, APutTimesOutOnlyWhileTheKeyExists) {  // K3
  write(put_of("a"));
  acquire(1, {.wait_ms = 60'000, .park_ms = 50});
  pass(50ms);
  release();
  const auto impatient = acquire(2, {.wait_ms = 0});
  pass(100ms);
  EXPECT_FALSE(is_answered(impatient));
  const Position token = results(acquire(1)).at(0).version;
  pass(20ms);
  EXPECT_EQ(code(impatient), Errc::condition_failed);
  EXPECT_EQ(results(impatient).at(0).version, token);
  release();
  EXPECT_EQ(code(acquire(2)), Errc::condition_failed) << "the timeout is its outcome";
}

TEST_F(KeyWait, AWithdrawnPutNeverTakesTheKey) {
  const rpc::Wait withdrawal{.wait_ms = 60'000, .withdraws = true};
  EXPECT_EQ(code(acquire(9, withdrawal)), Errc::repeat);
  const Position token = results(acquire(1)).at(0).version;
  EXPECT_EQ(results(acquire(1, withdrawal)).at(0).version, token);
  const auto gone = acquire(2);
  const auto next = acquire(3);
  EXPECT_EQ(code(acquire(2, withdrawal)), Errc::repeat);
  EXPECT_EQ(code(gone), Errc::repeat);
  release();
  EXPECT_EQ(code(next), Errc::ok);
}

TEST_F(KeyWait, APutWhoseLeaseHasEndedPassesItsTurnOn) {  // L5
  write(put_of("a"));
  const LeaseId local = grant(kA, "a");
  const LeaseId remote = grant(kB, "b");
  const std::vector waiters{acquire(1, {60'000}, local), acquire(2, {60'000}, remote), acquire(3)};
  revoke(kA, local);
  revoke(kB, remote);
  release();
  EXPECT_EQ(code(waiters[0]), Errc::lease_ended);
  EXPECT_EQ(code(waiters[1]), Errc::lease_ended);
  EXPECT_EQ(code(waiters[2]), Errc::ok);
}

TEST_F(KeyWait, APutKeepsItsPositionWhileItAsksTheShardOfItsLease) {  // K3
  write(put_of("a"));
  const auto first = acquire(1, {60'000}, grant(kB, "b"));
  const auto second = acquire(2);
  primary(kB).set_handing_over(true);  // it refuses, so the key is unlocked between the attempts
  settle();
  release();
  pass(100ms);
  EXPECT_FALSE(is_answered(second));
  primary(kB).set_handing_over(false);
  pass(100ms);
  EXPECT_EQ(code(first), Errc::ok);
  EXPECT_FALSE(is_answered(second));
}

TEST_F(KeyWait, APutThatTimesOutWhileItsLeaseIsUnreachablePassesNobody) {  // K3; --everything --seed 71001020
  const LeaseId lease = grant(kB, "b");
  write(put_of("a"));
  for (const Kind kind : {Kind::prepare, Kind::confirm}) delay(kind, kB);
  ask(kA, batch({put_of("a1"), put_of("b1")}));
  pass(400ms);  // shard b counts as silent
  const auto patient = acquire(1, {60'000}, lease);
  const auto impatient = acquire(2, {.wait_ms = 0}, lease);
  ASSERT_FALSE(is_answered(impatient));
  release();
  resume();
  pass(500ms);
  EXPECT_EQ(code(patient), Errc::ok);
  EXPECT_EQ(code(impatient), Errc::repeat);
  EXPECT_EQ(code(acquire(2, {.wait_ms = 0}, lease)), Errc::condition_failed);
}

TEST_F(KeyWait, ATransactionThatIsOvertakenLeavesNoOutcome) {
  const LeaseId lease = grant(kB, "b");
  primary(kB).set_handing_over(true);
  settle();
  const auto overtaken = acquire(1, {60'000}, lease);
  write(put_of("a"));
  primary(kB).set_handing_over(false);
  pass(100ms);
  EXPECT_EQ(code(overtaken), Errc::repeat);
  const auto again = acquire(1, {60'000}, lease);
  release();
  EXPECT_EQ(code(again), Errc::ok);
}

TEST_F(KeyWait, APutWhoseTransactionIsOvertakenKeepsItsPosition) {  // K3
  const LeaseId lease = grant(kB, "b");
  primary(kB).set_handing_over(true);
  settle();
  const auto overtaken = acquire(1, {60'000}, lease);
  write(put_of("a"));
  const auto later = acquire(2);
  primary(kB).set_handing_over(false);
  pass(100ms);
  ASSERT_EQ(code(overtaken), Errc::repeat);
  release();
  ASSERT_FALSE(is_answered(later));
  EXPECT_EQ(code(acquire(1, {60'000}, lease)), Errc::ok);
}

}  // namespace
}  // namespace dkv::test
