#include "actors/store/shard_copy.hpp"

#include <array>
#include <gtest/gtest.h>
#include <map>
#include <random>

#include "actors/store/memory_store.hpp"
#include "messages/reserved/outcomes.hpp"
#include "topology/topology.hpp"

namespace dkv {
namespace {

constexpr std::size_t kFreezeBytes = 10'000;

struct LargeStore : MemoryStore {
  std::uint64_t shared_pages() override { return pages; }
  std::uint64_t pages = 0;
};

/// How much its memtable takes before a checkpoint begins.
std::size_t gathered(std::uint64_t pages_of_store) {
  const auto store = std::make_shared<LargeStore>();
  store->pages = pages_of_store;
  CopyOptions options;
  options.freeze_bytes = kFreezeBytes;
  options.most_growth = 4;
  ShardCopy copy({NodeId{1}, Role::member, ShardId{1}}, store, options);
  std::size_t bytes = 0;
  for (std::uint64_t seq = 1; !copy.checkpoints().is_frozen(); ++seq) {
    copy.apply({EventType::put, std::to_string(seq), "value"}, {Epoch{1}, Seq{seq}});
    bytes = copy.memtables().unwritten_bytes();
    Effects out;
    copy.end_turn(Seq{}, {}, out);
  }
  return bytes / kFreezeBytes;
}

TEST(ShardCopy, GathersMoreAboveALargeStore) {
  EXPECT_EQ(gathered(0), 1U);
  EXPECT_EQ(gathered(kFreezeBytes - 1), 1U);
  EXPECT_EQ(gathered(kFreezeBytes), 2U);
  EXPECT_EQ(gathered(kFreezeBytes * 5 / 2), 3U);
  EXPECT_EQ(gathered(2 * kFreezeBytes * 100), 4U);
}

TEST(ShardCopy, RefusesALargeValueWhileOtherCopiesHaveUsedUpTheOverdraft) {
  const std::string large(std::size_t{1} << 20, 'v');
  CopyOptions options;
  options.share->memtable.set(kFreezeBytes);
  options.share->unwritten.set(2 * kFreezeBytes);
  options.share->overdraft->set_limit(large.size() / 2);
  ShardCopy busy({NodeId{1}, Role::member, ShardId{1}}, std::make_shared<MemoryStore>(), options);
  const ShardCopy other({NodeId{1}, Role::member, ShardId{2}}, std::make_shared<MemoryStore>(), options);
  EXPECT_FALSE(other.room().refusal(large.size()));

  const Position position{Epoch{1}, Seq{1}};
  busy.apply({EventType::put, "key", large}, position);
  EXPECT_EQ(busy.throttle().answer_at(), kNever) << "the writer waits for the checkpoint";
  EXPECT_EQ(other.room().refusal(large.size()).value_or(Error{}).code, Errc::overloaded);
  EXPECT_FALSE(other.room().refusal(kFreezeBytes));

  Effects out;
  busy.end_turn(position.seq, {}, out);
  busy.handle(CheckpointWritten{position}, out);
  busy.end_turn(position.seq, {}, out);
  EXPECT_FALSE(other.room().refusal(large.size()));
}

TEST(ShardCopy, VolatileStoresShareAQuotaAndGiveItBack) {
  const std::string value(std::size_t{1} << 20, 'v');
  CopyOptions options;
  options.is_volatile = true;
  const auto& quota = options.share->volatile_data;
  quota->set_limit(2 * value.size());
  ShardCopy copy({NodeId{1}, Role::member, ShardId{1}}, std::make_shared<MemoryStore>(quota), options);
  {
    MemoryStore other(quota);
    ASSERT_TRUE(other.begin_import({}));
    ASSERT_TRUE(other.import({{"key", {}, value}}, "", {}));
    EXPECT_EQ(copy.room().refusal(value.size()).value_or(Error{}).code, Errc::disk_full);
    EXPECT_FALSE(copy.room().refusal(value.size() / 2));
    Effects out;
    copy.end_turn(Seq{}, {}, out);
    EXPECT_EQ(copy.room().for_moves(), 0U);
  }
  EXPECT_EQ(quota->used(), 0U);
}

TEST(ShardCopy, AFullVolatileShardReportsStoredOutcomesUntilTheyExpire) {
  CopyOptions options;
  options.is_volatile = true;
  options.share->volatile_data->set_limit(1 << 20);
  const auto store = std::make_shared<MemoryStore>(options.share->volatile_data);
  const ShardCopy copy({NodeId{1}, Role::member, ShardId{1}}, store, options);
  Memtable outcomes;
  const std::string result(208, 'r');  // 512 bytes with its key and overhead
  for (std::uint64_t number = 1; number <= 2'000; ++number)
    outcomes.set_outcome(outcome_key(1, {7, number}), {{}, false, result, 10});
  outcomes.seal();
  ASSERT_TRUE(store->write(outcomes, {}));
  const Error refusal = copy.room().refusal(1).value_or(Error{});
  EXPECT_EQ(refusal.code, Errc::disk_full);
  EXPECT_EQ(refusal.message,
            "the volatile shard is full, and stored results of idempotent writes take 1000 KiB of it. "
            "Deleting keys does not free them: wait about ten minutes until they expire, or raise --memory "
            "on all its nodes");

  Memtable horizon;
  horizon.outcomes().add_horizon(10);
  horizon.seal();
  ASSERT_TRUE(store->write(horizon, {}));
  EXPECT_FALSE(copy.room().refusal(1));
  EXPECT_EQ(copy.room().refusal(2 << 20).value_or(Error{}).message,
            "the volatile shard is full: delete keys, or raise --memory on all its nodes");
}

TEST(ShardCopy, EstimatesKeysAcrossTheMemtableAndTheStore) {
  constexpr ShardId kShard{1};
  constexpr int kStored = 20'000;
  SlotMap slots;
  slots.fill(kShard);
  const auto key = [](int number) { return std::to_string(100'000 + number); };
  Memtable stored;
  for (int i = 0; i < kStored; ++i) {
    stored.set(key(i), {{}, false, "1234"});
    stored.set(type_key(slot_of(key(i)).value, key(i)), {{}, false, "text/css"});
  }
  stored.seal();
  const auto store = std::make_shared<MemoryStore>();
  ShardCopy copy({NodeId{1}, Role::member, kShard}, store, {});
  std::uint64_t seq = 0;
  const auto apply = [&](EventType type, int from, int to) {
    for (int i = from; i < to; ++i) copy.apply({type, key(i), "1234"}, {Epoch{1}, Seq{++seq}});
  };
  apply(EventType::put, 0, 10);
  apply(EventType::remove, 7, 12);
  EXPECT_EQ(copy.records().usage(slots, kShard), (ShardUsage{.keys = 7, .bytes = 70}));

  ASSERT_TRUE(store->write(stored, {}));
  apply(EventType::put, 0, kStored);  // overwrites
  EXPECT_NEAR(static_cast<double>(copy.records().usage(slots, kShard).keys), kStored, kStored * 0.1);
  apply(EventType::put, kStored, 2 * kStored);
  // The estimate looks up 128 keys, which differ in each process. This allows for seven standard deviations.
  EXPECT_NEAR(static_cast<double>(copy.records().usage(slots, kShard).keys), 2 * kStored, kStored * 0.62);
}

struct ForewarnedStore : LargeStore {
  std::size_t prefetch(std::span<const std::string_view> keys, std::size_t, Uncached*, Check) override {
    for (const std::string_view key : keys) told += key;
    return 0;
  }
  std::string told;
};

void prepare(ShardCopy& copy, std::span<const Operation> operations) {
  rpc::Request request;
  request.operations.assign(operations.begin(), operations.end());
  DiskWait wait;
  EXPECT_TRUE(copy.prefetcher().prepare(request, wait));
}

TEST(ShardCopy, PrefetchesFromTheStoreOnlyWhatWillBeReadThere) {
  const auto store = std::make_shared<ForewarnedStore>();
  ShardCopy above_small({NodeId{1}, Role::member, ShardId{1}}, store, {});
  store->pages = std::uint64_t{1} << 30;
  ShardCopy copy({NodeId{1}, Role::member, ShardId{1}}, store, {});
  copy.apply({EventType::put, "in memory", "value"}, {Epoch{1}, Seq{1}});
  const std::vector<Operation> operations = {
      {OpCode::get, "a", {}},    {OpCode::put, "blind", "value"},   {OpCode::get, "in memory", {}},
      {OpCode::remove, "b", {}}, {OpCode::put, "c", "value", true}, {OpCode::increment, "d", {}}};
  prepare(above_small, operations);
  EXPECT_EQ(store->told, "");
  prepare(copy, std::span(operations).first(3));
  EXPECT_EQ(store->told, "");  // one is too few
  prepare(copy, operations);
  EXPECT_EQ(store->told, "adbc");
}

TEST(ShardCopy, PrefetchesFromAStoreThatHasJustBeenCopied) {
  const auto store = std::make_shared<ForewarnedStore>();
  ShardCopy copy({NodeId{1}, Role::member, ShardId{1}}, store, {});
  store->pages = std::uint64_t{1} << 30;
  copy.reload();
  prepare(copy, std::vector<Operation>(4, {OpCode::get, "a", {}}));
  EXPECT_EQ(store->told, "aaaa");
}

/// Requests of one key each, for a large store that may lack its pages.
class SmallRequests : public testing::Test {
 protected:
  struct PagedStore : ForewarnedStore {
    PagedStore() { pages = std::uint64_t{1} << 30; }
    std::size_t prefetch(std::span<const std::string_view> keys, std::size_t whole, Uncached* missing,
                         Check check) override {
      if (is_cold) missing->needed.push_back({0, 1});
      missing->has_unchecked_values = has_huge_values;
      ForewarnedStore::prefetch(keys, whole, missing, check);
      told += ";";
      return 0;
    }
    bool is_cold = false;
    bool has_huge_values = false;
  };
  static CopyOptions with_readers() {
    CopyOptions options;
    options.has_readers = true;
    return options;
  }
  static rpc::Request request_of(OpCode code, std::string_view key) {
    rpc::Request request;
    request.operations.push_back({code, key, {}});
    return request;
  }
  void prefetch() {
    copy_.prefetcher().prefetch(std::array<const rpc::Request*, 4>{&a_, &put_, &large_, &b_});
  }
  bool is_ready(const rpc::Request& request) {
    DiskWait wait;
    return copy_.prefetcher().prepare(request, wait);
  }
  void SetUp() override { large_.operations.assign(4, {OpCode::get, "large", {}}); }

  std::shared_ptr<PagedStore> store_ = std::make_shared<PagedStore>();
  ShardCopy copy_{{NodeId{1}, Role::member, ShardId{1}}, store_, with_readers()};
  const rpc::Request a_ = request_of(OpCode::get, "a");
  const rpc::Request b_ = request_of(OpCode::get, "b");
  const rpc::Request put_ = request_of(OpCode::put, "blind");
  rpc::Request large_;
};

TEST_F(SmallRequests, AreSearchedTogetherAndOnlyOnceInTheirTurn) {
  prefetch();
  EXPECT_TRUE(is_ready(a_) && is_ready(b_));
  EXPECT_EQ(store_->told, "ab;");
  EXPECT_TRUE(is_ready(request_of(OpCode::get, "c")));
  EXPECT_EQ(store_->told, "ab;c;");

  Effects out;
  copy_.end_turn(Seq{}, {}, out);
  store_->is_cold = true;
  EXPECT_FALSE(is_ready(a_));
}

TEST_F(SmallRequests, AreRecognizedAfterAMoveButOnlyOnce) {
  rpc::Request remove = request_of(OpCode::remove, "removed");
  copy_.prefetcher().prefetch(std::array<const rpc::Request*, 3>{&a_, &remove, &b_});
  const rpc::Request moved = std::move(remove);
  EXPECT_TRUE(is_ready(moved) && is_ready(b_));
  EXPECT_EQ(store_->told, "abremoved;");
  store_->is_cold = true;
  EXPECT_FALSE(is_ready(b_)) << "a request that has waited is checked again";
}

TEST_F(SmallRequests, EachWaitForTheDiskIfTheirGroupLacksAPage) {
  store_->is_cold = true;
  prefetch();
  EXPECT_FALSE(is_ready(a_));
  EXPECT_FALSE(is_ready(b_));
  prefetch();  // a load is under way
  EXPECT_EQ(store_->told, "ab;a;b;");
}

TEST_F(SmallRequests, AreCheckedAgainIfTheirValuesExceedOneReply) {
  store_->has_huge_values = true;
  prefetch();
  store_->is_cold = true;
  EXPECT_FALSE(is_ready(b_));
}

struct CountedStore : MemoryStore {
  Result<std::optional<StoredRecord>> get(std::string_view key, std::size_t most_bytes) override {
    ++reads;
    return MemoryStore::get(key, most_bytes);
  }
  std::size_t reads = 0;
};

/// A copy whose checkpoints are written when the test says so.
struct Kept {
  static CopyOptions small() {
    CopyOptions options;
    options.freeze_bytes = kFreezeBytes;
    options.max_bytes = 2 * kFreezeBytes;
    return options;
  }
  void apply(EventType type, const std::string& key, const std::string& value) {
    copy.apply({type, key, value}, {Epoch{1}, Seq{++seq}});
  }
  void end_turn(bool now_please = false) {
    Effects out;
    copy.end_turn(Seq{seq}, now, out, now_please);
    for (auto& [to, message] : out.sends) {
      if (auto* write = std::get_if<WriteCheckpoint>(&message)) under_way = *write;
    }
  }
  void write_checkpoint() {
    if (!under_way) return;
    ASSERT_TRUE(store->write(*under_way->memtable, under_way->applied));
    Effects out;
    copy.handle(CheckpointWritten{under_way->applied}, out);
    under_way.reset();
  }
  void checkpoint(EventType type, const std::string& key, const std::string& value) {
    apply(type, key, value);
    end_turn(true);
    write_checkpoint();
  }
  std::optional<std::string> get(const std::string& key) {
    const auto found = copy.records().get(key);
    if (!found || !*found) return std::nullopt;
    return (*found)->value;
  }

  CopyOptions options = small();
  std::shared_ptr<CountedStore> store = std::make_shared<CountedStore>();
  ShardCopy copy{{NodeId{1}, Role::member, ShardId{1}}, store, options};
  std::uint64_t seq = 0;
  TimePoint now{};
  std::optional<WriteCheckpoint> under_way{};
};

/// Lets time pass in steps of a second, and writes each checkpoint at once.
struct Idling {
  static CopyOptions idling() {
    CopyOptions options;
    options.idle_after = 10s;
    return options;
  }
  void put(std::size_t bytes) { kept.apply(EventType::put, "key", std::string(bytes, 'v')); }
  void wait(int seconds, int reads_per_second = 0) {
    for (int second = 0; second < seconds; ++second, now += 1s) {
      for (int read = 0; read < reads_per_second; ++read) kept.get("key");
      Effects out;
      kept.copy.end_turn(Seq{kept.seq}, now, out);
      idles += kept.copy.settle_if_idle(now, out) ? 1 : 0;
      for (auto& [to, message] : out.sends) {
        if (auto* write = std::get_if<WriteCheckpoint>(&message)) kept.under_way = *write;
      }
      kept.write_checkpoint();
    }
  }
  std::uint64_t checkpoints() { return kept.copy.measures().checkpoints.value(); }

  Kept kept{.options = idling()};
  TimePoint now = TimePoint{} + 1s;
  int idles = 0;
};

TEST(ShardCopy, CheckpointsWhenIdleButNotAfterEachWriteOfATrickle) {
  Idling shard;
  for (int i = 0; i < 10; ++i) {
    shard.put(10);
    shard.wait(9);
  }
  EXPECT_EQ(shard.checkpoints(), 0U);
  for (int i = 0; i < 10; ++i) {
    shard.put(10);
    shard.wait(12);
  }
  EXPECT_EQ(shard.checkpoints(), 2U);
  shard.put(2 << 20);
  shard.wait(12);
  EXPECT_EQ(shard.checkpoints(), 3U);
  EXPECT_EQ(shard.idles, 3);
}

TEST(ShardCopy, ATrickleDoesNotPostponeTheCheckpointOfMuchDataForEver) {
  Idling shard;
  shard.put(2 << 20);
  for (int seconds = 0; seconds < 900; seconds += 5) {
    shard.put(10);
    shard.wait(5);
    EXPECT_EQ(shard.checkpoints(), seconds < 300 ? 0U : 1U) << seconds;
  }
}

TEST(ShardCopy, ATrickleDoesNotPostponeTheCheckpointOfADeleteForEver) {
  Idling shard;
  shard.kept.apply(EventType::remove, "large", "");
  for (int seconds = 0; seconds < 310; seconds += 5) {
    shard.put(10);
    shard.wait(5);
  }
  EXPECT_EQ(shard.checkpoints(), 1U);
}

TEST(ShardCopy, KeepsItsCacheOnlyWhileItIsRead) {
  Idling shard;
  shard.put(10);
  shard.wait(30, 20);
  EXPECT_EQ(shard.idles, 1);
  const std::size_t reads = shard.kept.store->reads;
  shard.wait(30, 20);
  EXPECT_EQ(shard.kept.store->reads, reads);
  shard.wait(30);
  EXPECT_TRUE(shard.kept.get("key"));
  EXPECT_EQ(shard.kept.store->reads, reads + 1);
}

TEST(ShardCopy, FollowsAShareThatShrinks) {
  Kept kept{.options = {}};
  kept.apply(EventType::put, "key", std::string(3 * kFreezeBytes, 'v'));
  kept.end_turn();
  EXPECT_FALSE(kept.under_way || kept.copy.throttle().is_full());
  kept.options.share->memtable.set(kFreezeBytes);
  kept.options.share->unwritten.set(2 * kFreezeBytes);
  kept.end_turn();
  EXPECT_TRUE(kept.under_way && kept.copy.throttle().is_full() && kept.copy.throttle().awaits_memory());
  kept.write_checkpoint();
  EXPECT_FALSE(kept.copy.throttle().is_full() || kept.copy.throttle().awaits_memory());
}

TEST(ShardCopy, DoesNotPaceWritesByTheSpeedOfATinyCheckpoint) {
  Kept kept{.options = {}};
  kept.apply(EventType::put, "key", "value");
  kept.end_turn(true);
  kept.write_checkpoint();
  kept.now += 10ms;
  kept.end_turn();
  const std::string large(std::size_t{8} << 20, 'v');
  kept.apply(EventType::put, "frozen", large);
  kept.end_turn(true);
  kept.apply(EventType::put, "paced", large);
  EXPECT_LT(kept.copy.throttle().answer_at(), kept.now + 10ms);
}

TEST(ShardCopy, ReadsARecordFromTheStoreOnce) {
  Kept kept;
  Memtable stored;
  stored.set("a", {{}, false, "value"});
  stored.seal();
  ASSERT_TRUE(kept.store->write(stored, {}));
  const std::size_t reads = kept.store->reads;
  EXPECT_EQ(kept.get("a"), "value");
  EXPECT_EQ(kept.get("a"), "value");
  EXPECT_EQ(kept.store->reads, reads + 1);
}

TEST(ShardCopy, KeepsCachedRecordsAcrossCheckpointsWhileTheyFit) {
  Kept kept;
  const std::string large(kFreezeBytes / 2, 'v');
  for (const char* key : {"a", "b"}) kept.checkpoint(EventType::put, key, large);
  for (int i = 0; i < 100; ++i) kept.checkpoint(EventType::put, "trickle", std::to_string(i));
  const std::size_t reads = kept.store->reads;
  EXPECT_EQ(kept.get("a"), large);
  EXPECT_EQ(kept.get("b"), large);
  EXPECT_EQ(kept.get("trickle"), "99");
  EXPECT_EQ(kept.store->reads, reads);

  for (const char* key : {"c", "d", "e"}) kept.checkpoint(EventType::put, key, large);
  EXPECT_LE(kept.copy.memtables().cache().bytes(), kept.options.max_bytes);
  EXPECT_EQ(kept.get("e"), large);
  EXPECT_EQ(kept.store->reads, reads);
  EXPECT_EQ(kept.get("a"), large);
  EXPECT_EQ(kept.store->reads, reads + 1) << "the oldest records were evicted";
}

TEST(ShardCopy, ServesNoCachedRecordThatALaterCheckpointReplacedOrDeleted) {
  // A small checkpoint is merged into the cache's newest table, and a large one becomes a table.
  for (const std::size_t padding : {std::size_t{0}, kFreezeBytes / 4}) {
    Kept kept;
    kept.apply(EventType::put, "replaced", "old");
    kept.checkpoint(EventType::put, "deleted", "old");
    kept.apply(EventType::put, "replaced", "new");
    kept.apply(EventType::remove, "deleted", {});
    for (int round = 0; round < 8; ++round) {
      kept.checkpoint(EventType::put, "padding", std::string(padding, 'p'));
      EXPECT_EQ(kept.get("replaced"), "new") << padding << " " << round;
      EXPECT_EQ(kept.get("deleted"), std::nullopt) << padding << " " << round;
    }
  }
}

TEST(ShardCopy, ServesNoCachedOutcomeThatAHorizonDropped) {
  Kept kept;
  const std::string key = outcome_key(1, {7, 1});
  kept.copy.apply({EventType::put, key, "result", 10}, {Epoch{1}, Seq{++kept.seq}});
  kept.checkpoint(EventType::put, "other", "value");
  EXPECT_EQ(kept.get(key), "result");
  kept.checkpoint(EventType::remove, horizon_key(10), {});
  const Operation get{OpCode::get, key, {}};
  prepare(kept.copy, std::span(&get, 1));
  EXPECT_EQ(kept.get(key), std::nullopt);
}

TEST(ShardCopy, ServesNoCachedRecordAfterASnapshotReplacedTheStore) {
  Kept kept;
  kept.checkpoint(EventType::put, "key", "old");
  const std::string key = "key";
  const Operation get{OpCode::get, key, {}};
  prepare(kept.copy, std::span(&get, 1));
  Effects out;
  kept.copy.drop(out);
  ASSERT_TRUE(kept.store->begin_import({}));
  kept.copy.restart({});
  EXPECT_EQ(kept.get(key), std::nullopt);
}

TEST(ShardCopy, DoesNotAnswerAnotherKeyAtAPrefetchedKeysAddress) {
  Kept kept;
  kept.apply(EventType::put, "a", "value");
  std::string key = "a";
  const Operation get{OpCode::get, key, {}};
  prepare(kept.copy, std::span(&get, 1));
  key[0] = 'b';
  EXPECT_EQ(kept.get(key), std::nullopt);
}

TEST(ShardCopy, GivesTheNewestRecordWhateverWasReadOrPrefetchedBefore) {
  Kept kept;
  std::map<std::string, std::string> model;
  std::mt19937 random(1);  // NOLINT(cert-msc51-cpp): the same each time
  std::string key;
  for (int step = 0; step < 100'000; ++step) {
    if (random() % 2 == 0) key = std::to_string(random() % 300);
    const auto chance = random() % 100;
    if (chance < 20) {
      const std::string value(random() % 100, static_cast<char>('a' + step % 26));
      kept.apply(EventType::put, key, value);
      model[key] = value;
    } else if (chance < 25) {
      kept.apply(EventType::remove, key, {});
      model.erase(key);
    } else if (chance < 27) {
      kept.end_turn(random() % 2 == 0);
    } else if (chance < 29) {
      kept.write_checkpoint();
    } else if (chance < 50) {
      const Operation get{OpCode::get, key, {}};
      prepare(kept.copy, std::span(&get, 1));
    } else {
      const auto known = model.find(key);
      ASSERT_EQ(kept.get(key), known == model.end() ? std::nullopt : std::optional(known->second)) << step;
    }
  }
  EXPECT_GT(kept.store->reads, 100U);
}

TEST(ShardCopy, LeavesWritersTheirRoomHoweverMuchIsReadDuringACheckpoint) {
  Kept kept;
  const auto add = [&] { kept.apply(EventType::put, std::to_string(kept.seq), "value"); };
  while (kept.seq < 1'000) {
    add();
    kept.end_turn();
    kept.write_checkpoint();
  }
  while (!kept.under_way) {
    add();
    kept.end_turn();
  }
  for (int key = 0; key < 1'000; ++key) kept.get(std::to_string(key));
  while (!kept.copy.throttle().is_full()) add();
  const std::size_t unwritten = kept.copy.memtables().unwritten_bytes();
  const std::size_t read = kept.copy.memtables().cache().bytes();
  EXPECT_GT(read, kFreezeBytes / 2);
  EXPECT_LT(unwritten + read, kept.options.max_bytes + kFreezeBytes + 1'000);
}

TEST(ShardCopy, ReturnsTheContentTypeAsAFieldUntilTheValueIsOverwritten) {
  ShardCopy copy({NodeId{1}, Role::member, ShardId{1}}, std::make_shared<MemoryStore>(), {});
  EXPECT_FALSE(*copy.records().get_typed("k"));
  copy.apply({EventType::put, type_key(slot_of("k").value, "k"), "text/html"}, {Epoch{1}, Seq{1}});
  copy.apply({EventType::put, "k", "typed"}, {Epoch{1}, Seq{2}});
  const TypedRecord typed = **copy.records().get_typed("k");
  EXPECT_EQ(typed.value, "typed");
  ASSERT_NE(typed.content_type, nullptr);
  EXPECT_EQ(*typed.content_type, "text/html");
  copy.apply({EventType::put, "k", "plain"}, {Epoch{1}, Seq{3}});
  EXPECT_EQ((*copy.records().get_typed("k"))->content_type, nullptr);
}

}  // namespace
}  // namespace dkv
