#include "actors/transaction/lock_table.hpp"

#include <gtest/gtest.h>
#include <memory>

#include "messages/reserved/keys.hpp"

namespace dkv::test {
namespace {

/// A lock is known by its ticket's counter.
class Locks : public ::testing::Test {
 protected:
  using State = KeyLock::State;
  using Ages = std::vector<std::uint64_t>;

  std::unique_ptr<KeyLock> lock(std::uint64_t age, Footprint keys, State state = State::waiting,
                                LockOwner::Role role = LockOwner::Role::driver) {
    return std::make_unique<KeyLock>(table_, LockOwner{role, {.number = age}}, LockTicket{age},
                                     std::move(keys), state);
  }
  Ages notices() {
    Ages ages;
    for (const LockOwner& owner : table_.take_notices()) ages.push_back(owner.attempt.number);
    return ages;
  }

  LockTable table_{{}};
};

TEST_F(Locks, OnlyReadsShareAKey) {
  const auto held = lock(1, {.shared = {"r"}, .exclusive = {"w"}, .prefixes = {"p/"}}, State::memory);
  EXPECT_FALSE(table_.blocks({OpCode::get, "r", {}}));
  EXPECT_FALSE(table_.blocks({OpCode::get, "p/absent", {}}));
  EXPECT_FALSE(table_.blocks({OpCode::put, "p", {}}));
  EXPECT_FALSE(table_.blocks({.key = "r", .value = {}, .is_prefix = true}));
  EXPECT_TRUE(table_.blocks({OpCode::put, "r", {}}));
  EXPECT_TRUE(table_.blocks({OpCode::get, "w", {}}));
  EXPECT_TRUE(table_.blocks({OpCode::put, "p/absent", {}}));
  EXPECT_TRUE(table_.blocks({.key = "", .value = {}, .is_prefix = true}));
}

TEST_F(Locks, AReleaseWakesOnlyTheNextInLine) {  // T12
  auto first = lock(1, {.exclusive = {"k"}}, State::intent);
  auto second = lock(2, {.exclusive = {"k"}});
  const auto third = lock(3, {.exclusive = {"k"}});
  EXPECT_FALSE(second->may_run());
  EXPECT_FALSE(third->may_run());
  first.reset();
  EXPECT_TRUE(table_.empty());
  EXPECT_EQ(notices(), Ages{2});
  EXPECT_FALSE(third->may_run());
  EXPECT_TRUE(second->may_run());
  second->hold(second->keys());
  EXPECT_EQ(notices(), Ages{});
  second.reset();
  EXPECT_EQ(notices(), Ages{3});
}

TEST_F(Locks, APlainRequestPassesTheQueue) {
  const auto waiter = lock(1, {.exclusive = {"k"}});
  EXPECT_TRUE(lock(2, {.exclusive = {"k"}}, State::waiting, LockOwner::Role::request)->may_run());
}

TEST_F(Locks, AnOlderWaiterWoundsAnIntentAndThenDropsAMemoryLock) {  // T11
  const auto memory = lock(2, {.shared = {"a"}}, State::memory);
  auto intent = lock(3, {.exclusive = {"b"}}, State::intent);
  const auto older = lock(1, {.exclusive = {"a", "b"}});
  EXPECT_FALSE(older->may_run());
  EXPECT_TRUE(intent->is_wounded());
  EXPECT_FALSE(memory->is_lost());
  EXPECT_EQ(notices(), Ages{3});
  intent.reset();
  EXPECT_TRUE(older->may_run());
  EXPECT_TRUE(memory->is_lost());
  EXPECT_EQ(notices(), (Ages{1, 2}));
}

TEST_F(Locks, ADeleteDropsTheMemoryLocksOfItsKeyOnly) {  // T5
  const auto everything = lock(1, {.prefixes = {""}}, State::memory);
  const auto other = lock(2, {.shared = {"other"}}, State::memory);
  table_.on_removed(kSlotsKey);
  EXPECT_FALSE(everything->is_lost());
  table_.on_removed("k");
  EXPECT_TRUE(everything->is_lost());
  EXPECT_FALSE(other->is_lost());
}

}  // namespace
}  // namespace dkv::test
