#include "gateway/node/unreadable_page.hpp"

#include <cstdlib>
#include <fcntl.h>
#include <gtest/gtest.h>
#include <string>
#include <sys/mman.h>
#include <unistd.h>

namespace dkv {
namespace {

constexpr std::size_t kPage = 4096;

/// Reads a page of a file that has been cut short since it was mapped.
[[noreturn]] void read_what_is_gone(int file) {
  end_on_unreadable_page(7);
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

TEST(UnreadablePage, LeavesAnyOtherSigbusAsItWas) {
  ::testing::FLAGS_gtest_death_test_style = "threadsafe";
  EXPECT_EXIT(
      {
        end_on_unreadable_page(7);
        raise(SIGBUS);
      },
      ::testing::KilledBySignal(SIGBUS), "");
}

}  // namespace
}  // namespace dkv
