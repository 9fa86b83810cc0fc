#include <gtest/gtest.h>
#include <set>

#include "messages/limits.hpp"
#include "messages/once.hpp"
#include "messages/reserved/keys.hpp"
#include "messages/reserved/leases.hpp"
#include "messages/reserved/values.hpp"

namespace dkv {
namespace {

TEST(Reserved, EveryKeyHasOneKind) {
  EXPECT_EQ(record_kind(""), RecordKind::user);
  EXPECT_EQ(record_kind("key"), RecordKind::user);
  EXPECT_EQ(record_kind(kReservedEnd), RecordKind::user);
  EXPECT_EQ(record_kind(kSlotsKey), RecordKind::slots_note);
  EXPECT_EQ(record_kind(type_key(7, "key")), RecordKind::content_type);
  EXPECT_EQ(record_kind(outcome_key(7, {1, 1})), RecordKind::outcome);
  EXPECT_EQ(record_kind(outcome_key(7, {UINT64_MAX, UINT64_MAX})), RecordKind::outcome);
  for (const std::string& key : {std::string(kReservedPrefix) + "x", reserved_key(7), first_type_key(7),
                                 type_key(7, "key") + "x", std::string(kTypeOperationKey)})
    EXPECT_EQ(record_kind(key), RecordKind::unknown);
}

TEST(Reserved, AFutureKindKeepsItsSlotAndSortsAfterContentTypes) {
  const std::string key = reserved_key(7) + std::string(8, '\xff') + "\x01name";
  EXPECT_EQ(record_kind(key), RecordKind::unknown);
  EXPECT_EQ(slot_in(key), 7);
  EXPECT_GT(key, type_key(7, "key"));
}

TEST(Reserved, AnOutcomeKeyIsBigEndian) {
  EXPECT_EQ(outcome_key(0x0102, {3, 0x0405}),
            std::string(kReservedPrefix) + std::string("\1\2\0\0\0\0\0\0\0\3\0\0\0\0\0\0\4\5", 18));
}

TEST(ContentType, HasAKeyOfItsOwnInTheSlotOfItsValue) {
  std::set<std::string> keys;
  for (const std::uint16_t slot : std::initializer_list<std::uint16_t>{0, 1, 255, 256, 16'383}) {
    for (const std::string& key : {std::string("a"), std::string("b"), std::string(kMaxKeyBytes, 'k')}) {
      const std::string of_type = type_key(slot, key);
      EXPECT_TRUE(is_reserved(of_type));
      EXPECT_TRUE(is_type_key(of_type));
      EXPECT_EQ(slot_in(of_type), slot);
      EXPECT_GE(of_type, first_type_key(slot));
      EXPECT_LT(of_type, kReservedEnd);
      EXPECT_EQ(of_type, first_type_key(slot).append(hash_of_key(key).data(), sizeof(KeyHash)));
      keys.insert(of_type);
    }
    const std::string outcome = outcome_key(slot, {1, 1});
    EXPECT_FALSE(is_type_key(outcome));
    EXPECT_GT(outcome, *keys.rbegin()) << "what stands first in a slot is a type, if there is any";
  }
  EXPECT_EQ(keys.size(), 15U);
  EXPECT_FALSE(is_type_key(kReservedPrefix));
  EXPECT_FALSE(is_type_key("a user's key of that length"));
  // As in messages/README.md.
  EXPECT_EQ(type_key(5, "k").substr(0, 8), std::string(kReservedPrefix) + std::string("\0\x05", 2));
}

TEST(ContentType, CountsForTheVersionThatFollowsItsOwn) {
  const Position value{Epoch{7}, Seq{5}};
  EXPECT_TRUE(is_type_of({Epoch{7}, Seq{4}}, value));
  for (const Position other : {Position{Epoch{7}, Seq{5}}, Position{Epoch{7}, Seq{6}},
                               Position{Epoch{7}, Seq{3}}, Position{Epoch{6}, Seq{4}}, Position{}})
    EXPECT_FALSE(is_type_of(other, value)) << to_string(other);
}

TEST(Reserved, AUserWriteCarriesTheTypeThatPrecedesIt) {
  const std::string type = type_key(7, "a");
  const Position migrated{Epoch{1}, Seq{1}};
  FrameView frame;
  frame.events = {{EventType::put, "first", "v"},  {EventType::put, type, "text/html"},
                  {EventType::put, "a", "typed"},  {EventType::put, type, "text/css", 0, migrated},
                  {EventType::put, "b", "plain"},  {EventType::put, type, "text/css"},
                  {EventType::remove, "a", {}},    {EventType::put, "c", "v", 0, migrated},
                  {EventType::epoch_start, {}, {}}};
  std::vector<std::string> seen;
  for (std::size_t index = 0; index < frame.events.size(); ++index) {
    if (const auto write = user_write(frame, index))
      seen.push_back(std::string(write->key).append(":").append(write->content_type));
  }
  EXPECT_EQ(seen, (std::vector<std::string>{"first:", "a:text/html", "b:", "a:"}));
}

TEST(Reserved, AUserWriteCarriesTheTtlOfTheMarkerThatFollowsIt) {
  const LeaseId lease{SlotId{7}, {Epoch{1}, Seq{1}}, 15'000};
  const std::string record = lease_key(lease);
  const std::string key = marker_key(7, "a");
  const std::string marker = encode(Marker{lease, "a"});
  FrameView frame;
  frame.events = {{EventType::put, record, "", 1},
                  {EventType::put, "a", "leased"},
                  {EventType::put, key, marker},
                  {EventType::put, "a", "detached"},
                  {EventType::remove, key, {}},
                  {EventType::put, "b", "plain"},
                  {EventType::put, key, marker, 0, lease.version}};
  std::vector<std::uint64_t> ttls;
  for (std::size_t index = 0; index < frame.events.size(); ++index) {
    if (const auto write = user_write(frame, index)) ttls.push_back(write->lease_ttl_ms);
  }
  EXPECT_EQ(ttls, (std::vector<std::uint64_t>{15'000, 0, 0}));
}

TEST(Reserved, MigrationStateKeepsItsText) {
  EXPECT_EQ((SlotsNote{"hash", 0}.text()), "hash");
  EXPECT_EQ((SlotsNote{"", 12}.text()), " 12");
  EXPECT_EQ(SlotsNote::of("hash 12").only, "hash");
  EXPECT_EQ(SlotsNote::of("hash 12").moved_by, 12U);
  EXPECT_EQ(SlotsNote::of("hash 12").last_move, Epoch{});
  EXPECT_EQ((SlotsNote{"", 12, Epoch{7}}.text()), " 12 7");
  EXPECT_EQ(SlotsNote::of(" 12 7").moved_by, 12U);
  EXPECT_EQ(SlotsNote::of(" 12 7").last_move, Epoch{7});
  EXPECT_EQ(SlotsNote::of("hash").moved_by, 0U);

  FrameView frame;
  frame.events = {{EventType::epoch_start, {}, "9;2:3-4"}};
  ASSERT_TRUE(slots_came_in(frame));
  EXPECT_EQ(to_string(*slots_came_in(frame)), "9;2:3-4");
  frame.events[0].type = EventType::put;
  EXPECT_FALSE(slots_came_in(frame));
}

}  // namespace
}  // namespace dkv
