// What a restore makes of the transactions (B10) and leases in a cut. The simulator checks the cuts
// themselves.
#include "gateway/recovery/backup/replay.hpp"

#include <gtest/gtest.h>
#include <map>
#include <random>

#include "messages/frame.hpp"
#include "messages/peer/records.hpp"
#include "messages/reserved/leases.hpp"
#include "messages/reserved/transactions.hpp"
#include "tests/sim/world/backup_store.hpp"

namespace dkv::backup {
namespace {

constexpr ShardId kHomeShard{1};
constexpr ShardId kWrittenShard{2};
constexpr std::uint64_t kCutClockMs = 50'000;
constexpr Position kBaseVersion{Epoch{1}, Seq{7}};
constexpr Position kBaseStart{Epoch{1}, Seq{10}};
constexpr AttemptId kCutAttempt{kHomeShard, Epoch{1}, 1};

/// The second shard has the slot of {a}. The first has all others, and the decision.
class CutTransaction : public ::testing::Test {
 protected:
  using Texts = std::map<std::string, std::string>;

  CutTransaction() {
    topology_.transactions = true;
    topology_.placement = 1;
    topology_.slots.fill(kHomeShard);
    topology_.slots[slot_.value] = kWrittenShard;
    set_base(kHomeShard, {});
    set_base(kWrittenShard, {{"{a}1", "old"}, {"{a}2", "old"}});
  }

  void set_base(ShardId shard, const Texts& records) {
    RecordPacker chunk;
    for (const auto& [key, value] : records) chunk.add({key, kBaseVersion, value});
    chains_[shard].base = std::make_shared<const std::vector<std::string>>(1, chunk.finish());
    chains_[shard].log_end = kBaseStart;
  }

  Position log(ShardId shard, const Event& event) {
    sim::MemoryChain& chain = chains_.at(shard);
    FramePacker frame;
    frame.add(event);
    chain.frames += *frame.finish(shard, Epoch{1}, chain.log_end, {});
    ++chain.log_end.seq.value;
    return chain.log_end;
  }

  Position log_intent(const Intent& intent) {
    return log(kWrittenShard, {.key = intent_key_, .value = encode(intent)});
  }
  std::string decision_of(Position intent) const { return encode(Decision{.intents = {{slot_, intent}}}); }
  void log_decision(Position intent) {
    log(kHomeShard, {.key = decision_key_, .value = decision_of(intent)});
  }

  /// Each value is followed by its content type and TTL, if it has them.
  Result<Texts> restore(std::string_view prefix = {}, bool is_single = false) {
    RestorePoint point{std::make_shared<const Topology>(topology_), {}};
    for (const auto& [shard, chain] : chains_)
      point.shards.push_back({shard, kBaseStart, chain.log_end, kCutClockMs});
    DecidedIntents decided(
        point, [&](ShardId shard) { return std::make_unique<sim::MemoryChain>(chains_.at(shard)); });
    Texts restored;
    const auto add = [&](const RestoredRecord& record) {
      std::string& text = restored[std::string(record.key)].append(record.value);
      if (!record.content_type.empty()) text.append(" ").append(record.content_type);
      if (record.ttl_ms != 0) text += " " + std::to_string(record.ttl_ms);
      return Result<void>();
    };
    for (const ShardCut& cut : point.shards) {
      MemoryScratch scratch;
      if (auto done =
              replay(chains_.at(cut.shard), cut, topology_, decided, {prefix, is_single}, scratch, add);
          !done)
        return done.error();
    }
    return restored;
  }

  const SlotId slot_ = slot_of("{a}");
  const std::string intent_key_ = intent_key(slot_, kCutAttempt);
  const std::string decision_key_ = decision_key(slot_of("{home}"), kCutAttempt);
  const Intent intent_{.writes = {{.key = "{a}1", .value = "new"}, {.removes = true, .key = "{a}2"}}};
  const Texts before_{{"{a}1", "old"}, {"{a}2", "old"}};
  const Texts after_{{"{a}1", "new"}};
  Topology topology_;
  std::map<ShardId, sim::MemoryChain> chains_;
};

TEST_F(CutTransaction, IsAppliedOnlyWithItsDecision) {
  const Position intent = log_intent(intent_);
  EXPECT_EQ(*restore(), before_);
  log_decision(intent);
  EXPECT_EQ(*restore(), after_);
  EXPECT_EQ(*restore("{a}1"), after_);
  EXPECT_EQ(*restore("{a}2"), Texts{});
}

TEST_F(CutTransaction, IsAppliedToASingleKey) {
  const Intent typed{.writes = {{.key = "{a}1", .value = "new", .content_type = "a/b"}}};
  set_base(kWrittenShard, {{"{a}1", "old"}, {"{a}10", "longer"}, {intent_key_, encode(typed)}});
  EXPECT_EQ(*restore("{a}1", true), (Texts{{"{a}1", "old"}}));
  log_decision(kBaseVersion);
  EXPECT_EQ(*restore("{a}1", true), (Texts{{"{a}1", "new a/b"}}));
  EXPECT_EQ(*restore("{a}", true), Texts{});
}

TEST_F(CutTransaction, IsAppliedFromTheBases) {
  set_base(kWrittenShard, {{"{a}1", "old"}, {"{a}2", "old"}, {intent_key_, encode(intent_)}});
  set_base(kHomeShard, {{decision_key_, decision_of(kBaseVersion)}});
  EXPECT_EQ(*restore(), after_);
  log(kHomeShard, {EventType::remove, decision_key_, {}});
  EXPECT_EQ(*restore(), before_);
}

TEST_F(CutTransaction, IsNotAppliedAgainOverALaterWrite) {
  const Position intent = log_intent(intent_);
  log_decision(intent);
  log_intent({.versions = {{0, intent}}});
  log(kWrittenShard, {.key = "{a}1", .value = "later"});
  EXPECT_EQ(restore()->at("{a}1"), "later");
}

TEST_F(CutTransaction, IsNotAppliedFromAnIntentOfAnotherVersion) {
  log_decision(log_intent(intent_));
  log_intent(intent_);
  EXPECT_EQ(*restore(), before_);
}

TEST_F(CutTransaction, OverridesAKeyThatMigratedAfterItsIntent) {
  const Position at_source{Epoch{1}, Seq{900}};
  log(kWrittenShard, {.key = intent_key_, .value = encode(intent_), .version = at_source});
  log(kWrittenShard, {.key = "{a}1", .value = "old", .version = kBaseVersion});
  log(kWrittenShard, {.key = decision_key_, .value = decision_of(at_source), .version = kBaseVersion});
  EXPECT_EQ(*restore(), before_) << "that shard does not own the decision's slot";
  log_decision(at_source);
  EXPECT_EQ(*restore(), after_);
}

TEST_F(CutTransaction, SetsContentTypesAndTtls) {
  log_decision(log_intent({.writes = {{.key = "{a}1", .value = "new", .content_type = "a/b", .ttl_ms = 300},
                                      {.key = "{a}2", .value = "expired", .expires_ms = kCutClockMs},
                                      {.key = "{a}3", .value = "first", .content_type = "a/b"},
                                      {.key = "{a}3", .value = "kept", .expires_ms = kCutClockMs + 20}}}));
  EXPECT_EQ(*restore(), (Texts{{"{a}1", "new a/b 300"}, {"{a}3", "kept 20"}}));
}

TEST_F(CutTransaction, FailsTheRestoreIfItsRecordsAreMalformed) {
  log_decision(log(kWrittenShard, {.key = intent_key_, .value = "nonsense"}));
  EXPECT_EQ(restore().error().code, Errc::corrupt);
  log_intent(intent_);
  log(kHomeShard, {.key = decision_key_, .value = "nonsense"});
  EXPECT_EQ(restore().error().code, Errc::corrupt);
}

TEST_F(CutTransaction, GivesItsContentTypeToANewKeyOfAPrefix) {
  log_decision(log_intent({.writes = {{.key = "{a}3", .value = "new", .content_type = "a/b"}}}));
  EXPECT_EQ(*restore("{a}3"), (Texts{{"{a}3", "new a/b"}}));
}

using SelectiveReplay = CutTransaction;

TEST_F(SelectiveReplay, FindsAContentTypeThatMigratedBeforeItsKey) {
  set_base(kWrittenShard, {{type_key(slot_.value, "{a}1"), "in/base"}});
  log(kWrittenShard, {.key = type_key(slot_.value, "{a}2"), .value = "in/log", .version = kBaseVersion});
  const Position next{kBaseVersion.epoch, Seq{kBaseVersion.seq.value + 1}};
  for (const char* key : {"{a}1", "{a}2"}) log(kWrittenShard, {.key = key, .value = "v", .version = next});
  EXPECT_EQ(*restore("{a}"), (Texts{{"{a}1", "v in/base"}, {"{a}2", "v in/log"}}));
}

TEST_F(SelectiveReplay, MatchesAModelWithShortAndLongLogs) {
  Texts model;
  for (int number = 0; number < 9000; number += 3) model["{a}" + std::to_string(number)] = "base";
  set_base(kWrittenShard, model);
  sim::MemoryChain& chain = chains_.at(kWrittenShard);
  std::mt19937_64 random(1);
  for (int write = 0; write < 20'000; ++write) {
    const std::string key = "{a}" + std::to_string(random() % 9000);
    const std::string value = std::to_string(write) + std::string(500, 'v');
    const std::string type = "type/" + std::to_string(write);
    if (write % 3 == 0) {
      log(kWrittenShard, {EventType::remove, key, {}});
      model.erase(key);
    } else if (write % 3 == 1) {
      log(kWrittenShard, {.key = key, .value = value});
      model[key] = value;
    } else {
      FramePacker frame;
      frame.add({.key = type_key(slot_.value, key), .value = type});
      frame.add({.key = key, .value = value});
      chain.frames += *frame.finish(kWrittenShard, Epoch{1}, chain.log_end, {});
      chain.log_end.seq.value += 2;
      model[key].assign(value).append(" ").append(type);
    }
  }
  for (const char* prefix : {"", "{a}", "{a}1", "{a}123"}) {
    std::erase_if(model, [&](const auto& entry) { return !entry.first.starts_with(prefix); });
    EXPECT_TRUE(*restore(prefix) == model) << prefix;
  }
}

class CutLease : public CutTransaction {
 protected:
  void attach(const std::string& key) {
    log(kWrittenShard, {.key = key, .value = "leased"});
    log(kWrittenShard, {.key = marker_key(slot_.value, key), .value = encode(Marker{lease_, key})});
  }

  const LeaseId lease_{slot_, kBaseVersion, 15'000};
};

TEST_F(CutLease, IsDroppedAndItsKeysGetItsFullTtl) {
  log(kWrittenShard, {.key = lease_key(lease_), .value = "owner", .expires_ms = kCutClockMs + 1});
  attach("{a}1");
  EXPECT_EQ(*restore(), (Texts{{"{a}1", "leased 15000"}, {"{a}2", "old"}}));
  EXPECT_EQ(*restore("{a}1"), (Texts{{"{a}1", "leased 15000"}}));
  log(kWrittenShard, {EventType::remove, "{a}1", {}, kExpired});
  EXPECT_EQ(*restore(), (Texts{{"{a}2", "old"}}));
}

TEST_F(CutLease, HoldsAKeyOfTheBaseOnlyWithTheMarkerOfItsVersion) {
  const Position next{kBaseVersion.epoch, Seq{kBaseVersion.seq.value + 1}};
  for (const auto& [key, version] : {std::pair{"{a}1", next}, {"{a}2", kBaseStart}}) {
    log(kWrittenShard,
        {.key = marker_key(slot_.value, key), .value = encode(Marker{lease_, key}), .version = version});
  }
  EXPECT_EQ(*restore(), (Texts{{"{a}1", "old 15000"}, {"{a}2", "old"}}));
}

TEST_F(CutLease, IsAttachedAndDetachedByADecidedIntent) {
  attach("{a}1");
  log_decision(log_intent(
      {.writes = {{.key = "{a}1", .value = "detached"}, {.key = "{a}2", .value = "new", .lease = lease_}}}));
  EXPECT_EQ(*restore(), (Texts{{"{a}1", "detached"}, {"{a}2", "new 15000"}}));
}

TEST_F(CutLease, FailsTheRestoreIfAMarkerIsMalformed) {
  log(kWrittenShard, {.key = "{a}1", .value = "leased"});
  log(kWrittenShard, {.key = marker_key(slot_.value, "{a}1"), .value = "nonsense"});
  EXPECT_EQ(restore().error().code, Errc::corrupt);
}

}  // namespace
}  // namespace dkv::backup
