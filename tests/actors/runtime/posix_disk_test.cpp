#include "actors/runtime/posix_disk.hpp"

#include <atomic>
#include <cerrno>
#include <climits>
#include <fcntl.h>
#include <filesystem>
#include <gtest/gtest.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "tests/file_size_limit.hpp"

namespace {
std::atomic<int> folder_syncs{0};
std::atomic<bool> refuses_direct_writes{false};
}  // namespace

/// Instead of the C library's, to act as a file system that needs another alignment.
extern "C" ssize_t pwrite(int descriptor, const void* bytes, std::size_t size, off_t offset) {
  if (refuses_direct_writes && (::fcntl(descriptor, F_GETFL) & O_DIRECT) != 0) {
    errno = EINVAL;
    return -1;
  }
  return ::syscall(SYS_pwrite64, descriptor, bytes, size, offset);
}

/// Instead of the C library's, to see who calls it: in all else the same.
extern "C" int fsync(int descriptor) {
  ++folder_syncs;
  return static_cast<int>(::syscall(SYS_fsync, descriptor));
}

namespace dkv {
namespace {

class PosixDiskTest : public ::testing::Test {
 protected:
  PosixDiskTest() {
    std::string pattern = (std::filesystem::temp_directory_path() / "posix-disk-XXXXXX").string();
    DKV_ASSERT(::mkdtemp(pattern.data()) != nullptr);
    folder_ = pattern;
  }
  ~PosixDiskTest() override { std::filesystem::remove_all(folder_); }

  std::unique_ptr<File> open(const std::string& name, bool create = false) {
    auto file = PosixDisk(folder_).open(name, create);
    EXPECT_TRUE(file) << file.error().message;
    return file ? std::move(*file) : nullptr;
  }

  std::string folder_;
};

TEST_F(PosixDiskTest, ReadsBackWhatWasWritten) {
  const auto file = open("log", true);
  ASSERT_TRUE(file->write(0, {"one", "", "two"}));
  ASSERT_TRUE(file->write(6, {"three"}));
  ASSERT_TRUE(file->sync());
  EXPECT_EQ(file->size(), 11U);
  EXPECT_EQ(file->read(0, 100).value(), "onetwothree");
  EXPECT_EQ(file->read(3, 3).value(), "two");
  EXPECT_EQ(file->read(6, 100).value(), "three");
  EXPECT_EQ(file->read(11, 1).value(), "");
}

TEST_F(PosixDiskTest, WritesOverWhatIsThere) {
  ASSERT_TRUE(open("log", true)->write(0, {"before"}));
  const auto file = open("log");
  EXPECT_EQ(file->size(), 6U);
  ASSERT_TRUE(file->write(2, {"x", "y"}));
  EXPECT_EQ(file->size(), 6U);
  ASSERT_TRUE(file->write(5, {"after"}));
  EXPECT_EQ(file->read(0, 100).value(), "bexyrafter");
}

TEST_F(PosixDiskTest, WritesMorePartsThanOneSystemCallTakes) {
  const std::vector<std::string> texts(3 * IOV_MAX + 7, "ab");
  const auto file = open("log", true);
  ASSERT_TRUE(file->write(0, {texts.begin(), texts.end()}));
  EXPECT_EQ(file->size(), 2 * texts.size());
  const std::string bytes = file->read(0, 1 << 20).value();
  ASSERT_EQ(bytes.size(), 2 * texts.size());
  EXPECT_EQ(bytes.substr(bytes.size() - 4), "abab");
}

/// Overwrites a file from its start with tails of many sizes: within a block,
/// up to its end, too large for O_DIRECT, and past the file's end. Now and then the file is reopened.
void expect_tails_to_keep_earlier_bytes(PosixDisk disk) {
  constexpr std::size_t kBlock = 4096;
  std::string expected(200'000, '?');
  auto file = disk.open("log", true).value();
  ASSERT_TRUE(file->write(0, {expected}));
  std::size_t end = 0;
  char letter = 'a';
  for (const std::size_t size : {48U, 100U, 3948U, 1U, 65'536U, 65'537U, 5000U, 7U, 58'000U, 9000U, 10U}) {
    const std::string bytes(size - 1, letter++);
    ASSERT_TRUE(file->write_tail(end, {bytes, "", "."}));
    expected.replace(end, size, bytes + ".");
    end += size;
    const std::string found = disk.open("log", false).value()->read(0, SIZE_MAX).value();
    ASSERT_EQ(found.size(), expected.size());
    ASSERT_EQ(file->size(), expected.size());
    EXPECT_TRUE(found.starts_with(expected.substr(0, end))) << size;
    EXPECT_TRUE(
        found.ends_with(expected.substr(std::min(expected.size(), (end + kBlock - 1) / kBlock * kBlock))));
    if (size == 100) {
      EXPECT_EQ(file->read(47, 2).value(), ".b");
    }
    if (size == 5000) file = disk.open("log", false).value();
  }
}

TEST_F(PosixDiskTest, ATailChangesNothingBeforeItOrAfterItsBlock) {
  expect_tails_to_keep_earlier_bytes(PosixDisk(folder_));
}

TEST_F(PosixDiskTest, ATailIsWrittenWhereDirectWritesAreRefused) {
  refuses_direct_writes = true;
  expect_tails_to_keep_earlier_bytes(PosixDisk(folder_));
  refuses_direct_writes = false;
}

TEST_F(PosixDiskTest, ATailKeepsWhatWasWrittenIntoItsBlockMeanwhile) {
  const auto file = open("log", true);
  ASSERT_TRUE(file->write(0, {std::string(8192, '?')}));
  ASSERT_TRUE(file->write_tail(0, {"one"}));
  ASSERT_TRUE(file->write(0, {"ON"}));
  ASSERT_TRUE(file->write_tail(3, {"two"}));
  ASSERT_TRUE(file->write_tail(4, {"en"}));
  EXPECT_EQ(file->read(0, 6).value(), "ONeten");
}

TEST_F(PosixDiskTest, RenamesAFileThatStaysOpen) {
  const auto file = open("one", true);
  ASSERT_TRUE(file->write(0, {"before"}));
  const int before = folder_syncs;
  ASSERT_TRUE(PosixDisk(folder_).rename("one", "two"));
  EXPECT_EQ(folder_syncs, before + 1);
  ASSERT_TRUE(file->write(6, {"after"}));
  EXPECT_EQ(PosixDisk(folder_).list().value(), (std::vector<std::string>{"two"}));
  EXPECT_EQ(open("two")->read(0, 100).value(), "beforeafter");
}

TEST_F(PosixDiskTest, RemovesAFileOnce) {
  open("one", true);
  const int before = folder_syncs;
  ASSERT_TRUE(PosixDisk(folder_).remove("one"));
  EXPECT_EQ(folder_syncs, before + 1);
  EXPECT_TRUE(PosixDisk(folder_).list().value().empty());
  EXPECT_TRUE(PosixDisk(folder_).remove("one"));
}

TEST_F(PosixDiskTest, ListsFilesSortedAndNothingElse) {
  for (const char* name : {"b", "a", "c"}) open(name, true);
  std::filesystem::create_directory(folder_ + "/store");
  EXPECT_EQ(PosixDisk(folder_).list().value(), (std::vector<std::string>{"a", "b", "c"}));
}

/// A dangling link looks like a file that is renamed during the listing.
TEST_F(PosixDiskTest, LetsOnlyATemporaryFileVanishWhileItLists) {
  std::filesystem::create_symlink("gone", folder_ + "/clock.new");
  EXPECT_TRUE(PosixDisk(folder_).list());
  std::filesystem::create_symlink("gone", folder_ + "/log");
  EXPECT_FALSE(PosixDisk(folder_).list());
}

TEST_F(PosixDiskTest, MakesTheNamesDurableThatItLists) {
  open("log", true);
  const int before = folder_syncs;
  ASSERT_TRUE(PosixDisk(folder_).list());
  EXPECT_EQ(folder_syncs, before + 1);
}

TEST_F(PosixDiskTest, NamesTheFileThatIsMissing) {
  const auto file = PosixDisk(folder_).open("nothing", false);
  ASSERT_FALSE(file);
  EXPECT_EQ(file.error().code, Errc::io_error);
  EXPECT_NE(file.error().message.find(folder_ + "/nothing"), std::string::npos);
}

TEST_F(PosixDiskTest, NamesTheFolderThatIsMissing) {
  const auto names = PosixDisk(folder_ + "/none").list();
  ASSERT_FALSE(names);
  EXPECT_NE(names.error().message.find(folder_ + "/none"), std::string::npos);
}

TEST_F(PosixDiskTest, ReportsAWriteThatFails) {
  // A file size limit is the failure that a test can have anywhere; the first part still fits.
  const auto file = open("log", true);
  const auto written = [&] {
    const test::FileSizeLimit limit(10);
    return file->write(0, {"01234", "0123456789"});
  }();
  ASSERT_FALSE(written);
  EXPECT_EQ(written.error().code, Errc::io_error);
  EXPECT_EQ(file->size(), 10U);  // what was written is known
}

TEST(SystemError, TellsAFullDiskFromABrokenOne) {
  EXPECT_EQ(system_error(ENOSPC, "cannot append to", "x").code, Errc::disk_full);
  EXPECT_EQ(system_error(EDQUOT, "cannot append to", "x").code, Errc::disk_full);
  EXPECT_EQ(system_error(EIO, "cannot append to", "x").code, Errc::io_error);
}

TEST_F(PosixDiskTest, ReadOnlyItReadsAndChangesNothing) {
  ASSERT_TRUE(open("log", true)->write(0, {"content"}));
  PosixDisk disk(folder_, PosixDisk::Access::read_only);
  folder_syncs = 0;
  EXPECT_EQ(disk.list()->size(), 1U);
  EXPECT_EQ(folder_syncs, 0);
  auto file = disk.open("log", false);
  ASSERT_TRUE(file.has_value());
  EXPECT_EQ((*file)->read(0, 100).value(), "content");
  EXPECT_FALSE((*file)->write(0, {"C"}));
  EXPECT_FALSE(disk.open("new", true));
  EXPECT_FALSE(disk.rename("log", "other"));
  EXPECT_FALSE(disk.remove("log"));
  EXPECT_EQ(disk.list().value(), std::vector<std::string>{"log"});
}

}  // namespace
}  // namespace dkv
