#include "topology/slot_table.hpp"

#include <gtest/gtest.h>
#include <random>

namespace dkv {
namespace {

TEST(SlotTable, HasEachSlotsValueHoweverLongTheRangesAre) {
  std::mt19937 random(1);
  SlotTable<std::uint32_t> table;  // filled again and again
  for (const unsigned usual_range : {1U, 100'000U, 5U, 64U, 300U, 4096U}) {
    Topology topology;
    ShardId owner{1};
    for (ShardId& slot : topology.slots) {
      if (random() % usual_range == 0) owner = ShardId{static_cast<std::uint32_t>(random() % 5)};
      slot = owner;
    }
    table.fill(topology, [](ShardId shard) { return shard.value + 100; });
    for (std::size_t slot = 0; slot < kSlotCount; ++slot)
      ASSERT_EQ(table[SlotId{static_cast<std::uint16_t>(slot)}], topology.slots[slot].value + 100) << slot;
  }
}

TEST(SlotTable, TakesLittleRoomForRanges) {
  Topology topology;
  for (std::uint32_t slot = 0; slot < kSlotCount; ++slot) topology.slots[slot] = ShardId{slot / 5000};
  std::size_t values = 0;
  SlotTable<std::size_t>().fill(topology, [&](ShardId) { return ++values; });
  EXPECT_LE(values, kSlotCount / 32);
}

}  // namespace
}  // namespace dkv
