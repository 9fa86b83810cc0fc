// What operations, batches and expiry do, seen through a whole primary.
#include "tests/actors/primary/primary_kit.hpp"

namespace dkv::test {
namespace {

TEST_F(Shard, SaysWhetherAPutCreatedItsKeyWhenAsked) {
  serve();
  const auto created = [&](bool report_created) {
    rpc::Request request = put("k", "v");
    request.operations[0].report_created = report_created;
    ask(std::move(request));
    world_.tell(Durable{world_.said<AppendFrame>().last});
    return result_of(world_.said<ClientReply>()).created;
  };
  EXPECT_TRUE(created(true));
  EXPECT_FALSE(created(true));
  ask(remove("k"));
  world_.tell(Durable{world_.said<AppendFrame>().last});
  world_.said<ClientReply>();
  EXPECT_FALSE(created(false));
  EXPECT_FALSE(created(true));
}

Operation conditional(OpCode code, Condition condition) {
  Operation operation{code, "k", code == OpCode::put ? "v" : ""};
  operation.condition = condition;
  return operation;
}
Operation increment(std::int64_t amount) {
  Operation operation{OpCode::increment, "n", ""};
  operation.amount = amount;
  return operation;
}
rpc::Request request_for(Operation operation) {
  rpc::Request request;
  request.operations = {operation};
  return request;
}

TEST_F(Shard, AConditionDecidesWhetherAWriteIsDone) {
  serve();
  const auto answer = [&](OpCode code, Condition condition) {
    ask(request_for(conditional(code, condition)));
    if (world_.has_said<AppendFrame>()) world_.tell(Durable{world_.said<AppendFrame>().last});
    return result_of(world_.said<ClientReply>());
  };
  using Kind = Condition::Kind;
  const Condition exists{Kind::exists}, missing{Kind::missing};
  EXPECT_EQ(answer(OpCode::put, exists).code, Errc::condition_failed);
  EXPECT_EQ(answer(OpCode::put, exists).version, Position{});
  EXPECT_EQ(answer(OpCode::remove, exists).code, Errc::condition_failed);
  EXPECT_EQ(answer(OpCode::put, {Kind::version, {Epoch{1}, Seq{1}}}).code, Errc::condition_failed);
  const OperationResult created = answer(OpCode::put, missing);
  EXPECT_EQ(created.code, Errc::ok);
  const OperationResult refused = answer(OpCode::put, missing);
  EXPECT_EQ(refused.code, Errc::condition_failed);
  EXPECT_EQ(refused.version, created.version);
  const OperationResult replaced = answer(OpCode::put, {Kind::version, created.version});
  EXPECT_EQ(replaced.code, Errc::ok);
  EXPECT_GT(replaced.version, created.version);
  EXPECT_EQ(answer(OpCode::put, {Kind::version, created.version}).version, replaced.version);
  EXPECT_EQ(answer(OpCode::put, exists).code, Errc::ok);
  EXPECT_EQ(answer(OpCode::remove, {Kind::version, replaced.version}).code, Errc::condition_failed);
  EXPECT_EQ(answer(OpCode::remove, exists).code, Errc::ok);
  EXPECT_EQ(answer(OpCode::remove, exists).code, Errc::condition_failed);
  EXPECT_EQ(answer(OpCode::remove, missing).code, Errc::bad_request);
}

TEST_F(Shard, AFailedConditionWaitsForTheCommitOfWhatItSaw) {
  serve();
  ask(put("k", "v"));
  for (const AckMode ack : {AckMode::committed, AckMode::local}) {
    rpc::Request request = request_for(conditional(OpCode::put, {Condition::Kind::missing}));
    request.ack = ack;
    ask(std::move(request));
  }
  EXPECT_FALSE(world_.has_said<ClientReply>());
  world_.tell(Durable{world_.said<AppendFrame>().last});
  world_.said<ClientReply>();
  EXPECT_EQ(result_of(world_.said<ClientReply>()).code, Errc::condition_failed);
  EXPECT_EQ(result_of(world_.said<ClientReply>()).code, Errc::condition_failed);
}

/// All of its records fail their checksums.
class DamagedStore : public MemoryStore {
 public:
  Result<std::optional<StoredRecord>> get(std::string_view, std::size_t most) override {
    if (most == SIZE_MAX) return damaged();
    return std::optional(StoredRecord{{Epoch{1}, Seq{1}}, 20'000'000, {}, 1});  // too large to be looked at
  }
  Result<std::optional<RecordHead>> head_of(std::string_view, Check check) override {
    if (check == Check::record) return damaged();
    return std::optional(RecordHead{{Epoch{1}, Seq{1}}, 1});  // over, or so it seems
  }

 private:
  static Error damaged() { return {Errc::corrupt, "wrong checksum"}; }
};
class DamagedShard : public Shard {
 protected:
  DamagedShard() : Shard({}, {}, {}, std::make_shared<DamagedStore>()) {}
  Errc code_of(rpc::Request request) {
    serve();
    ask(std::move(request));
    if (world_.has_said<AppendFrame>()) world_.tell(Durable{appended().last});
    return result_of(world_.said<ClientReply>()).code;
  }
};

TEST_F(DamagedShard, ReplacesARecordThatItCannotRead) { EXPECT_EQ(code_of(put("k", "v")), Errc::ok); }
TEST_F(DamagedShard, DoesNotGuessWhetherADeletedRecordHadExpired) {
  EXPECT_EQ(code_of(remove("k")), Errc::corrupt);
}
TEST_F(DamagedShard, DecidesNoConditionByARecordThatItCannotRead) {
  Operation operation{OpCode::put, "k", "v"};
  operation.condition = {Condition::Kind::version, {Epoch{1}, Seq{1}}};
  EXPECT_EQ(code_of(request_for(operation)), Errc::corrupt);
}

/// By this clock it is 1,000 s after 1970 at first.
class Expiring : public Shard {
 protected:
  void SetUp() override { serve(); }
  rpc::Request put_for(std::string_view value, Ttl ttl, std::string_view key = "k") {
    Operation operation{OpCode::put, key, value};
    operation.ttl = ttl;
    return request_for(operation);
  }
  static Ttl limited(std::uint64_t ms) { return {Ttl::Kind::limited, ms}; }
  rpc::Request touch(Ttl ttl) {
    Operation operation{OpCode::touch, "k", ""};
    operation.ttl = ttl;
    return request_for(operation);
  }
  /// What it is told, all being durable at once.
  OperationResult told(rpc::Request request) {
    ask(std::move(request));
    if (world_.has_said<AppendFrame>()) {
      frame_ = appended();
      world_.tell(Durable{frame_.last});
    }
    return result_of(world_.said<ClientReply>());
  }
  /// So much later, and nothing is removed unasked.
  void pass_unswept(Duration time) {
    shard_.set_handing_over(true);
    world_.pass(time);
    world_.forget();
  }
  std::vector<Event> appended_events() {
    if (!world_.has_said<AppendFrame>()) return {};
    frame_ = appended();
    return decode_frame(*frame_.bytes)->events;
  }

  AppendFrame frame_;
};

TEST_F(Expiring, IsLoggedAsWhenItEndsAndThenAsARemove) {
  EXPECT_EQ(told(put_for("v", limited(30'000))).code, Errc::ok);
  EXPECT_EQ(decode_frame(*frame_.bytes)->events.at(0).expires_ms, 1'030'000U);
  world_.pass(29'999ms);
  EXPECT_TRUE(appended_events().empty());
  world_.pass(1ms);
  const auto events = appended_events();
  ASSERT_EQ(events.size(), 1U);
  EXPECT_EQ(events[0].type, EventType::remove);
  EXPECT_EQ(events[0].key, "k");
  world_.tell(Durable{frame_.last});
  EXPECT_EQ(told(get("k")).code, Errc::not_found);
}

TEST_F(Expiring, TellsWhatIsLeft) {
  told(put_for("v", limited(30'000)));
  world_.pass(10s);
  EXPECT_EQ(told(get("k")).ttl_ms, 20'000U);
  told(put_for("v", {}));
  EXPECT_EQ(told(get("k")).ttl_ms, 0U);
}

TEST_F(Expiring, IsWrittenDownBeforeAnybodyIsToldSo) {
  told(put_for("v", limited(1)));
  pass_unswept(1s);
  ask(get("k"));
  EXPECT_FALSE(world_.has_said<ClientReply>()) << "another primary's clock may say otherwise";
  const auto events = appended_events();
  ASSERT_EQ(events.size(), 1U);
  EXPECT_EQ(events[0].type, EventType::remove);
  world_.tell(Durable{frame_.last});
  EXPECT_EQ(result_of(world_.said<ClientReply>()).code, Errc::not_found);
}

TEST_F(Expiring, IsMissingToAllThatLooksAtIt) {
  const auto expired = [&] {
    told(put_for("7", limited(1)));
    pass_unswept(1s);
  };
  expired();
  EXPECT_EQ(told(remove("k")).code, Errc::not_found);
  expired();
  Operation create{OpCode::put, "k", "new"};
  create.condition.kind = Condition::Kind::missing;
  EXPECT_EQ(told(request_for(create)).code, Errc::ok);
  expired();
  create.condition.kind = Condition::Kind::exists;
  EXPECT_EQ(told(request_for(create)).code, Errc::condition_failed);
  expired();
  Operation add{OpCode::increment, "k", ""};
  add.amount = 1;
  EXPECT_EQ(told(request_for(add)).value, "1");
  expired();
  EXPECT_EQ(told(touch(limited(1'000))).code, Errc::not_found);
  expired();
  EXPECT_EQ(told(put_for("v", {Ttl::Kind::keep})).code, Errc::ok);
  EXPECT_EQ(told(get("k")).ttl_ms, 0U);
}

TEST_F(Expiring, IsKeptOrReplacedAsAskedFor) {
  told(put_for("1", limited(30'000)));
  world_.pass(10s);
  told(put_for("2", {Ttl::Kind::keep}));
  EXPECT_EQ(told(get("k")).ttl_ms, 20'000U);
  Operation add{OpCode::increment, "k", ""};
  add.amount = 1;
  told(request_for(add));
  EXPECT_EQ(told(get("k")).ttl_ms, 20'000U);
  EXPECT_EQ(told(touch(limited(5'000))).code, Errc::ok);
  OperationResult touched = told(get("k"));
  EXPECT_EQ(touched.value, "3");
  EXPECT_EQ(touched.ttl_ms, 5'000U);
  told(touch({}));
  EXPECT_EQ(told(get("k")).ttl_ms, 0U);
}

TEST_F(Expiring, OfABatchIsDecidedBeforeIt) {
  told(put_for("v", limited(1)));
  pass_unswept(1s);
  rpc::Request batch = request_of({{OpCode::get, {"k", ""}}, {OpCode::put, {"k", "again"}}});
  batch.atomic = true;
  ask(batch);
  world_.tell(Durable{appended().last});
  const auto reply = world_.said<ClientReply>();
  EXPECT_EQ(result_of(reply, 0).code, Errc::not_found);
  EXPECT_EQ(result_of(reply, 1).code, Errc::ok);
  EXPECT_EQ(told(get("k")).value, "again");
}

TEST_F(Expiring, OfAScanIsLeftOutAndWrittenDown) {
  told(put_for("v", limited(1), "a"));
  told(put_for("v", limited(60'000), "b"));
  pass_unswept(1s);
  rpc::Request request;
  request.session = std::make_shared<const Session>();
  request.type = rpc::Type::scan;
  request.scan = std::make_shared<rpc::Scan>(rpc::Scan{kShard, "", "", false, false, 10});
  ask(request);
  EXPECT_FALSE(world_.has_said<ClientReply>());
  world_.tell(Durable{appended().last});
  const auto reply = world_.said<ClientReply>();
  const auto& page = std::get<rpc::ScanReply>(reply.call->reply.body);
  ASSERT_EQ(page.items.size(), 1U);
  EXPECT_EQ(reply.call->reply.session->of(kShard), shard_.copy().last()) << "the session has seen the removal";
  EXPECT_EQ(page.items[0].key, "b");
  EXPECT_EQ(page.items[0].ttl_ms, 59'000U);
}

TEST_F(Expiring, ATouchOfWhatIsBeingRemovedWaitsForThat) {
  told(put_for("v", {}));
  ask(remove("k"));
  ask(touch({}));
  EXPECT_FALSE(world_.has_said<ClientReply>()) << "the removal may yet be lost";
  world_.tell(Durable{appended().last});
  world_.said<ClientReply>();
  EXPECT_EQ(result_of(world_.said<ClientReply>()).code, Errc::not_found);
}

TEST_F(Expiring, NobodyIsWokenAgainAndAgainWhileNothingMayBeRemoved) {
  told(put_for("v", limited(1)));
  shard_.set_lease(world_.now());  // it ends
  world_.pass(1s);
  EXPECT_TRUE(appended_events().empty());
  EXPECT_GT(shard_.wake_at(), world_.now());
  shard_.set_lease(kNever);
  world_.pass(1s);
  EXPECT_EQ(appended_events().size(), 1U);
}

TEST_F(DamagedShard, RemovesNothingBecauseADamagedRecordSeemsToBeOver) {
  EXPECT_EQ(code_of(get("k")), Errc::corrupt);
  EXPECT_FALSE(world_.has_said<AppendFrame>());
}

/// Its expiry index names a record that does not expire.
class MisindexedStore : public MemoryStore {
 public:
  Result<std::optional<RecordHead>> head_of(std::string_view, Check) override {
    return std::optional(RecordHead{{Epoch{1}, Seq{1}}, 0});
  }
  Result<void> scan_expiries(const Expiry& after, const ExpiryVisitor& visit, Uncached*) override {
    if (after.at_ms == 0) visit(1, "k");
    return {};
  }
};
class MisindexedShard : public Shard {
 protected:
  MisindexedShard() : Shard({}, {}, {}, std::make_shared<MisindexedStore>()) {}
};

TEST_F(MisindexedShard, IsDamagedAndRemovesNothing) {
  begin();
  world_.pass(1s);
  EXPECT_TRUE(shard_.copy().health().is_damaged());
  EXPECT_FALSE(world_.has_said<AppendFrame>());
}

TEST_F(Shard, CheckpointsTheEventsOfADamagedLog) {
  serve();
  world_.tell(LogReadFailed{1, {Errc::corrupt, "a frame is damaged"}});
  EXPECT_TRUE(world_.has_said<WriteCheckpoint>());
}

TEST_F(Expiring, ManyAtOnceAreRemovedInSteps) {
  for (int i = 0; i < 300; ++i) told(put_for("v", limited(1'000), "k" + std::to_string(i)));
  std::size_t removed = 0;
  std::size_t most = 0;
  world_.pass(1s);
  for (int turns = 0; turns < 3; ++turns) {
    const std::size_t events = appended_events().size();
    most = std::max(most, events);
    removed += events;
    world_.pass(0s);
  }
  EXPECT_EQ(removed, 300U);
  EXPECT_LT(most, 200U);
  EXPECT_GT(shard_.wake_at(), world_.now());
}

TEST_F(Shard, IncrementsAreExecutedOneAfterTheOther) {
  serve();
  for (const std::int64_t amount : {1, 41, -50}) ask(request_for(increment(amount)));
  const auto append = appended();
  world_.tell(Durable{append.last});
  for (const char* sum : {"1", "42", "-8"}) EXPECT_EQ(result_of(world_.said<ClientReply>()).value, sum);
  const auto frame = decode_frame(*append.bytes);
  ASSERT_TRUE(frame.has_value());
  EXPECT_EQ(frame->events.back().type, EventType::put) << "so that replaying it needs no number before it";
  EXPECT_EQ(frame->events.back().value, "-8");
}

TEST_F(Shard, WhatIsNoCounterStaysAsItIs) {
  serve();
  const auto sum_after = [&](const std::string& value, std::int64_t amount) {
    ask(put("n", value));
    ask(request_for(increment(amount)));
    ask(get("n"));
    world_.tell(Durable{appended().last});
    world_.said<ClientReply>();
    const OperationResult sum = result_of(world_.said<ClientReply>());
    const OperationResult after = result_of(world_.said<ClientReply>());
    EXPECT_EQ(after.value, sum.code == Errc::ok ? sum.value : value);
    return sum.code == Errc::ok ? sum.value : std::string(name_of(sum.code));
  };
  for (const char* text : {"", " 1", "1 ", "+1", "01", "-0", "0x1", "1.0", "one", "9223372036854775808",
                           "-9223372036854775809", "-"})
    EXPECT_EQ(sum_after(text, 1), "not_a_counter") << text;
  EXPECT_EQ(sum_after("9223372036854775807", 1), "not_a_counter");
  EXPECT_EQ(sum_after("-9223372036854775808", -1), "not_a_counter");
  EXPECT_EQ(sum_after("9223372036854775806", 1), "9223372036854775807");
  EXPECT_EQ(sum_after("-1", INT64_MIN + 1), "-9223372036854775808");
  EXPECT_EQ(sum_after("0", INT64_MIN), "-9223372036854775808");
}

rpc::Request batch_of(std::vector<Operation> operations) {
  rpc::Request request;
  request.atomic = true;
  request.operations = std::move(operations);
  return request;
}

TEST_F(Shard, TheOperationsOfABatchSeeEachOther) {
  serve();
  ask(put("k", "old"));
  world_.tell(Durable{world_.said<AppendFrame>().last});
  world_.forget();
  ask(batch_of({{OpCode::put, "n", "41"},
                increment(1),
                {OpCode::get, "n", {}},
                {OpCode::remove, "k", {}},
                {OpCode::get, "k", {}},
                conditional(OpCode::put, {Condition::Kind::missing}),
                {OpCode::get, "k", {}}}));
  ask(get("k"));
  const auto append = world_.said<AppendFrame>();
  EXPECT_FALSE(world_.has_said<AppendFrame>());
  EXPECT_FALSE(world_.has_said<ClientReply>());
  world_.tell(Durable{append.last});
  const auto reply = world_.said<ClientReply>();
  EXPECT_EQ(result_of(reply, 1).value, "42");
  EXPECT_EQ(result_of(reply, 2).value, "42");
  EXPECT_EQ(result_of(reply, 2).version, result_of(reply, 1).version);
  EXPECT_EQ(result_of(reply, 3).code, Errc::ok);
  EXPECT_EQ(result_of(reply, 4).code, Errc::not_found);
  EXPECT_EQ(result_of(reply, 5).version, append.last);
  EXPECT_EQ(result_of(reply, 6).value, "v");
  EXPECT_EQ(result_of(world_.said<ClientReply>()).value, "v");
}

TEST_F(Shard, ABatchOfWhichOneIsNotDoneLeavesNoTrace) {
  serve();
  ask(put("k", "old"));
  world_.tell(Durable{world_.said<AppendFrame>().last});
  world_.forget();
  ask(batch_of({{OpCode::put, "a", "1"},
                {OpCode::remove, "missing", {}},
                {OpCode::remove, "k", {}},
                conditional(OpCode::put, {Condition::Kind::exists}),
                {OpCode::put, "b", "1"}}));
  EXPECT_FALSE(world_.has_said<AppendFrame>());
  const auto reply = world_.said<ClientReply>();
  for (const std::size_t i : {0U, 1U, 2U, 4U}) EXPECT_EQ(result_of(reply, i).code, Errc::aborted) << i;
  EXPECT_EQ(result_of(reply, 3).code, Errc::condition_failed);
  for (const char* key : {"a", "b"}) {
    ask(get(key));
    EXPECT_EQ(result_of(world_.said<ClientReply>()).code, Errc::not_found);
  }
  ask(get("k"));
  EXPECT_EQ(result_of(world_.said<ClientReply>()).value, "old");
  ask(put("k", "new"));
  EXPECT_EQ(world_.said<AppendFrame>().last, (Position{Epoch{1}, Seq{3}})) << "no number was used up";
}

// What a touch writes is in no request; a frame over its limit nobody could read.
TEST_F(Shard, ABatchThatWouldWriteMoreThanAFrameHoldsIsNotDone) {
  serve();
  ask(put("{k}", std::string(std::size_t{9} << 20, 'v')));
  world_.tell(Durable{appended().last});
  world_.said<ClientReply>();
  Operation touch{OpCode::touch, "{k}", ""};
  touch.ttl = {Ttl::Kind::limited, 60'000};
  rpc::Request batch;
  batch.atomic = true;
  batch.operations = {Operation{OpCode::put, "{k}2", "v"}, touch, touch};
  ask(batch);
  EXPECT_FALSE(world_.has_said<AppendFrame>());
  const auto reply = world_.said<ClientReply>();
  EXPECT_EQ(result_of(reply, 0).code, Errc::aborted);
  EXPECT_EQ(result_of(reply, 2).code, Errc::too_large);
  batch.operations.pop_back();
  ask(batch);
  const auto frame = decode_frame(*appended().bytes);
  ASSERT_TRUE(frame.has_value());
  EXPECT_EQ(frame->events.size(), 2U);
}

TEST_F(Shard, ABatchIsInOneFrame) {
  serve();
  const std::string half(kTargetFrameBytes * 2 / 3, 'x');
  ask(put("before", half));
  ask(batch_of({{OpCode::put, "a", half}, {OpCode::put, "b", half}, {OpCode::put, "c", half}}));
  ask(put("behind", "v"));
  EXPECT_EQ(decode_frame(*world_.said<AppendFrame>().bytes)->events.size(), 1U);
  EXPECT_EQ(decode_frame(*world_.said<AppendFrame>().bytes)->events.size(), 3U);
  EXPECT_EQ(decode_frame(*world_.said<AppendFrame>().bytes)->events.size(), 1U);
}

}  // namespace
}  // namespace dkv::test
