#include "gateway/server/node/repair/unreadable_page.hpp"

#include <cstdlib>
#include <fcntl.h>
#include <filesystem>
#include <gtest/gtest.h>
#include <string>
#include <sys/mman.h>
#include <unistd.h>

#include "actors/store/lmdb/lmdb_store.hpp"

namespace dkv {
namespace {

constexpr std::size_t kPage = 4096;

/// Reads a page of a file that has been cut short since it was mapped.
[[noreturn]] void read_what_is_gone(int file) {
  handle_unreadable_pages(7);
  auto* const bytes = static_cast<volatile char*>(mmap(nullptr, 3 * kPage, PROT_READ, MAP_SHARED, file, 0));
  if (ftruncate(file, kPage) != 0) std::exit(1);
  std::exit(bytes[2 * kPage + 5] == 0 ? 2 : 3);
}

TEST(UnreadablePage, EndsTheProcessWithALineThatNamesTheFile) {
  ::testing::FLAGS_gtest_death_test_style = "threadsafe";
  std::string path = ::testing::TempDir() + "unreadable-XXXXXX";
  const int file = mkstemp(path.data());
  ASSERT_GE(file, 0);
  ASSERT_EQ(ftruncate(file, 3 * kPage), 0);
  EXPECT_EXIT(read_what_is_gone(file), ::testing::ExitedWithCode(7),
              "cannot read /.*unreadable-.* at offset 8197: .*distrikv check");
  close(file);
  unlink(path.c_str());
}

/// Exits with 0 if a store whose file is cut short while it is open reports damage.
[[noreturn]] void use_truncated_store() {
  handle_unreadable_pages(7);
  std::string folder = ::testing::TempDir() + "unreadable-XXXXXX";
  if (mkdtemp(folder.data()) == nullptr) std::exit(1);
  const auto store = std::move(*LmdbStore::open(folder, ShardId{1}));
  Memtable memtable;
  for (int i = 0; i < 1000; ++i) memtable.set(std::to_string(i), {{Epoch{1}, Seq{1}}, false, "value"});
  memtable.seal();
  if (!store->write(memtable, {Epoch{1}, Seq{1}}) || !store->get("500")) std::exit(2);
  store->end_batch();
  std::filesystem::copy_file(folder + "/data.mdb", folder + "/saved");
  std::filesystem::resize_file(folder + "/data.mdb", 0);
  const auto is_damage = [](const auto& result) { return !result && result.error().code == Errc::corrupt; };
  bool reports_damage =
      is_damage(store->get("500")) && is_damage(store->scan("", [](auto&) { return true; }));
  store->end_batch();
  reports_damage = reports_damage && is_damage(store->write(memtable, {Epoch{1}, Seq{2}}));
  // The disk works again, but the map still has zeros for the meta page. Found by chaos seed 13.
  std::filesystem::copy_file(folder + "/saved", folder + "/data.mdb",
                             std::filesystem::copy_options::overwrite_existing);
  reports_damage = reports_damage && is_damage(store->write(memtable, {Epoch{1}, Seq{2}}));
  std::filesystem::remove_all(folder);
  std::_Exit(reports_damage ? 0 : 3);
}

TEST(UnreadablePage, OfAStoreIsReportedAsDamage) {
  ::testing::FLAGS_gtest_death_test_style = "threadsafe";
  EXPECT_EXIT(use_truncated_store(), ::testing::ExitedWithCode(0), "");
}

TEST(UnreadablePage, LeavesAnyOtherSigbusAsItWas) {
  ::testing::FLAGS_gtest_death_test_style = "threadsafe";
  EXPECT_EXIT(
      {
        handle_unreadable_pages(7);
        raise(SIGBUS);
      },
      ::testing::KilledBySignal(SIGBUS), "");
}

}  // namespace
}  // namespace dkv
