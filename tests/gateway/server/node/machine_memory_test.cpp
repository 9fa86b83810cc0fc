#include "gateway/server/node/memory/machine_memory.hpp"

#include <cstdlib>
#include <fstream>
#include <gtest/gtest.h>
#include <string>

namespace dkv {
namespace {

class MachineMemory : public ::testing::Test {
 protected:
  void SetUp() override {
    std::string pattern = (std::filesystem::temp_directory_path() / "dkv-memory-XXXXXX").string();
    ASSERT_NE(::mkdtemp(pattern.data()), nullptr);
    root_ = pattern;
    all_ = machine_memory(root_);
    ASSERT_GT(all_, 64'000'000U);
  }
  void TearDown() override { std::filesystem::remove_all(root_); }

  std::uint64_t with(const std::string& file, const std::string& text) {
    std::filesystem::create_directories((root_ / file).parent_path());
    std::ofstream(root_ / file) << text << '\n';
    return machine_memory(root_);
  }

  std::filesystem::path root_;
  std::uint64_t all_ = 0;
};

TEST_F(MachineMemory, IsTheLowestLimitOfTheOwnCgroupAndItsAncestors) {
  with("proc/self/mountinfo",
       "30 24 0:26 / /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate");
  with("proc/self/cgroup", "0::/system.slice/a:b.service");
  EXPECT_EQ(with("sys/fs/cgroup/system.slice/other.service/memory.max", "1000"), all_);
  EXPECT_EQ(with("sys/fs/cgroup/system.slice/a:b.service/memory.max", "max"), all_);
  EXPECT_EQ(with("sys/fs/cgroup/system.slice/a:b.service/memory.max", "50000000"), 50'000'000U);
  EXPECT_EQ(with("sys/fs/cgroup/system.slice/a:b.service/memory.high", "40000000"), 40'000'000U);
  EXPECT_EQ(with("sys/fs/cgroup/system.slice/memory.max", "30000000"), 30'000'000U);
  EXPECT_EQ(with("sys/fs/cgroup/memory.max", "20000000"), 20'000'000U);
}

TEST_F(MachineMemory, FollowsCgroupV1InAContainer) {
  with("proc/self/mountinfo",
       "37 36 0:33 /docker/a\\040b /sys/fs/cgroup/cpu rw - cgroup cgroup rw,cpu\n"
       "40 36 0:36 /docker/a\\040b /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory");
  with("proc/self/cgroup", "5:cpu:/elsewhere\n4:memory:/docker/a b/node\n0::/");
  EXPECT_EQ(with("sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712"), all_);
  EXPECT_EQ(with("sys/fs/cgroup/memory/memory.limit_in_bytes", "50000000"), 50'000'000U);
  EXPECT_EQ(with("sys/fs/cgroup/memory/node/memory.limit_in_bytes", "40000000"), 40'000'000U);
  EXPECT_EQ(with("sys/fs/cgroup/memory/memory.stat", "rss 5\nhierarchical_memory_limit 30000000"),
            30'000'000U);
  EXPECT_EQ(with("proc/self/cgroup", "4:memory:/docker/other"), all_);
}

}  // namespace
}  // namespace dkv
