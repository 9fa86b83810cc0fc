#include "topology/atomic_batch.hpp"

#include <gtest/gtest.h>
#include <string>

#include "messages/limits.hpp"

namespace dkv {
namespace {

std::vector<Errc> codes(const std::vector<Operation>& operations) {
  std::vector<Errc> all;
  for (const OperationResult& result : refuse_batch(operations, kMaxValueBytes)) all.push_back(result.code);
  return all;
}

Operation put(std::string_view key, std::string_view value = "v") { return {OpCode::put, key, value}; }

Operation get_prefix(std::string_view prefix) { return {.key = prefix, .value = "", .is_prefix = true}; }

TEST(AtomicBatch, TakesAnyKeys) {
  EXPECT_TRUE(codes({}).empty());
  EXPECT_TRUE(codes({put("k"), put("k")}).empty());
  EXPECT_TRUE(codes({put("{user}.name"), {OpCode::get, "{user}.mail", {}}}).empty());
  EXPECT_TRUE(codes({get_prefix(""), put("user.name"), put("user.mail")}).empty());
}

TEST(AtomicBatch, OverSeveralSlotsHasASmallerLimit) {
  const std::string half(kMaxTransactionBytes / 2 - 1, 'v');
  EXPECT_TRUE(codes({put("a", half), put("b", half)}).empty());
  EXPECT_EQ(codes({put("a", half), put("bb", half)}), std::vector(2, Errc::too_large));
  EXPECT_TRUE(codes({put("{a}1", half), put("{a}2", half)}).empty());
}

TEST(AtomicBatch, HasFewPrefixesAndNoneAfterAWrite) {
  EXPECT_EQ(codes({put("k"), get_prefix("p")}), std::vector(2, Errc::bad_request));
  EXPECT_TRUE(codes(std::vector(kMaxPrefixes, get_prefix("p"))).empty());
  EXPECT_EQ(codes(std::vector(kMaxPrefixes + 1, get_prefix("p"))).front(), Errc::bad_request);
  EXPECT_EQ(check_alone(get_prefix("p"), kMaxValueBytes).error().message, "a prefix needs an atomic batch");
}

TEST(AtomicBatch, ThatIsIdempotentMayCheckButNotGet) {
  const Operation exists{OpCode::check, "a", "", false, {Condition::Kind::exists}};
  EXPECT_TRUE(refuse_batch(std::vector{exists, put("b")}, kMaxValueBytes, true).empty());
  EXPECT_FALSE(refuse_batch(std::vector{get_prefix("a"), put("b")}, kMaxValueBytes, true).empty());
}

TEST(AtomicBatch, NamesWhatIsWrongWithAnOperation) {
  const auto problem = [](const Operation& operation) {
    return refuse_batch({&operation, 1}, 3).at(0).message;
  };
  EXPECT_EQ(problem({OpCode::check, "k", ""}), "a check needs a condition");
  EXPECT_EQ(problem({.code = OpCode::increment, .key = "k", .value = "", .bounds = {1, 0}}),
            "min is greater than max");
  EXPECT_EQ(problem({OpCode::check, "k", "", false, {Condition::Kind::value, {}, "four"}}),
            "if_value has 4 bytes: at most 3 are allowed");
  EXPECT_EQ(problem({.code = OpCode::check,
                     .key = "p",
                     .value = "",
                     .condition = {Condition::Kind::missing},
                     .is_prefix = true}),
            "the condition of a prefix must be if_match, with the ETag of a get");
}

TEST(AtomicBatch, SplitsAmongTheShardsThatOwnItsSlots) {
  Topology topology;
  topology.shards.resize(3);
  topology.slots.fill(ShardId{1});
  topology.slots[slot_of("far").value] = ShardId{2};
  const std::vector operations{get_prefix("{near}"), get_prefix("any"), put("far"), put("near")};
  const auto parts = split_batch(topology, operations);
  ASSERT_EQ(parts.size(), 2U);
  EXPECT_EQ(parts[0].indexes, (std::vector<std::uint32_t>{0, 1, 3}));
  EXPECT_EQ(parts[1].indexes, (std::vector<std::uint32_t>{1, 2}));
  EXPECT_EQ(parts[1].shard, ShardId{2});
  EXPECT_EQ(parts[1].operations.back().key, "far");
  EXPECT_TRUE(is_within(topology, ShardId{1}, std::vector{get_prefix("{near}"), put("other")}));
  EXPECT_FALSE(is_within(topology, ShardId{1}, std::vector{get_prefix("any")}));
  EXPECT_FALSE(is_within(topology, ShardId{1}, std::vector{put("near"), put("far")}));
}

TEST(AtomicBatch, IsNotDoneWhenOneOfItCannotBe) {
  const std::string long_key = "{k}" + std::string(kMaxKeyBytes, 'k');
  EXPECT_EQ(codes({put("{k}1"), put(long_key), put("{k}2")}),
            (std::vector{Errc::aborted, Errc::too_large, Errc::aborted}));
}

TEST(AtomicBatch, FitsIntoARequest) {
  EXPECT_TRUE(codes(std::vector<Operation>(kMaxOperations, put("k"))).empty());
  EXPECT_EQ(codes(std::vector<Operation>(kMaxOperations + 1, put("k"))).front(), Errc::bad_request);
  const std::string half(kMaxRequestBytes / 2, 'v');
  EXPECT_EQ(codes({put("k", half), put("k", half)}).front(), Errc::too_large);
  EXPECT_TRUE(codes({put("k", half), put("k", std::string_view(half).substr(1000))}).empty());
}

}  // namespace
}  // namespace dkv
