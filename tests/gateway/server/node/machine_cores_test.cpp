#include "gateway/server/node/threads/machine_cores.hpp"

#include <cstdlib>
#include <fstream>
#include <gtest/gtest.h>
#include <string>
#include <unistd.h>

#include "gateway/server/node/threads/thread_count.hpp"

namespace dkv {
namespace {

class Cores : public ::testing::Test {
 protected:
  void SetUp() override {
    std::string pattern = (std::filesystem::temp_directory_path() / "dkv-cores-XXXXXX").string();
    ASSERT_NE(::mkdtemp(pattern.data()), nullptr);
    root_ = pattern;
    write("proc/self/mountinfo", "30 24 0:26 / /cg rw - cgroup2 cgroup2 rw");
    write("proc/self/cgroup", "0::/pods/one");
  }
  void TearDown() override { std::filesystem::remove_all(root_); }

  void write(const std::string& file, const std::string& text) {
    std::filesystem::create_directories((root_ / file).parent_path());
    std::ofstream(root_ / file) << text << '\n';
  }

  MachineCores cores(int count = 8) const {
    std::set<int> affinity;
    for (int core = 0; core < count; ++core) affinity.insert(core);
    return MachineCores(affinity, root_);
  }

  double usable_with(const std::string& file, const std::string& text) {
    write(file, text);
    return cores().usable();
  }

  /// Each of four cores has been idle for so long, half of it while waiting for a disk.
  void write_idle_seconds(long seconds) {
    const std::string half = std::to_string(seconds * ::sysconf(_SC_CLK_TCK) / 2);
    const std::string times = " 7 7 7 " + half + " " + half + " 7 7\n";
    write("proc/stat",
          "cpu  0" + times + "cpu0" + times + "cpu1" + times + "cpu2" + times + "cpu10" + times + "intr 1");
  }

  std::string choice(const std::string& setting, int count = 8,
                     std::uint64_t budget = std::uint64_t{1} << 40) const {
    const ThreadCount chosen = choose_thread_count(setting, cores(count), budget);
    EXPECT_TRUE(chosen.description.starts_with("request threads: " + std::to_string(chosen.count) + " ("));
    return chosen.description.substr(chosen.description.find(": ") + 2);
  }

  std::filesystem::path root_;
};

TEST_F(Cores, AreTheLowestLimitOfTheAffinityTheCgroupAndItsAncestors) {
  EXPECT_EQ(usable_with("cg/pods/other/cpu.max", "100000 100000"), 8);
  EXPECT_EQ(usable_with("cg/pods/one/cpu.max", "max 100000"), 8);
  EXPECT_EQ(usable_with("cg/pods/one/cpu.max", "1600000 100000"), 8);
  EXPECT_EQ(usable_with("cg/pods/one/cpu.max", "300000 50000"), 6);
  EXPECT_EQ(usable_with("cg/pods/cpu.max", "450000 100000"), 4.5);
  EXPECT_EQ(usable_with("cg/cpu.max", "50000 100000"), 0.5);
}

TEST_F(Cores, FollowCgroupV1InAContainer) {
  write("proc/self/mountinfo",
        "36 30 0:32 /docker /set rw - cgroup cgroup rw,cpuset\n37 30 0:33 /docker /cg rw - cgroup cgroup "
        "rw,cpu,cpuacct");
  write("proc/self/cgroup", "6:cpuset:/docker\n5:cpu,cpuacct:/docker/node\n0::/");
  for (const std::string folder : {"cg", "cg/node"}) write(folder + "/cpu.cfs_period_us", "100000");
  EXPECT_EQ(usable_with("cg/node/cpu.cfs_quota_us", "-1"), 8);
  EXPECT_EQ(usable_with("cg/cpu.cfs_quota_us", "300000"), 3);
  write("cg/cpuacct.usage", "2500000000");
  EXPECT_EQ(cores().sample().limits.at(0).used_seconds, 2.5);
  EXPECT_EQ(usable_with("cg/node/cpu.cfs_quota_us", "200000"), 2);
}

TEST_F(Cores, AreIdleOnlyWithinTheAffinityAndEveryLimit) {
  write_idle_seconds(100);
  const CoreSample unlimited = cores(3).sample();
  write("cg/pods/cpu.max", "200000 100000");
  write("cg/pods/cpu.stat", "usage_usec 1000000\nuser_usec 5");
  const CoreSample limited = cores(3).sample();
  write_idle_seconds(108);
  write("cg/pods/cpu.stat", "usage_usec 16000000\nuser_usec 5");
  EXPECT_DOUBLE_EQ(idle_cores(limited, cores(3).sample(), 10), 0.5);
  EXPECT_EQ(idle_cores(unlimited, cores(3).sample(), 10), 0) << "the limit is new";
  write("cg/pods/cpu.max", "max 100000");
  EXPECT_DOUBLE_EQ(idle_cores(unlimited, cores(3).sample(), 10), 2.4);
}

TEST_F(Cores, DecideTheThreadsOnlyWithAuto) {
  EXPECT_EQ(choice(""), "1 (default; see --threads); the CPU affinity allows 8 cores");
  EXPECT_EQ(choice("12", 1), "12 (--threads); the CPU affinity allows 1 core");
  EXPECT_EQ(choice("auto"), "8 (--threads auto); the CPU affinity allows 8 cores");
  EXPECT_EQ(choice("auto", 96),
            "64 (--threads auto); the CPU affinity allows 96 cores, but this is the maximum");
  EXPECT_TRUE(choice("auto", 64, 64 << 20).ends_with("64 cores, but more threads need a larger --memory"));
  write("cg/pods/cpu.max", "250000 100000");
  EXPECT_EQ(choice("auto"), "2 (--threads auto); the cgroup allows 2.5 cores");
  write("cg/pods/cpu.max", "10000 100000");
  EXPECT_EQ(choice("auto"), "1 (--threads auto); the cgroup allows 0.1 cores");
}

}  // namespace
}  // namespace dkv
