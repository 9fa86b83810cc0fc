// Leases (actors/key_lease) on three primaries.
#include "messages/admin/lease_admin.hpp"
#include "messages/reserved/outcomes.hpp"
#include "tests/actors/transaction/three_shards.hpp"

namespace dkv::test {
namespace {

class KeyLease : public ThreeShards {
 protected:
  std::size_t shard_of(std::string_view key) const { return topology_.owner_of(key).value - 1; }
  std::uint64_t send(const Operation& operation) {
    rpc::Request request = plain(operation);
    request.client_id = operation.number != 0 ? 7 : 0;
    return ask(shard_of(operation.key), std::move(request));
  }
  OperationResult run(const Operation& operation) { return results(send(operation)).at(0); }

  static Operation granting(std::string_view near, std::uint64_t ttl_ms) {
    return {.code = OpCode::lease_grant, .key = near, .value = {}, .ttl = {Ttl::Kind::limited, ttl_ms}};
  }
  LeaseId grant(std::string_view near, std::uint64_t ttl_ms = 2000) {
    return parse_lease(run(granting(near, ttl_ms)).value).value();
  }
  Operation on(const LeaseId& lease, OpCode code) { return {code, keys_.emplace_back(lease_key(lease)), {}}; }
  Errc renew(const LeaseId& lease) { return code(send(on(lease, OpCode::lease_renew))); }
  Errc revoke(const LeaseId& lease) { return code(send(on(lease, OpCode::lease_revoke))); }
  bool lives(const LeaseId& lease) { return run(on(lease, OpCode::lease_check)).code == Errc::ok; }
  static Operation attaching(std::string_view key, const LeaseId& lease, OpCode code = OpCode::put) {
    Operation write{code, key, code == OpCode::put ? "1" : ""};
    write.attach(lease);
    return write;
  }
  void attach(std::string_view key, const LeaseId& lease) {
    ASSERT_EQ(code(send(attaching(key, lease))), Errc::ok) << key;
  }
  bool exists(std::string_view key) { return read(key).code == Errc::ok; }
  /// Without a request, which might have to wait.
  bool is_stored(std::string_view key) {
    return primary(shard_of(key)).copy().records().look_up(key, Store::Check::header)->version.has_value();
  }
  const LeaseIndex& index(std::size_t shard) { return primary(shard).copy().reserved().leases(); }

  std::uint64_t send(std::size_t shard, const lease_admin::Query& query) {
    rpc::Request request;
    request.type = rpc::Type::maintenance;
    request.maintenance = std::make_shared<const rpc::Maintenance>(
        rpc::Maintenance{topology_.shards[shard].id, rpc::Service::leases, encode(query)});
    return ask(shard, std::move(request));
  }
  std::vector<lease_admin::Entry> entries(std::size_t shard, const lease_admin::Query& query) {
    const rpc::Reply& reply = replies_.at(send(shard, query));
    return lease_admin::decode_answer(std::get<rpc::MaintenanceReply>(reply.body).answer).value().entries;
  }

  /// The events of the shard's last frame, without outcomes: 'p' or 'd', in upper case for a reserved record.
  std::string last_frame(std::size_t shard) {
    std::string events;
    const auto frame = decode_frame(*nodes_[shard].log.back().bytes);
    for (const Event& event : frame->events) {
      if (!is_outcome_key(event.key))
        events += (event.type == EventType::put ? "pP" : "dD")[is_reserved(event.key) ? 1 : 0];
    }
    return events;
  }

  std::deque<std::string> keys_;
};

// ---- without faults

TEST_F(KeyLease, OneRenewalKeepsTheKeysOfAllShardsAndChangesNone) {
  const LeaseId lease = grant("a");
  for (const char* key : {"a1", "b", "c"}) attach(key, lease);
  const Position version = read("b").version;
  const std::size_t frames = nodes_[kB].log.size();
  for (int i = 0; i < 4; ++i) {
    pass(1500ms);
    EXPECT_EQ(run(on(lease, OpCode::lease_renew)).ttl_ms, 2000U);
    EXPECT_EQ(last_frame(kA), "P");
  }
  EXPECT_EQ(nodes_[kB].log.size(), frames);
  pass(1900ms);
  EXPECT_EQ(run(on(lease, OpCode::lease_check)).ttl_ms, 100U);
  EXPECT_EQ(read("b").version, version);
  EXPECT_EQ(read("b").ttl_ms, 2000U);
  EXPECT_EQ(read("b").lease(), to_string(lease));
  EXPECT_EQ(nodes_[kA].copy.measures->leases.value(), 1U);
  EXPECT_EQ(nodes_[kB].copy.measures->attached_keys.value(), 1U);

  pass(200ms);
  EXPECT_EQ(decode_frame(*nodes_[kB].log.back().bytes)->events.at(0).expires_ms, kExpired);
  for (const char* key : {"a1", "b", "c"}) EXPECT_FALSE(exists(key)) << key;
  for (const std::size_t shard : {kA, kB, kC}) EXPECT_EQ(index(shard).bytes(), 0U);
  EXPECT_EQ(nodes_[kA].copy.measures->leases_expired.value(), 1U);
}

TEST_F(KeyLease, APutAndARevocationInOneShardAreOneFrameEach) {  // L4
  const LeaseId lease = grant("a");
  const std::size_t frames = nodes_[kA].log.size();
  Operation typed = attaching("a", lease);
  typed.content_type = "text/plain";
  typed.number = 1;
  EXPECT_EQ(code(send(typed)), Errc::ok);
  EXPECT_EQ(last_frame(kA), "PpP");
  EXPECT_EQ(revoke(lease), Errc::ok);
  EXPECT_EQ(last_frame(kA), "DdDD");
  EXPECT_EQ(nodes_[kA].log.size(), frames + 2);
  EXPECT_TRUE(sent_.empty());
}

TEST_F(KeyLease, IncrementsAndKeepStayAttachedAndOtherWritesDetach) {  // L4
  const LeaseId lease = grant("a");
  const LeaseId other = grant("c", 60'000);
  for (const char* key : {"b", "b1", "b2", "b3", "b/x", "b/y"}) attach(key, lease);
  run({.code = OpCode::increment, .key = "b", .value = {}, .amount = 1});
  run({.code = OpCode::put, .key = "b1", .value = "2", .ttl = {Ttl::Kind::keep}});
  run({OpCode::put, "b2", "2"});
  run({OpCode::touch, "b3", {}});
  run(attaching("b/x", other, OpCode::touch));
  run({OpCode::remove, "b/y", {}});
  run({.code = OpCode::put, .key = "b/y", .value = "2", .ttl = {Ttl::Kind::keep}});
  EXPECT_EQ(index(kB).markers(), 3U);
  revoke(lease);
  for (const char* key : {"b", "b1"}) EXPECT_FALSE(exists(key)) << key;
  for (const char* key : {"b2", "b3", "b/y"}) EXPECT_TRUE(exists(key) && read(key).ttl_ms == 0) << key;
  EXPECT_EQ(read("b/x").lease(), to_string(other));
  EXPECT_EQ(read("b/x").value, "1");
}

TEST_F(KeyLease, ABatchSeesItsOwnAttachmentsOnEveryShard) {
  const LeaseId lease = grant("c");
  const Operation add{.code = OpCode::increment, .key = "b", .value = {}, .amount = 1};
  const Operation get{.key = "b", .value = {}, .tells_type = true};
  const auto all = results(ask(kA, batch({attaching("a", lease),
                                          attaching("b", lease),
                                          add,
                                          get,
                                          attaching("b1", lease),
                                          {OpCode::put, "b1", "free"}})));
  ASSERT_EQ(all.size(), 6U);
  EXPECT_EQ(all[0].version, read("a").version);
  EXPECT_EQ(all[0].ttl_ms, 0U);
  EXPECT_EQ(all[3].lease(), to_string(lease));
  const auto prefix = results(ask(kB, batch({{.key = "b", .value = {}, .is_prefix = true}})));
  const auto items = rpc::decode_items(prefix.at(0).value).value();
  ASSERT_EQ(items.size(), 2U);
  EXPECT_EQ(items[0].ttl_ms, 2000U);
  EXPECT_EQ(items[1].ttl_ms, 0U);
  revoke(lease);
  EXPECT_FALSE(exists("a") || exists("b"));
  EXPECT_TRUE(exists("b1"));
  expect_nothing_stays();
}

TEST_F(KeyLease, AnEndedLeaseStaysEndedAndFailsItsWrites) {  // L2, L5
  const LeaseId lease = grant("a");
  run({OpCode::put, "a1", "taken"});
  EXPECT_EQ(revoke(lease), Errc::ok);
  EXPECT_EQ(renew(lease), Errc::lease_ended);
  EXPECT_EQ(revoke(lease), Errc::lease_ended);
  Operation acquire = attaching("a1", lease);
  acquire.condition.kind = Condition::Kind::missing;
  EXPECT_EQ(code(send(acquire)), Errc::lease_ended);
  EXPECT_EQ(code(send(attaching("b", lease))), Errc::lease_ended);
  const auto all = results(ask(kB, batch({{OpCode::put, "b", "1"}, attaching("c", lease)})));
  EXPECT_EQ(all.at(0).code, Errc::aborted);
  EXPECT_EQ(all.at(1).code, Errc::lease_ended);
  EXPECT_FALSE(exists("b") || exists("c"));
  expect_nothing_stays();
}

TEST_F(KeyLease, ALeaseWithoutAnOwnerBelongsToTheFirstUserWhoRenewsIt) {
  Operation renewal = on(grant("a"), OpCode::lease_renew);
  for (const auto& [owner, expected] :
       {std::pair{41U, Errc::ok}, {43U, Errc::lease_ended}, {0U, Errc::ok}, {43U, Errc::lease_ended}}) {
    renewal.set_lease_owner(owner);
    EXPECT_EQ(code(send(renewal)), expected) << owner;
  }
}

TEST_F(KeyLease, AnAdminRevokesItAndItsKeysStayUntilItsTtlEnds) {  // L7
  const LeaseId lease = grant("a");
  attach("b", lease);
  const lease_admin::Query revocation{lease_admin::Step::revoke, {lease}};
  EXPECT_EQ(code(send(kB, revocation)), Errc::unavailable);
  pass(500ms);
  for (int repeat = 0; repeat < 2; ++repeat) EXPECT_EQ(entries(kA, revocation).at(0).left_ms, 1500U);
  EXPECT_EQ(renew(lease), Errc::lease_ended);
  for (const char* key : {"a", "c"}) EXPECT_EQ(code(send(attaching(key, lease))), Errc::lease_ended);
  pass(1400ms);
  EXPECT_TRUE(exists("b"));
  pass(400ms);
  EXPECT_FALSE(exists("b"));
  EXPECT_EQ(entries(kA, revocation).at(0).left_ms, 0U);
}

TEST_F(KeyLease, ItsHolderOrTheAdminCanEndARevokedLeaseEarly) {
  const std::vector<LeaseId> leases{grant("a", 60'000), grant("a", 60'000)};
  attach("b", leases[0]);
  attach("c", leases[1]);
  EXPECT_EQ(entries(kA, {lease_admin::Step::revoke, leases}).size(), 2U);
  EXPECT_EQ(revoke(leases[0]), Errc::ok);
  EXPECT_EQ(entries(kA, {lease_admin::Step::revoke_now, {leases[1]}}).size(), 1U);
  pass(300ms);
  EXPECT_FALSE(exists("b") || exists("c"));
}

TEST_F(KeyLease, AListIsPagedAndADescriptionIsBounded) {
  std::vector<LeaseId> leases{grant("a"), grant("a"), grant("a")};
  std::ranges::sort(leases);
  EXPECT_EQ(entries(kA, {.limit = 2}).size(), 2U);
  EXPECT_EQ(entries(kA, {.after = leases[1], .limit = 2}).at(0).id, leases[2]);
  for (int i = 0; i < 101; ++i) attach(keys_.emplace_back("{a}" + std::to_string(i)), leases[0]);
  const lease_admin::Entry alone = entries(kA, {lease_admin::Step::describe, {leases[0]}, {}, 7}).at(0);
  EXPECT_EQ(std::tuple(alone.key_count, alone.has_more_keys, alone.keys.size()), std::tuple(101U, false, 7U));
  leases = std::vector(lease_admin::kMaxLeases, leases.front());
  const lease_admin::Entry shared = entries(kA, {lease_admin::Step::describe, leases, {}, 7}).at(0);
  EXPECT_EQ(std::tuple(shared.key_count, shared.has_more_keys, shared.keys.size()),
            std::tuple(100U, true, 5U));
}

TEST_F(KeyLease, OnlyItsOwnerCanUseIt) {
  Operation create = granting("a", 2000);
  create.set_lease_owner(41);
  const LeaseId lease = parse_lease(run(create).value).value();
  for (Operation use : {on(lease, OpCode::lease_renew), on(lease, OpCode::lease_check), attaching("a", lease),
                        attaching("b", lease), on(lease, OpCode::lease_revoke)}) {
    use.set_lease_owner(43);
    EXPECT_EQ(code(send(use)), Errc::lease_ended);
    use.set_lease_owner(41);
    EXPECT_EQ(code(send(use)), Errc::ok);
  }
}

TEST_F(KeyLease, ARetriedPutGetsItsOutcomeAlsoAfterTheLeaseHasEnded) {
  const LeaseId lease = grant("a");
  Operation acquire = attaching("b", lease);
  acquire.number = 1;
  delay(Kind::prepare, kA);
  const auto first = send(acquire);
  const auto retry = send(acquire);
  resume();
  const Position version = results(first).at(0).version;
  EXPECT_EQ(results(retry).at(0).version, version);
  revoke(lease);
  EXPECT_EQ(run(acquire).version, version);
  EXPECT_FALSE(exists("b"));
}

TEST_F(KeyLease, ManyKeysAreDeletedInSteps) {
  const LeaseId lease = grant("b");
  Operations puts;
  for (int i = 0; i < 1500; ++i)
    puts.push_back(attaching(keys_.emplace_back("{a}" + std::to_string(i)), lease));
  ASSERT_EQ(code(ask(kA, batch(puts))), Errc::ok);
  const std::size_t frames = nodes_[kA].log.size();
  revoke(lease);
  EXPECT_EQ(index(kA).markers(), 0U);
  EXPECT_FALSE(exists("{a}999"));
  EXPECT_GE(nodes_[kA].log.size(), frames + 3);
}

// ---- commits and locks

TEST_F(KeyLease, RenewalsAndMissingWaitForTheCommit) {  // L1, L3
  const LeaseId lease = grant("a", 60'000);
  attach("b", lease);
  nodes_[kA].syncs = false;
  const auto renewal = send(on(lease, OpCode::lease_renew));
  send(on(lease, OpCode::lease_revoke));
  const auto check = send(on(lease, OpCode::lease_check));
  pass(1s);
  EXPECT_FALSE(is_answered(renewal) || is_answered(check));
  fail_over(kA);
  pass(1s);
  EXPECT_TRUE(lives(lease));
  EXPECT_TRUE(exists("b"));
}

TEST_F(KeyLease, MissingNeedsThePrimarysLease) {  // L1
  const LeaseId lease = grant("a");
  attach("b", lease);
  primary(kA).set_lease({});
  send(on(lease, OpCode::lease_revoke));
  pass(1s);
  EXPECT_TRUE(exists("b"));
  primary(kA).set_lease(kNever);
  settle();
  EXPECT_FALSE(exists("b"));
}

TEST_F(KeyLease, KeysStayWhileTheLeasesShardIsDownAndGoIfItsDataIsLost) {  // L1, L2
  const LeaseId lease = grant("a");
  attach("b", lease);
  nodes_[kA].primary.reset();
  pass(6s);
  EXPECT_TRUE(exists("b"));
  nodes_[kA].synced = 0;
  fail_over(kA);
  EXPECT_NE(grant("a"), lease);
  pass(700ms);
  EXPECT_FALSE(exists("b"));
}

TEST_F(KeyLease, AKeyUnderAnIntentIsDeletedOnceItIsUnlocked) {
  const LeaseId lease = grant("c");
  attach("b", lease);
  attach("b1", lease);
  delay(Kind::commit, kB);
  const Operation add{.code = OpCode::increment, .key = "b", .value = {}, .amount = 1};
  ask(kA, batch({{OpCode::put, "a", "1"}, add, {OpCode::put, "b1", "free"}, attaching("b2", lease)}));
  revoke(lease);
  pass(300ms);
  EXPECT_TRUE(is_stored("b") && is_stored("b1"));
  resume();
  pass(300ms);
  EXPECT_FALSE(exists("b") || exists("b2"));
  EXPECT_EQ(read("b1").value, "free");
}

TEST_F(KeyLease, ATransactionsLockDelaysNoRenewalAndEndsWithTheLease) {  // T5
  const LeaseId lease = grant("a");
  pass(1s);
  delay(Kind::prepare, kB);
  const auto id = ask(kA, batch({attaching("a", lease), {OpCode::put, "b", "1"}}));
  EXPECT_EQ(renew(lease), Errc::ok);
  resume();
  EXPECT_EQ(code(id), Errc::ok);

  pass(1500ms);
  delay(Kind::prepare, kB);
  const auto late = ask(kA, batch({attaching("a1", lease), {OpCode::put, "b", "2"}}));
  pass(700ms);
  resume();
  EXPECT_EQ(code(late), Errc::lease_ended);
  expect_nothing_stays();
}

// ---- outages

TEST_F(KeyLease, AFailoverGivesGraceButRestartsNoTtl) {  // L4, L6
  const LeaseId overdue = grant("a");
  const LeaseId renewed = grant("a");
  const LeaseId longer = grant("a", 6000);
  attach("b", overdue);
  attach("a", overdue);
  pass(1900ms);
  fail_over(kA);
  fail_over(kB);
  pass(2900ms);
  EXPECT_TRUE(exists("a") && exists("b"));
  EXPECT_EQ(renew(renewed), Errc::ok);
  pass(300ms);
  EXPECT_FALSE(exists("a") || exists("b"));
  EXPECT_TRUE(lives(longer));
  pass(1100ms);
  EXPECT_FALSE(lives(longer));
  EXPECT_TRUE(lives(renewed));
}

TEST_F(KeyLease, NoneExpiresDuringAnOutageOrSoonAfterIt) {  // L6
  const auto for_a_while = [&](const std::function<void(bool)>& set_outage) {
    set_outage(true);
    pass(2500ms);
    set_outage(false);
  };
  const auto stall_commits = [&](bool stalls) {
    nodes_[kA].syncs = !stalls;
    send({OpCode::put, "a1", "1"});
  };
  const auto fill_disk = [&](bool is_full) {
    const Message news = is_full ? Message(LogBlocked{}) : Message(Durable{nodes_[kA].log.back().last});
    queue_.push_back({{}, address_of(kA), news});
  };
  const std::map<std::string, std::function<void()>> outages{
      {"pause", [&] { now_ += 2500ms; }},
      {"no lease", [&] { for_a_while([&](bool on) { primary(kA).set_lease(on ? TimePoint{} : kNever); }); }},
      {"handover", [&] { for_a_while([&](bool on) { primary(kA).set_handing_over(on); }); }},
      {"stalled commits", [&] { for_a_while(stall_commits); }},
      {"full disk", [&] { for_a_while(fill_disk); }}};
  for (const auto& [name, outage] : outages) {
    const LeaseId lease = grant("a");
    outage();
    pass(2900ms);
    EXPECT_TRUE(lives(lease)) << name;
    pass(300ms);
    EXPECT_FALSE(lives(lease)) << name;
  }
}

TEST_F(KeyLease, LeasesAndMarkersMigrate) {  // L4
  const LeaseId lease = grant("b1", 60'000);
  attach("b", lease);
  attach("b2", lease);
  hold("b", kC);
  change_owner(kC);
  hold("b1", kA);
  const auto held = send(attaching("b3", lease));
  EXPECT_FALSE(is_answered(held));
  change_owner(kA);
  pass(500ms);
  EXPECT_EQ(code(held), Errc::ok);
  EXPECT_EQ(read("b").lease(), to_string(lease));
  EXPECT_EQ(index(kB).leases(), 0U);
  EXPECT_EQ(index(kB).markers(), 2U);
  EXPECT_EQ(renew(lease), Errc::ok);
  revoke(lease);
  EXPECT_FALSE(exists("b") || exists("b2") || exists("b3"));
}

// ---- the store and its limits

/// Replaces the shard's primary by one that finds all records in its store.
class StoredKeyLease : public KeyLease {
 protected:
  void restart_from_store(std::size_t shard) {
    Effects out;
    primary(shard).copy().end_turn(Seq{UINT64_MAX}, now_, out, true);
    for (auto& [to, message] : out.sends) {
      if (const auto* write = std::get_if<WriteCheckpoint>(&message)) {
        ASSERT_TRUE(nodes_[shard].store->write(*write->memtable, write->applied));
      }
    }
    fail_over(shard);
    ASSERT_NE(primary(shard).copy().checkpoints().applied(), Position{});
  }
};

TEST_F(StoredKeyLease, IsLoadedAndItsDeletionWaitsForTheDisk) {
  const LeaseId lease = grant("a");
  attach("b", lease);
  restart_from_store(kA);
  restart_from_store(kB);
  EXPECT_EQ(read("b").lease(), to_string(lease));
  fail_over(kB);  // empties its cache
  nodes_[kA].store->is_cold = nodes_[kB].store->is_cold = true;
  EXPECT_EQ(renew(lease), Errc::ok);
  revoke(lease);
  EXPECT_TRUE(is_stored("b"));
  nodes_[kB].store->is_cold = false;
  settle();
  EXPECT_FALSE(exists("b"));
}

TEST_F(StoredKeyLease, ExpiresThoughAnOutcomeEndsInTheSameMillisecond) {
  std::string key = "a";
  for (int i = 0; slot_of(key) != SlotId{0}; ++i) key = std::to_string(i);
  run({.code = OpCode::put, .key = key, .value = "1", .number = 1});
  const LeaseId lease = grant("a", in_ms(PrimaryOptions{}.keep_outcomes));
  restart_from_store(kA);
  now_ += PrimaryOptions{}.keep_outcomes;
  pass(3500ms);
  EXPECT_FALSE(lives(lease));
}

TEST_F(KeyLease, BeyondTheirMemoryOnlyNewLeasesAndKeysAreRefused) {
  const LeaseId lease = grant("a", 61'000);
  for (int i = 0; i < 100; ++i) attach(keys_.emplace_back("{a}" + std::to_string(i)), lease);
  EXPECT_EQ(primary(kA).status(now_).problem, "");
  nodes_[kA].copy.share->waiting.set(index(kA).bytes());
  EXPECT_NE(primary(kA).status(now_).problem.find("distrikv lease list"), std::string::npos);
  EXPECT_EQ(code(send(granting("a", 61'000))), Errc::overloaded);
  EXPECT_EQ(code(send(attaching("a", lease))), Errc::overloaded);
  attach("a", grant("a", 60'000));  // short leases have a reserve
  nodes_[kA].copy.share->waiting.set(index(kA).bytes() * 4 / 5);
  EXPECT_EQ(code(send(granting("a", 2000))), Errc::overloaded);
  EXPECT_EQ(code(send(attaching("{a}7", lease))), Errc::ok);
  EXPECT_EQ(renew(lease), Errc::ok);
  EXPECT_EQ(revoke(lease), Errc::ok);
  EXPECT_EQ(code(send(granting("a", 2000))), Errc::ok);
}

TEST_F(KeyLease, TooFewCopiesRefuseRenewalsAndSoExpireNothing) {  // L6, R25
  const LeaseId lease = grant("a");
  attach("b", lease);
  topology_.min_in_sync = 2;
  announce();
  EXPECT_EQ(renew(lease), Errc::unavailable);
  pass(3s);
  topology_.min_in_sync = 1;
  announce();
  EXPECT_EQ(renew(lease), Errc::ok);
  EXPECT_TRUE(exists("b"));
}

}  // namespace
}  // namespace dkv::test
