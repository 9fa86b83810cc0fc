// A value's type is written, replaced and removed with the value.
#include "messages/content_type.hpp"

#include "messages/reserved/values.hpp"
#include "tests/actors/primary/primary_kit.hpp"

namespace dkv::test {
namespace {

const std::string kHtml = "text/html; charset=utf-8";

/// Counts what is looked up.
class CountingStore : public MemoryStore {
 public:
  Result<std::optional<StoredRecord>> get(std::string_view key, std::size_t most_bytes) override {
    ++look_ups;
    if (types_are_damaged && is_type_key(key)) return Error{Errc::corrupt, "wrong checksum"};
    return MemoryStore::get(key, most_bytes);
  }
  Result<std::optional<RecordHead>> head_of(std::string_view key, Check check) override {
    ++look_ups;
    return MemoryStore::head_of(key, check);
  }
  std::size_t look_ups = 0;
  bool types_are_damaged = false;
};

class ContentTypes : public Shard {
 protected:
  ContentTypes() : ContentTypes(std::make_shared<CountingStore>()) {}
  explicit ContentTypes(std::shared_ptr<CountingStore> store) : Shard({}, {}, {}, store), store_(store) {
    serve();
  }

  static Operation typed(std::string_view key, std::string_view value, std::string_view type) {
    Operation operation{OpCode::put, key, value};
    operation.content_type = type;
    return operation;
  }
  static Operation read(std::string_view key) {
    Operation operation{OpCode::get, key, {}};
    operation.tells_type = true;
    return operation;
  }
  static Operation touch(std::string_view key, std::uint64_t ms) {
    return {OpCode::touch, key, {}, false, {}, 0, {Ttl::Kind::limited, ms}};
  }

  std::vector<OperationResult> told(std::vector<Operation> operations, bool atomic = false) {
    rpc::Request request;
    request.operations = std::move(operations);
    request.atomic = atomic;
    return told(std::move(request));
  }
  std::vector<OperationResult> told(rpc::Request request) {
    ask(std::move(request));
    if (world_.has_said<AppendFrame>()) world_.tell(Durable{appended().last});
    const auto reply = world_.said<ClientReply>();
    return std::get<std::vector<OperationResult>>(reply.call->reply.body);
  }
  /// "none" where the value has none, or the error.
  std::string type_of(std::string_view key) {
    const OperationResult result = told({read(key)}).front();
    if (result.code != Errc::ok) return std::string(name_of(result.code));
    return result.content_type ? *result.content_type : "none";
  }
  /// Of types, whatever they are worth.
  std::size_t type_records() {
    std::size_t found = 0;
    EXPECT_TRUE(shard_.copy()
                    .records()
                    .scan({},
                          [&](const RecordView& record) {
                            found += is_type_key(record.key) ? 1 : 0;
                            return true;
                          })
                    .has_value());
    return found;
  }

  std::shared_ptr<CountingStore> store_;
};

TEST_F(ContentTypes, AValueKeepsTheOneThatItWasPutWith) {
  EXPECT_EQ(told({typed("k", "<p>", kHtml)}).front().code, Errc::ok);
  EXPECT_EQ(type_of("k"), kHtml);
  EXPECT_EQ(told({{OpCode::get, "k", {}}}).front().content_type, nullptr) << "nobody has asked for it";
  told({typed("k", "body {}", "text/css")});
  EXPECT_EQ(type_of("k"), "text/css");
  EXPECT_EQ(type_records(), 1U);
  EXPECT_EQ(told({typed("k", "v", "no type")}).front().code, Errc::bad_request);
  EXPECT_EQ(type_of("k"), "text/css");
}

TEST_F(ContentTypes, WhateverElseIsWrittenDropsIt) {
  const Operation writes[] = {
      {OpCode::put, "k", "2"}, {OpCode::remove, "k", {}}, {OpCode::increment, "k", {}, false, {}, 1}};
  for (const Operation& write : writes) {
    for (const bool atomic : {false, true}) {
      SCOPED_TRACE(std::string(kind_of(write.code).name) + (atomic ? " in a batch" : ""));
      told({typed("k", "1", kHtml)});
      EXPECT_EQ(told({write}, atomic).front().code, Errc::ok);
      EXPECT_EQ(type_of("k"), write.code == OpCode::remove ? "not_found" : "none");
      EXPECT_EQ(type_records(), 0U) << "nothing stays behind";
      told({{OpCode::put, "k", "3"}});
      EXPECT_EQ(type_of("k"), "none");
    }
  }
}

TEST_F(ContentTypes, AnotherTimeToLiveKeepsIt) {
  for (const bool atomic : {false, true}) {
    told({typed("k", "v", kHtml)});
    EXPECT_EQ(told({touch("k", 60'000)}, atomic).front().code, Errc::ok);
    EXPECT_EQ(type_of("k"), kHtml);
    world_.pass(59s);
    EXPECT_EQ(type_of("k"), kHtml);
    EXPECT_EQ(told({touch("k", 60'000)}, atomic).front().code, Errc::ok);
    world_.pass(59s);
    EXPECT_EQ(type_of("k"), kHtml);
    world_.pass(2s);
    world_.tell(Durable{appended().last});
    EXPECT_EQ(type_of("k"), "not_found");
    EXPECT_EQ(type_records(), 0U) << "it is over with its value";
  }
}

TEST_F(ContentTypes, IsOverWithItsValue) {
  Operation brief = typed("k", "v", kHtml);
  brief.ttl = {Ttl::Kind::limited, 1'000};
  told({brief});
  EXPECT_EQ(type_of("k"), kHtml);
  Operation keeps = typed("k", "w", "text/css");
  keeps.ttl.kind = Ttl::Kind::keep;
  told({keeps});
  EXPECT_EQ(type_of("k"), "text/css");
  world_.pass(2s);
  world_.tell(Durable{appended().last});
  EXPECT_EQ(type_of("k"), "not_found");
  EXPECT_EQ(type_records(), 0U);
}

TEST_F(ContentTypes, StandsBeforeItsValueInTheSameFrame) {
  const std::string large(kTargetFrameBytes, 'v');
  ask([&] {
    rpc::Request request;
    request.operations = {{OpCode::put, "other", large}, typed("k", large, kHtml), touch("k", 60'000)};
    return request;
  }());
  std::size_t pairs = 0;
  while (world_.has_said<AppendFrame>()) {
    const AppendFrame frame = world_.said<AppendFrame>();
    const auto view = decode_frame(*frame.bytes);
    ASSERT_TRUE(view.has_value());
    for (std::size_t i = 0; i < view->events.size(); ++i) {
      if (!is_type_key(view->events[i].key)) continue;
      ASSERT_LT(i + 1, view->events.size()) << "a replica would show the one without the other";
      EXPECT_EQ(view->events[i + 1].key, "k");
      EXPECT_EQ(view->events[i + 1].expires_ms, view->events[i].expires_ms);
      ++pairs;
    }
  }
  EXPECT_EQ(pairs, 2U);
}

TEST_F(ContentTypes, IsRemovedInTheFrameOfTheValueThatHasNone) {
  told({typed("k", "v", kHtml)});
  const std::string large(kTargetFrameBytes, 'v');
  ask(put("k", large));
  const AppendFrame frame = world_.said<AppendFrame>();
  const auto view = decode_frame(*frame.bytes);
  ASSERT_TRUE(view.has_value());
  ASSERT_EQ(view->events.size(), 2U) << "a failover could lose the removal";
  EXPECT_TRUE(is_type_key(view->events.back().key));
}

TEST_F(ContentTypes, ABatchSeesAndWritesThemAsOneStep) {
  told({typed("{k}old", "1", kHtml)});
  const auto results = told({typed("{k}a", "1", "text/css"),
                             read("{k}a"),
                             touch("{k}a", 60'000),
                             read("{k}a"),
                             {OpCode::put, "{k}a", "2"},
                             read("{k}a"),
                             read("{k}old"),
                             typed("{k}a", "3", "text/plain")},
                            true);
  ASSERT_EQ(results.size(), 8U);
  EXPECT_EQ(*results[1].content_type, "text/css");
  EXPECT_EQ(*results[3].content_type, "text/css");
  EXPECT_EQ(results[5].content_type, nullptr);
  EXPECT_EQ(*results[6].content_type, kHtml);
  EXPECT_EQ(type_of("{k}a"), "text/plain");

  Operation impossible{OpCode::put, "{k}b", "1"};
  impossible.condition.kind = Condition::Kind::exists;
  EXPECT_EQ(told({typed("{k}a", "4", kHtml), impossible}, true).front().code, Errc::aborted);
  EXPECT_EQ(type_of("{k}a"), "text/plain");
}

TEST_F(ContentTypes, AConditionThatDoesNotHoldLeavesIt) {
  told({typed("k", "1", kHtml)});
  Operation create = typed("k", "2", "text/css");
  create.condition.kind = Condition::Kind::missing;
  EXPECT_EQ(told({create}).front().code, Errc::condition_failed);
  EXPECT_EQ(type_of("k"), kHtml);
}

TEST_F(ContentTypes, ANamedWriteIsDoneOnceWithItsType) {
  const auto named = [&](std::string_view type) {
    rpc::Request request;
    request.client_id = 7;
    request.operations = {typed("k", "v", type)};
    request.operations[0].number = 1;
    return request;
  };
  const Position version = told(named(kHtml)).front().version;
  EXPECT_EQ(type_of("k"), kHtml);
  EXPECT_EQ(told(named(kHtml)).front().version, version);
  EXPECT_EQ(type_of("k"), kHtml);
  // A node of an older release, which knows of no types, may have done it, or be asked next.
  EXPECT_EQ(told(named("")).front().version, version);
  EXPECT_EQ(type_of("k"), kHtml);
}

TEST_F(ContentTypes, AWriteOfAnOlderPrimaryMakesThemVoid) {
  const Position version = told({typed("k", "v", kHtml)}).front().version;
  ASSERT_NE(*shard_.copy().records().type_of("k", version), nullptr);
  const Position next{version.epoch, Seq{version.seq.value + 1}};
  shard_.copy().apply({EventType::put, "k", "by one that knows of no types"}, next);
  EXPECT_EQ(*shard_.copy().records().type_of("k", next), nullptr);
}

TEST_F(ContentTypes, OneThatCannotBeReadIsAnError) {
  told({{OpCode::put, "k", "v"}, typed("{k}other", "v", kHtml)});
  shard_.copy().memtables().type_notes().forget();
  store_->types_are_damaged = true;
  EXPECT_EQ(told({read("k")}).front().code, Errc::corrupt);
  EXPECT_EQ(told({touch("k", 1'000)}).front().code, Errc::corrupt) << "it would drop the type";
  told({typed("k", "v", kHtml)});
  EXPECT_EQ(type_of("k"), kHtml);
}

TEST_F(ContentTypes, WhereNoValueHasOneNobodyLooksForThem) {
  told({{OpCode::put, "k", "1"}, {OpCode::put, "gone", "1"}});
  const std::size_t before = store_->look_ups;
  told({{OpCode::put, "k", "1"}});
  told({{OpCode::increment, "k", {}, false, {}, 1}});
  told({touch("k", 60'000)});
  told({read("k"), {OpCode::get, "k", {}}});
  told({{OpCode::remove, "k", {}}});
  EXPECT_EQ(store_->look_ups, before);
  EXPECT_TRUE(shard_.copy().reserved().typed_slots().empty());
}

TEST_F(ContentTypes, KeysWithoutOneCostNoLookupOfIt) {
  told({typed("{k}typed", "v", kHtml), {OpCode::put, "k", "1"}});
  const std::size_t before = store_->look_ups;
  told({{OpCode::put, "k", "2"}, {OpCode::put, "in another slot", "1"}});
  EXPECT_EQ(type_of("k"), "none");
  EXPECT_EQ(type_of("in another slot"), "none");
  EXPECT_EQ(store_->look_ups, before);

  shard_.copy().memtables().type_notes().forget();
  EXPECT_EQ(type_of("k"), "none");
  EXPECT_EQ(type_of("k"), "none");
  EXPECT_EQ(store_->look_ups, before + 1);
}

TEST_F(ContentTypes, MoreKindsThanNotesCanHoldStayApart) {
  std::vector<std::string> types;
  types.reserve(300);
  for (int i = 0; i < 300; ++i) types.push_back("text/kind" + std::to_string(i));
  for (const std::string& type : types) told({typed(type, "v", type)});
  for (int pass = 0; pass < 2; ++pass) {
    for (const std::string& type : types) EXPECT_EQ(type_of(type), type);
  }
}

TEST(ContentTypesOfACopy, AreFoundIfTheyMigrateAfterTheirValues) {
  ShardCopy copy(kPrimary, std::make_shared<MemoryStore>(), {});
  const auto type_of_key = [&] {
    const auto type = (*copy.records().get_typed("k"))->content_type;
    return type ? *type : "none";
  };
  copy.apply({EventType::put, "k", "v", 0, {Epoch{1}, Seq{8}}}, {Epoch{2}, Seq{1}});
  copy.apply({EventType::put, type_key(slot_of("k").value, "{k}x"), kHtml, 0, {Epoch{1}, Seq{1}}},
             {Epoch{2}, Seq{2}});
  EXPECT_EQ(type_of_key(), "none");
  copy.apply({EventType::put, type_key(slot_of("k").value, "k"), kHtml, 0, {Epoch{1}, Seq{7}}},
             {Epoch{2}, Seq{3}});
  EXPECT_EQ(type_of_key(), kHtml);
}

TEST(ContentTypesOfACopy, AreExpectedOnlyInTheirSlotsUnlessThoseAreMany) {
  for (const std::uint16_t slots : {std::uint16_t{3}, std::uint16_t{2000}}) {
    MemoryStore store;
    Memtable types;
    for (std::uint16_t slot = 0; slot < slots; ++slot)
      types.set(type_key(slot, "any"), {{Epoch{1}, Seq{1}}, false, kHtml});
    types.set(type_key(slot_of("k").value, "k"), {{Epoch{1}, Seq{1}}, false, kHtml});
    ASSERT_TRUE(store.write(types, {Epoch{1}, Seq{1}}).has_value());
    TypedSlots found;
    found.load(store);
    EXPECT_TRUE(found.covers("k"));
    ASSERT_GT(slot_of("other").value, 3);
    EXPECT_EQ(found.covers("other"), slots > 3);
  }
}

TEST(ContentTypesOfACopy, AreKnownFromItsStoreOn) {
  const auto store = std::make_shared<MemoryStore>();
  Memtable outcomes;
  outcomes.set(kSlotsKey, {{Epoch{1}, Seq{1}}, false, "1"});
  outcomes.set(outcome_key(0, {1, 1}), {{Epoch{1}, Seq{1}}, false, "an outcome"});
  outcomes.set(outcome_key(16'383, {UINT64_MAX, 1}), {{Epoch{1}, Seq{1}}, false, "an outcome"});
  ASSERT_TRUE(store->write(outcomes, {Epoch{1}, Seq{1}}).has_value());
  EXPECT_TRUE(ShardCopy(kPrimary, store, {}).reserved().typed_slots().empty());

  Memtable typed;
  typed.set(type_key(slot_of("k").value, "k"), {{Epoch{1}, Seq{2}}, false, kHtml});
  typed.set("k", {{Epoch{1}, Seq{3}}, false, "v"});
  ASSERT_TRUE(store->write(typed, {Epoch{1}, Seq{3}}).has_value());
  ShardCopy copy(kPrimary, store, {});
  EXPECT_TRUE(copy.reserved().typed_slots().covers("k"));
  const auto type = *copy.records().type_of("k", {Epoch{1}, Seq{3}});
  ASSERT_NE(type, nullptr);
  EXPECT_EQ(*type, kHtml);
}

}  // namespace
}  // namespace dkv::test
