#include <gtest/gtest.h>

#include "actors/store/memory_store.hpp"
#include "actors/store/reserved/reserved_summary.hpp"

namespace dkv::test {
namespace {

TEST(SlotNote, ItsLastMigrationIsKnownWithoutReadingTheStore) {  // N9
  MemoryStore store;
  ReservedSummary summary(store, nullptr);
  for (const Epoch move : {Epoch{9}, Epoch{4}}) {  // it falls when the register has forgotten one
    const std::string note = SlotsNote{"", 12, move}.text();
    summary.observe({EventType::put, kSlotsKey, note}, {});
    summary.load(store);
    EXPECT_EQ(summary.last_move(), move);
  }
  summary.forget_history();
  EXPECT_EQ(summary.last_move(), Epoch{});
}

}  // namespace
}  // namespace dkv::test
