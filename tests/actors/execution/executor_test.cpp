// The executor alone: what it gives to the journal, and what its replies depend on.
#include "actors/execution/executor.hpp"

#include <set>

#include "actors/execution/prefix_read.hpp"
#include "actors/store/expiry_scan.hpp"
#include "messages/reserved/keys.hpp"
#include "tests/actors/primary/primary_kit.hpp"

namespace dkv::test {
namespace {

/// Describes each append, such as "put a" or "[put type, put a]".
class RecordingJournal final : public Journal {
 public:
  explicit RecordingJournal(PrimaryState& state) : state_(state) {}

  std::optional<Error> backpressure() const override { return refusal; }
  void append(const Event& event, Effects&) override { appends.push_back(apply(event)); }
  void append_atomically(std::span<const Event> events, Effects&) override {
    std::string text;
    for (const Event& event : events) text += (text.empty() ? "[" : ", ") + apply(event);
    if (!text.empty()) appends.push_back(text + "]");
  }

  std::optional<Error> refusal;
  std::vector<std::string> appends;

 private:
  std::string apply(const Event& event) {
    ++state_.head.seq.value;
    state_.copy.apply(event, state_.head);
    const std::string_view reserved = is_type_key(event.key) ? "type" : "outcome";
    return std::string(event.type == EventType::put ? "put " : "delete ")
        .append(is_reserved(event.key) ? reserved : event.key);
  }

  PrimaryState& state_;
};

/// Every key that starts with "old-" has a record of 8 MiB without a head checksum.
class OlderStore final : public MemoryStore {
 public:
  Result<std::optional<RecordHead>> head_of(std::string_view key, Check check) override {
    if (!key.starts_with("old-")) return MemoryStore::head_of(key, check);
    if (check == Check::record) verified_.emplace(key);
    return std::optional(RecordHead{{Epoch{1}, Seq{1}}, 0, kBytes});
  }
  std::uint64_t checked_bytes() const override { return verified_.size() * kBytes; }

 private:
  static constexpr std::size_t kBytes = kMaxValueBytes / 2;
  std::set<std::string> verified_;
};

class ExecutorTest : public testing::Test {
 protected:
  using Appends = std::vector<std::string>;

  static rpc::Request each(std::vector<Operation> operations) {
    rpc::Request request;
    request.operations = std::move(operations);
    return request;
  }
  static rpc::Request atomic(std::vector<Operation> operations, OnceId id = {}) {
    rpc::Request request = each(std::move(operations));
    request.atomic = true;
    request.client_id = id.client_id;
    request.number = id.number;
    return request;
  }
  static const OperationResult& result(const Response& response, std::size_t index) {
    return std::get<std::vector<OperationResult>>(response.reply.body).at(index);
  }
  Response run(const rpc::Request& request) {
    journal_.appends.clear();
    return executor_.execute(request, now_, out_);
  }

  OperationResult run_one(const Operation& operation) { return result(run(atomic({operation})), 0); }
  OperationResult get(std::string_view key) { return run_one({OpCode::get, key, ""}); }
  void put(std::string_view key, std::string_view value, Ttl ttl = {}) {
    ASSERT_EQ(run_one({.code = OpCode::put, .key = key, .value = value, .ttl = ttl}).code, Errc::ok);
  }
  static Operation increment(std::int64_t amount, Bounds bounds, Ttl ttl = {}) {
    return {
        .code = OpCode::increment, .key = "n", .value = "", .amount = amount, .ttl = ttl, .bounds = bounds};
  }
  static Operation get_prefix(std::string_view prefix) {
    return {.key = prefix, .value = "", .is_prefix = true};
  }
  static Operation check_prefix(std::string_view prefix, Position etag) {
    return {.code = OpCode::check,
            .key = prefix,
            .value = "",
            .condition = {Condition::Kind::version, etag},
            .is_prefix = true};
  }
  static std::string keys_in(const OperationResult& prefix) {
    const auto items = rpc::decode_items(prefix.value);
    if (!items) return prefix.message;
    std::string keys;
    for (const rpc::ScanItem& item : *items) keys += item.key + " ";
    return keys;
  }
  /// Gives the key's slot to another shard, or with `is_far` false all other slots.
  void split_at(std::string_view key, bool is_far) {
    auto split = std::make_shared<Topology>(*topology_);
    split->placement = 1;
    split->slots.fill(is_far ? kShard : ShardId{9});
    split->slots[slot_of(key).value] = is_far ? ShardId{9} : kShard;
    state_.topology = split;
  }

  static constexpr Operation kPutA{OpCode::put, "a", "1"};
  static constexpr Operation kTypedPutA{
      .code = OpCode::put, .key = "a", .value = "1", .content_type = "text/plain"};
  static constexpr Operation kFailingPut{
      .code = OpCode::put, .key = "b", .value = "1", .condition = {Condition::Kind::exists}};

  TopologyPtr topology_ = one_shard();
  PrimaryState state_{.self = kPrimary,
                      .copy = inheritance({}, {}, std::make_shared<OlderStore>()).copy,
                      .topology = topology_,
                      .shard = &topology_->shards.front(),
                      .head = {Epoch{1}, Seq{1}},
                      .epoch = Epoch{1},
                      .epoch_start = Seq{1}};
  RecordingJournal journal_{state_};
  Executor executor_{state_, journal_, {.max_value_bytes = 100, .keep_outcomes = 60s}};
  TimePoint now_ = TimePoint{} + 1000s;
  Effects out_;
};

TEST_F(ExecutorTest, AppendsIndependentOperationsSeparately) {
  const Response response = run(each({kPutA, kFailingPut, {OpCode::remove, "a", ""}}));
  EXPECT_EQ(journal_.appends, (Appends{"put a", "delete a"}));
  EXPECT_EQ(response.depends_on, state_.head.seq);
  EXPECT_TRUE(response.has_writes);
}

TEST_F(ExecutorTest, KeepsAContentTypeWithItsValue) {
  EXPECT_EQ(result(run(each({kTypedPutA})), 0).version, (Position{Epoch{1}, Seq{3}}));
  EXPECT_EQ(journal_.appends, Appends{"[put type, put a]"});
  run(each({{OpCode::touch, "a", ""}, kPutA}));
  EXPECT_EQ(journal_.appends, (Appends{"[put type, put a]", "[put a, delete type]"}));
}

TEST_F(ExecutorTest, ABatchReadsTheContentTypesOfItsOwnWrites) {
  const Operation read{.code = OpCode::get, .key = "a", .value = "", .tells_type = true};
  const Response response = run(atomic({kTypedPutA, {OpCode::touch, "a", ""}, read, kPutA, read}));
  ASSERT_NE(result(response, 2).content_type, nullptr);
  EXPECT_EQ(*result(response, 2).content_type, "text/plain");
  EXPECT_EQ(result(response, 4).content_type, nullptr);
  EXPECT_EQ(journal_.appends, Appends{"[put type, put a, put type, put a, put a, delete type]"});
}

TEST_F(ExecutorTest, AnAbortedBatchLogsOnlyExpiryAndItsOutcome) {
  run(each({{.code = OpCode::put, .key = "b", .value = "1", .ttl = {Ttl::Kind::limited, 5}}}));
  now_ += 5ms;
  const Response response = run(atomic({kPutA, kFailingPut, kPutA}, {7, 1}));
  EXPECT_EQ(journal_.appends, (Appends{"delete b", "[put outcome]"}));
  EXPECT_EQ(result(response, 0).code, Errc::aborted);
  EXPECT_EQ(result(response, 1).code, Errc::condition_failed);
  EXPECT_EQ(result(response, 2).code, Errc::aborted);
  EXPECT_EQ(response.depends_on, state_.head.seq);
}

TEST_F(ExecutorTest, AnAbortedBatchDoesNotWaitForItsDiscardedWrites) {
  EXPECT_LE(run(atomic({kPutA, kFailingPut})).depends_on, state_.head.seq);
  EXPECT_EQ(journal_.appends, Appends{});
  EXPECT_EQ(result(run(each({{OpCode::get, "a", ""}})), 0).code, Errc::not_found);
}

TEST_F(ExecutorTest, UnderBackpressureRefusesOnlyBatchesThatWouldWrite) {
  run(atomic({kPutA}, {7, 1}));
  journal_.refusal = Error{Errc::overloaded, ""};
  EXPECT_TRUE(executor_.refuse_batch(atomic({kPutA}, {7, 2}), now_));
  EXPECT_FALSE(executor_.refuse_batch(atomic({kPutA}, {7, 1}), now_));
  EXPECT_FALSE(executor_.refuse_batch(atomic({{OpCode::get, "a", ""}}), now_));
}

TEST_F(ExecutorTest, ACheckWritesNothingAndWaitsForWhatItSaw) {
  put("a", "1");
  const Response passed = run(atomic({{OpCode::check, "a", "", false, {Condition::Kind::exists}}}, {7, 1}));
  EXPECT_EQ(result(passed, 0).version, state_.head);
  EXPECT_EQ(passed.depends_on, state_.head.seq);
  EXPECT_FALSE(passed.has_writes);
  EXPECT_EQ(journal_.appends, Appends{});
  const auto guarded = atomic({{OpCode::check, "a", "", false, {Condition::Kind::missing}}, kPutA}, {7, 2});
  EXPECT_EQ(result(run(guarded), 0).code, Errc::condition_failed);
  EXPECT_EQ(journal_.appends, Appends{"[put outcome]"});
  run_one({OpCode::remove, "a", ""});
  EXPECT_EQ(result(run(guarded), 0).code, Errc::condition_failed) << "a retry gets the first outcome";
}

TEST_F(ExecutorTest, ACheckReportsAnExpiryOnlyIfItCanLogIt) {
  put("a", "1", {Ttl::Kind::limited, 5});
  now_ += 5ms;
  const auto missing = each({{OpCode::check, "a", "", false, {Condition::Kind::missing}}});
  journal_.refusal = Error{Errc::disk_full, ""};
  EXPECT_EQ(result(run(missing), 0).code, Errc::disk_full);
  EXPECT_EQ(journal_.appends, Appends{});
  journal_.refusal.reset();
  const Response response = run(missing);
  EXPECT_EQ(result(response, 0).code, Errc::ok);
  EXPECT_EQ(journal_.appends, Appends{"delete a"});
  EXPECT_EQ(response.depends_on, state_.head.seq);
}

// Found by distrikv-sim --everything --seed 82002942.
TEST_F(ExecutorTest, LogsAnExpiryThatTheSweepHasPassed) {
  for (const char* key : {"b", "c"}) put(key, "1", {Ttl::Kind::limited, 5});
  now_ += 5ms;
  DiskWait wait;
  ASSERT_TRUE(ExpiryScan(state_.copy, now_, wait).take_expired(9, [](std::string_view) { return false; }));

  const Response failed = run(atomic({kPutA, {OpCode::put, "b", "2", false, {Condition::Kind::exists}}}));
  EXPECT_EQ(result(failed, 1).code, Errc::condition_failed);
  EXPECT_EQ(failed.depends_on, state_.head.seq);
  const std::vector<Operation> part{kPutA, {OpCode::get, "c", ""}};
  const Plan plan = executor_.plan(part, std::vector<std::uint32_t>{0, 1}, now_, out_);
  EXPECT_EQ(plan.results.at(1).code, Errc::not_found);
  EXPECT_EQ(plan.writes.size(), 1U);
  EXPECT_EQ(journal_.appends, (Appends{"delete b", "delete c"}));
}

TEST_F(ExecutorTest, APlannedWriteReportsAnExpiryOnlyIfItCanLogIt) {
  put("n", "1", {Ttl::Kind::limited, 5});
  now_ += 5ms;
  journal_.appends.clear();
  const Operation replace{OpCode::put, "n", "2", false, {Condition::Kind::exists}};
  const Operation touch{.code = OpCode::touch, .key = "n", .value = "", .ttl = {Ttl::Kind::limited, 5}};
  const auto plan = [&](const Operation& operation) {
    return executor_.plan(std::vector{operation}, std::vector<std::uint32_t>{0}, now_, out_).failure;
  };
  journal_.refusal = Error{Errc::disk_full, ""};
  for (const Operation& operation : {replace, touch, increment(1, {}), Operation{OpCode::remove, "n", ""}})
    EXPECT_EQ(plan(operation), Errc::disk_full) << kind_of(operation.code).name;
  journal_.refusal.reset();
  EXPECT_EQ(plan(replace), Errc::condition_failed);
  EXPECT_EQ(journal_.appends, Appends{"delete n"});
}

TEST_F(ExecutorTest, IfValueNeedsExactlyThatValue) {
  for (const OpCode code : {OpCode::check, OpCode::put, OpCode::increment, OpCode::touch, OpCode::remove}) {
    SCOPED_TRACE(kind_of(code).name);
    const auto code_if = [&](std::string_view key, std::string_view value) {
      return run_one({code, key, "", false, {Condition::Kind::value, {}, value}}).code;
    };
    put("a", "12");
    for (const char* other : {"", "1", "13", "123"}) EXPECT_EQ(code_if("a", other), Errc::condition_failed);
    EXPECT_EQ(code_if("missing", ""), Errc::condition_failed);
    EXPECT_EQ(code_if("a", "12"), Errc::ok);
  }
  const Operation is_one{OpCode::check, "a", "", false, {Condition::Kind::value, {}, "1"}};
  EXPECT_EQ(result(run(atomic({kPutA, is_one})), 1).code, Errc::ok) << "it sees the batch's own write";
}

TEST_F(ExecutorTest, ASumOutOfBoundsChangesNothing) {
  EXPECT_EQ(run_one(increment(-1, {.min = 0})).code, Errc::condition_failed);
  EXPECT_EQ(get("n").code, Errc::not_found);
  EXPECT_EQ(run_one(increment(3, {3, 3})).value, "3");
  const Response refused = run(each({increment(1, {.max = 3})}));
  EXPECT_EQ(result(refused, 0).message, "the sum would be greater than max, 3");
  EXPECT_EQ(result(refused, 0).version, state_.head);
  EXPECT_EQ(refused.depends_on, state_.head.seq);
  EXPECT_EQ(run_one(increment(INT64_MAX, {.max = 3})).code, Errc::condition_failed);
  EXPECT_EQ(run_one(increment(INT64_MAX, {.min = 0})).code, Errc::not_a_counter);
  EXPECT_EQ(get("n").value, "3");
}

TEST_F(ExecutorTest, AnIncrementsTtlAppliesOnlyToANewCounter) {
  const Operation hit = increment(1, {}, {Ttl::Kind::limited, 100});
  run_one(hit);
  now_ += 60ms;
  EXPECT_EQ(run_one(hit).value, "2");
  EXPECT_EQ(get("n").ttl_ms, 40U);
  now_ += 40ms;
  EXPECT_EQ(run_one(hit).value, "1");
  EXPECT_EQ(get("n").ttl_ms, 100U);
  put("n", "5");
  run_one(hit);
  EXPECT_EQ(get("n").ttl_ms, 0U);
}

TEST_F(ExecutorTest, APrefixHasTheSameETagInEveryRelease) {
  EXPECT_EQ(run_one(get_prefix("p/")).version, Position{});
  put("p/a", "1");
  put("p/b", "2");
  EXPECT_EQ(to_string(run_one(get_prefix("p/")).version), "1337461510801314698-17379573012956077349");
  EXPECT_EQ(add_etags({Epoch{UINT64_MAX}, Seq{UINT64_MAX}}, {Epoch{2}, Seq{2}}),
            (Position{Epoch{2}, Seq{1}}));
}

TEST_F(ExecutorTest, APrefixCheckNoticesEveryChangeUnderIt) {
  put("p/a", "1", {Ttl::Kind::limited, 5});
  const auto notices = [&](const std::function<void()>& change) {
    const Position etag = run_one(get_prefix("p/")).version;
    change();
    const Response response = run(atomic({check_prefix("p/", etag), kPutA}));
    EXPECT_EQ(response.depends_on, state_.head.seq);
    return result(response, 0).code == Errc::condition_failed && result(response, 1).code == Errc::aborted;
  };
  EXPECT_FALSE(notices([&] { put("p0", "1"); }));
  EXPECT_TRUE(notices([&] { put("p/b", "1"); }));
  EXPECT_TRUE(notices([&] { put("p/b", "1"); }));
  EXPECT_TRUE(notices([&] { run_one({OpCode::remove, "p/b", ""}); }));
  EXPECT_TRUE(notices([&] { now_ += 5ms; }));
  EXPECT_EQ(journal_.appends, Appends{"delete p/a"}) << "the expiry is logged, although the batch failed";
}

TEST_F(ExecutorTest, APrefixHoldsOnlyTheShardsOwnUserRecords) {
  run(atomic({kTypedPutA}, {7, 1}));
  put("far", "1");
  put("\xff\xffz", "1");
  split_at("far", true);
  const OperationResult all = run_one(get_prefix(""));
  EXPECT_EQ(keys_in(all), "a \xff\xffz ");
  EXPECT_EQ(rpc::decode_items(all.value)->front().content_type, "text/plain");
  EXPECT_EQ(result(run(each({get_prefix("a")})), 0).code, Errc::bad_request);
}

TEST_F(ExecutorTest, APrefixHoldsAThousandKeys) {
  for (std::size_t i = 0; i < kMaxPrefixKeys; ++i) put("p/" + std::to_string(i), "1");
  const OperationResult full = run_one(get_prefix("p/"));
  EXPECT_EQ(rpc::decode_items(full.value)->size(), kMaxPrefixKeys);
  put("p/more", "1");
  EXPECT_EQ(run_one(get_prefix("p/")).code, Errc::too_large);
  EXPECT_EQ(run_one(check_prefix("p/", full.version)).code, Errc::too_large);
}

TEST_F(ExecutorTest, OnlyABatchOfOneSlotReadsOrRewritesMoreThanFourMebibytes) {
  const std::string value(kMaxTransactionBytes / 2 + 1, 'v');
  for (const char* key : {"{t}1", "{t}2", "other"}) journal_.append({EventType::put, key, value}, out_);
  for (const OpCode code : {OpCode::get, OpCode::touch}) {
    EXPECT_EQ(result(run(atomic({{code, "{t}1", ""}, {code, "{t}2", ""}})), 1).code, Errc::ok);
    EXPECT_EQ(result(run(atomic({{code, "{t}1", ""}, {code, "other", ""}})), 1).code, Errc::too_large);
  }
  EXPECT_EQ(run_one(get_prefix("{t}")).code, Errc::too_large);
  EXPECT_EQ(keys_in(run_one(get_prefix("o"))), "other ");
}

TEST_F(ExecutorTest, APlanLogsNothingUntilItIsStaged) {
  put("old", "1", {Ttl::Kind::limited, 100});
  const std::vector<Operation> part{
      kTypedPutA,
      increment(1, {}, {Ttl::Kind::limited, 70}),
      increment(1, {}),
      {.code = OpCode::put, .key = "old", .value = "2", .ttl = {Ttl::Kind::keep}},
      {OpCode::remove, "missing", ""},
      {OpCode::get, "n", ""}};
  const std::vector<std::uint32_t> indexes{0, 1, 2, 3, 4, 5};
  journal_.appends.clear();
  Plan plan = executor_.plan(part, indexes, now_, out_);
  EXPECT_EQ(journal_.appends, Appends{});
  EXPECT_EQ(plan.results[5].version, planned_version(2));
  now_ += 30ms;
  put("between", "1");
  journal_.appends.clear();
  std::vector<WrittenVersion> versions;
  WorkingSet& frame = executor_.begin(now_);
  executor_.stage(plan.writes, versions);
  frame.flush_atomically(out_);
  EXPECT_EQ(journal_.appends, Appends{"[put type, put a, put n, put n, put old]"});
  fill_versions(plan.results, versions);
  EXPECT_EQ(plan.results[0].version, get("a").version);
  EXPECT_EQ(plan.results[5].version, get("n").version);
  EXPECT_EQ(get("n").value, "2");
  EXPECT_EQ(get("n").ttl_ms, 70U) << "a new TTL starts now";
  EXPECT_EQ(get("old").ttl_ms, 70U) << "a kept one has run on";
}

TEST_F(ExecutorTest, AStagedOutcomeAnswersARetry) {
  const auto request = atomic({{OpCode::check, "x", "", false, {Condition::Kind::missing}}, kPutA}, {7, 1});
  EXPECT_FALSE(executor_.recall(request, now_));
  Outcome outcome{fingerprint(request.operations), {{}, {}}};
  outcome.results[1].version = {Epoch{4}, Seq{9}};
  WorkingSet& frame = executor_.begin(now_);
  executor_.stage_outcome(slot_of("a"), {7, 1}, outcome, now_);
  frame.flush_atomically(out_);
  const auto recalled = executor_.recall(request, now_);
  ASSERT_TRUE(recalled);
  EXPECT_EQ(result(*recalled, 1).version, outcome.results[1].version);
  EXPECT_EQ(recalled->depends_on, state_.head.seq);
}

TEST_F(ExecutorTest, MergedSharesOfAPrefixEqualTheWhole) {
  for (const char* key : {"p/a", "p/b", "p/c"}) put(key, "1");
  const OperationResult whole = run_one(get_prefix("p/"));
  const std::vector<std::uint32_t> indexes{0, 1};
  const auto merged_with = [&](Position etag) {
    const std::vector operations{get_prefix("p/"), check_prefix("p/", etag)};
    std::vector<PartResults> parts;
    for (const bool is_far : {true, false}) {
      split_at("p/b", is_far);
      parts.push_back({indexes, executor_.plan(operations, indexes, now_, out_).results});
    }
    return merge_results(operations, std::move(parts));
  };
  const MergedResults equal = merged_with(whole.version);
  EXPECT_EQ(equal.failure, Errc::ok);
  EXPECT_EQ(equal.results[0].value, whole.value);
  EXPECT_EQ(equal.results[0].version, whole.version);
  const MergedResults changed = merged_with({});
  EXPECT_EQ(changed.failure, Errc::condition_failed);
  EXPECT_EQ(changed.results[0].code, Errc::aborted);
}

TEST_F(ExecutorTest, OneFailedPartAbortsTheOthers) {
  const std::vector operations{kPutA, kPutA, kFailingPut};
  const std::vector<std::uint32_t> indexes{0, 2};
  Plan plan = executor_.plan(std::vector{kPutA, kFailingPut}, indexes, now_, out_);
  EXPECT_TRUE(plan.writes.empty());
  const MergedResults merged = merge_results(operations, {{indexes, plan.results}});
  EXPECT_EQ(merged.results[1].code, Errc::aborted);
  EXPECT_EQ(merged.results[2].code, Errc::condition_failed);
}

TEST_F(ExecutorTest, TouchesOfLargeValuesEndTheirBatchEarly) {
  const std::string value(kMaxValueBytes / 2, 'v');
  journal_.append({EventType::put, "large", value}, out_);
  std::vector<Operation> operations(
      100, {.code = OpCode::touch, .key = "large", .value = "", .ttl = {Ttl::Kind::limited, 60'000}});
  operations.push_back({OpCode::put, "later", "v"});
  const Response response = run(each(operations));
  EXPECT_EQ(journal_.appends, (Appends{"put large", "put large"}));
  for (std::size_t i = 0; i < operations.size(); ++i)
    EXPECT_EQ(result(response, i).code, i < 2 ? Errc::ok : Errc::overloaded) << i;
}

TEST_F(ExecutorTest, APrefixReadPassesABoundedNumberOfDeletedKeys) {
  for (int i = 0; i < 200'000; ++i)
    journal_.append({EventType::remove, "job/" + std::to_string(1'000'000 + i), ""}, out_);
  put("job/last", "v");
  const std::uint64_t work = state_.copy.records().work();
  EXPECT_EQ(run_one(get_prefix("job/")).code, Errc::unavailable);
  EXPECT_LT(state_.copy.records().work() - work, 175'000 * CopyRecords::kWorkPerScannedKey);
  EXPECT_EQ(keys_in(run_one(get_prefix("job/"))), "job/last ");
}

TEST_F(ExecutorTest, LargeRecordsOfOlderReleasesEndABatchAndItsRetryContinues) {
  const std::vector<std::string> keys{"old-1", "old-2", "old-3", "old-4", "old-5"};
  std::vector<Operation> checks;
  checks.reserve(keys.size());
  for (const std::string& key : keys)
    checks.push_back(
        {.code = OpCode::check, .key = key, .value = "", .condition = {Condition::Kind::exists}});
  const Response response = run(each(checks));
  for (std::size_t i = 0; i < keys.size(); ++i)
    EXPECT_EQ(result(response, i).code, i < 2 ? Errc::ok : Errc::overloaded) << i;
  EXPECT_EQ(result(run(atomic(checks)), 4).code, Errc::overloaded);
  EXPECT_EQ(result(run(atomic(checks)), 4).code, Errc::ok);
}

TEST_F(ExecutorTest, ThePrefixesOfABatchShareOneLimitOnExpiredKeys) {
  const std::vector<std::string> prefixes{"a/", "b/", "c/"};
  std::vector<Operation> reads;
  for (const std::string& prefix : prefixes) {
    for (int i = 0; i < 12'000; ++i) put(prefix + std::to_string(i), "v", {Ttl::Kind::limited, 1'000});
    reads.push_back(get_prefix(prefix));
  }
  now_ += 2s;
  EXPECT_EQ(result(run(atomic(reads)), 1).code, Errc::unavailable);
  EXPECT_LE(journal_.appends.size(), 25'000U);
  EXPECT_EQ(result(run(atomic(reads)), 2).code, Errc::ok);
}

}  // namespace
}  // namespace dkv::test
