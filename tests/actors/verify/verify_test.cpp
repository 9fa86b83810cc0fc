#include "messages/admin/verify.hpp"

#include <gtest/gtest.h>
#include <random>
#include <string>
#include <vector>

#include "actors/store/memory_store.hpp"
#include "actors/verify/open_ranges.hpp"
#include "actors/verify/range_hash.hpp"
#include "tests/messages/mutate.hpp"

namespace dkv::verify {
namespace {

class VerifiedCopies : public testing::Test {
 protected:
  static ShardCopy empty_copy() {
    return {{NodeId{1}, Role::member, ShardId{1}}, std::make_shared<MemoryStore>(), {}};
  }

  /// Applies an event on the primary, and adds it to the open frame.
  void write(const Event& event) {
    primary_.apply(event, {epoch_, Seq{primary_.last().seq.value + 1}});
    open_frame_.add(event);
  }
  void seal() {
    if (open_frame_.count() == 0) return;
    in_flight_.push_back(open_frame_.finish(ShardId{1}, epoch_, sealed_, {}));
    sealed_ = primary_.last();
  }
  void deliver() {
    const auto frame = decode_frame(*in_flight_.at(delivered_++));
    replica_.apply(*frame);
    ranges_.observe(*frame);
  }
  void replicate_all() {
    seal();
    while (delivered_ < in_flight_.size()) deliver();
  }
  /// Writes to a few hot keys, changes the epoch now and then, and lets the replica lag.
  void churn(std::mt19937_64& random) {
    for (auto left = random() % 12; left > 0; --left) {
      const std::string key(1, static_cast<char>('a' + random() % 12));
      const std::string value = std::to_string(random());
      const Position moved = random() % 4 == 0 ? Position{Epoch{1}, Seq{1 + random() % 9}} : Position{};
      if (random() % 20 == 0) {
        seal();
        ++epoch_.value;
        write({EventType::epoch_start, {}, {}});
      }
      write(random() % 3 == 0 ? Event{EventType::remove, key, {}}
                              : Event{EventType::put, key, value, random() % 2 * 5000, moved});
      if (random() % 4 == 0) seal();
      while (delivered_ < in_flight_.size() && random() % 3 == 0) deliver();
    }
  }

  ShardCopy primary_ = empty_copy();
  ShardCopy replica_ = empty_copy();
  OpenRanges ranges_;
  Epoch epoch_{1};
  FramePacker open_frame_;
  Position sealed_;
  std::vector<FrameBytes> in_flight_;
  std::size_t delivered_ = 0;
};

TEST_F(VerifiedCopies, AgreeAtThePrimarysPositionWhileWritesContinue) {
  std::mt19937_64 random(30);
  Query query{.lists_keys = true};
  for (int round = 0; round < 2000; ++round) {
    query.to.clear();
    query.max_bytes = 1 + random() % 100;
    query.to = ranges_.open(replica_, query, {})->end;
    churn(random);
    const Answer expected = *hash_range(primary_, query);
    query.to = expected.end;
    query.at = expected.at;
    Answer actual;
    do {
      churn(random);
      actual = *ranges_.finish(query, {});
    } while (actual.at != expected.at);
    ASSERT_EQ(actual.keys, expected.keys) << round;
    ASSERT_EQ(actual.hash, expected.hash) << round;
    query.from = expected.end;
  }
}

TEST_F(VerifiedCopies, AreNotComparedAcrossHistories) {
  write({EventType::put, "a", "1"});
  write({EventType::put, "b", "2"});
  replicate_all();
  ASSERT_TRUE(ranges_.open(replica_, {}, {}));
  EXPECT_FALSE(ranges_.finish({.at = {Epoch{2}, Seq{2}}}, {})) << "another event with that number";
  EXPECT_FALSE(ranges_.finish({.at = {Epoch{1}, Seq{1}}}, {})) << "before the range was opened";
  EXPECT_TRUE(ranges_.finish({.at = {Epoch{1}, Seq{2}}}, {}));
}

TEST_F(VerifiedCopies, BoundTheirWorkAndMemory) {
  ASSERT_TRUE(ranges_.open(replica_, {}, {}));
  for (std::size_t i = 0; i <= kMaxTrackedKeys; ++i) {
    write({EventType::remove, std::to_string(i), {}});
    if (i % 1000 == 0) seal();
  }
  replicate_all();
  EXPECT_FALSE(ranges_.finish({.at = primary_.last()}, {})) << "too many new keys";
  EXPECT_NE(hash_range(primary_, {})->end, "") << "deleted keys count too";
  Query query{.max_bytes = 0};
  while (query.run < 100 && ranges_.open(replica_, query, {})) ++query.run;
  EXPECT_LT(query.run, 100U);
  ranges_.expire(TimePoint{} + 60s);
  EXPECT_TRUE(ranges_.open(replica_, query, {}));
}

TEST_F(VerifiedCopies, StayWithinTheNodesBudget) {
  Budget& budget = *replica_.share().replica_work;
  write({EventType::put, "a", "1"});
  replicate_all();
  ASSERT_TRUE(ranges_.open(replica_, {}, {}));
  budget.set_limit(budget.used());
  EXPECT_EQ(ranges_.open(replica_, {.run = 1}, {}).error().code, Errc::overloaded);
  write({EventType::put, "b", "2"});
  replicate_all();
  EXPECT_FALSE(ranges_.finish({.at = primary_.last()}, {}));
  EXPECT_EQ(budget.used(), 0U);
}

TEST(VerifyHash, CoversEveryField) {
  const Position version{Epoch{1}, Seq{2}};
  const std::vector<RecordView> others{{"K", version, "v", 3},
                                       {"k", {Epoch{2}, Seq{2}}, "v", 3},
                                       {"k", {Epoch{1}, Seq{1}}, "v", 3},
                                       {"k", version, "V", 3},
                                       {"k", version, "v", 0}};
  for (const RecordView& other : others) EXPECT_NE(hash_record(other), hash_record({"k", version, "v", 3}));
}

template <class Message>
void expect_strict_codec(const Message& message, Result<Message> (*decode)(std::string_view)) {
  const std::string bytes = encode(message);
  EXPECT_EQ(*decode(bytes), message);
  EXPECT_EQ(test::first_accepted_truncation(bytes, [&](const std::string& part) { return !decode(part); }),
            std::string::npos);
  test::decode_mutations(bytes, 3000, [&](const std::string& mutated) {
    if (const auto read = decode(mutated)) {
      EXPECT_EQ(*decode(encode(*read)), *read);
    }
  });
}

TEST(VerifyMessages, SurviveEncodingAndRefuseDamage) {
  const Position at{Epoch{3}, Seq{70'000}};
  expect_strict_codec(Query{Step::finish, UINT64_MAX, "a", "b", 1000, at, true}, decode_query);
  expect_strict_codec(Answer{at, "z", 2, 300, UINT64_MAX, {{"a", 1}, {"b", 2}}, {"c"}}, decode_answer);
  EXPECT_FALSE(decode_query(encode(Query{.from = "b", .to = "a"})));
  EXPECT_FALSE(decode_query(encode(Query{.max_bytes = kMaxRangeBytes + 1})));
}

}  // namespace
}  // namespace dkv::verify
