// add-shard and remove-shard: the cluster grows and shrinks, and every record stays.
#include <signal.h>

#include "tests/e2e/scripts.hpp"
#include "tests/paths.hpp"

namespace dkv::e2e {
namespace {

namespace fs = std::filesystem;

class ShardScripts : public Scripts {
 protected:
  Finished distrikv(std::vector<std::string> arguments, const std::string& input = "") const {
    arguments.insert(arguments.begin(), program("distrikv"));
    arguments.insert(arguments.end(), {"--topology", topology_});
    return run(arguments, {.input = input, .environment = {}});
  }

  /// Returns them as `records` does.
  std::string write_records() {
    std::string lines;
    std::string sorted;
    for (int i = 1000; i < 1400; ++i) {
      const std::string key = "key-" + std::to_string(i);
      lines += nlohmann::json({{"key", key}, {"value", "of " + key}}).dump() + "\n";
      sorted.append(key).append("\tof ").append(key).append("\n");
    }
    EXPECT_EQ(distrikv({"import"}, lines).code, 0);
    return sorted;
  }
  std::string records() const { return distrikv({"scan"}).out; }

  /// Runs a script until it has said this, and kills it then, as a terminal that is closed would.
  void interrupt(const std::string& name, const std::string& shard, const std::string& at) {
    const fs::path log = folder_.path() / "interrupted";
    fs::remove(log);
    Process process({"env", "DISTRIKV_BIN=" + test::programs_folder(),
                     test::source_folder() + "/scripts/" + name, shard, "--run-dir", run_dir_.string()},
                    log);
    EXPECT_TRUE(eventually(
        60s, [&] { return read_file(log).find(at) != std::string::npos || !process.is_running(); }));
    ::kill(-process.pid(), SIGKILL);
    EXPECT_NE(read_file(log).find(at), std::string::npos) << read_file(log);
  }
};

TEST_F(ShardScripts, FourCitiesBecomeFiveAndFourAgain) {
  write_file(topology_, india().topology);
  ASSERT_EQ(run_multi().code, 0);
  const std::string written = write_records();
  const Finished added = script("add-shard", {"pune"});
  ASSERT_EQ(added.code, 0) << added.out << added.err;
  EXPECT_NE(added.out.find("replica of pune"), std::string::npos) << added.out;
  EXPECT_EQ(records(), written);
  const Finished load = script("load-test", {"-n", "300"});
  EXPECT_EQ(load.code, 0) << load.out << load.err;
  EXPECT_NE(load.out.find(", pune "), std::string::npos) << "it has some of the keys: " << load.out;
  const Finished again = script("add-shard", {"pune"});
  EXPECT_EQ(again.code, 0) << again.err;
  EXPECT_NE(again.out.find("already exists"), std::string::npos) << again.out;

  const std::vector<pid_t> pids = {pid_of("pune"), pid_of("pune-replica")};
  const Finished removed = script("remove-shard", {"pune"});
  ASSERT_EQ(removed.code, 0) << removed.out << removed.err;
  for (const pid_t pid : pids) EXPECT_TRUE(is_gone(pid));
  EXPECT_FALSE(fs::exists(run_dir_ / "pune"));
  EXPECT_FALSE(fs::exists(run_dir_ / "pune-replica"));
  EXPECT_EQ(script("remove-shard", {"pune"}).code, 1);
  const Finished gone = script("remove-shard", {"pune", "--if-exists"});
  EXPECT_EQ(gone.code, 0) << gone.err;
  EXPECT_NE(gone.out.find("chennai delhi hyderabad mumbai"), std::string::npos) << gone.out;
}

TEST_F(ShardScripts, WhatWasInterruptedIsFinishedOrTurnedBack) {
  ASSERT_EQ(run_multi().code, 0);
  const std::string written = write_records();
  const auto succeeds = [&](const std::string& name) {
    const Finished done = script(name, {"shard-3"});
    EXPECT_EQ(done.code, 0) << name << "\n" << done.out << done.err;
    EXPECT_EQ(records(), written) << name;
    return done.code == 0;
  };
  interrupt("add-shard", "shard-3", "Starting 2 of 6 nodes");
  ASSERT_TRUE(succeeds("add-shard"));
  interrupt("remove-shard", "shard-3", "Stopping");
  ASSERT_TRUE(succeeds("add-shard"));
  interrupt("remove-shard", "shard-3", "Moving");
  ASSERT_TRUE(succeeds("remove-shard"));
  EXPECT_FALSE(fs::exists(run_dir_ / "shard-3"));
  EXPECT_FALSE(fs::exists(run_dir_ / "shard-3-replica"));
}

TEST_F(ShardScripts, StopAndRunMultiKnowAnAddedShard) {
  ASSERT_EQ(run_multi().code, 0);
  const std::string written = write_records();
  ASSERT_EQ(script("add-shard", {"pune"}).code, 0);
  const pid_t pid = pid_of("pune");
  ASSERT_EQ(script("stop").code, 0);
  EXPECT_TRUE(is_gone(pid));
  const Finished started = run_multi();
  ASSERT_EQ(started.code, 0) << started.out << started.err;
  EXPECT_NE(started.out.find("pune-replica"), std::string::npos) << started.out;
  EXPECT_EQ(records(), written);
  EXPECT_EQ(script("remove-all").code, 0);
  EXPECT_FALSE(fs::exists(run_dir_));
}

TEST_F(ShardScripts, NamesThatCannotBeGetAClearAnswer) {
  for (const std::string wrong : {"Pune", "pu ne", "../pune", "-pune", "", "पुणे"}) {
    const Finished refused = script("add-shard", {wrong});
    EXPECT_EQ(refused.code, 2) << wrong;
    EXPECT_FALSE(refused.err.empty()) << wrong;
  }
  EXPECT_EQ(script("add-shard").code, 2) << "no name";
  EXPECT_EQ(script("remove-shard", {"one", "two"}).code, 2);
  const Finished none = script("add-shard", {"pune"});
  EXPECT_EQ(none.code, 1);
  EXPECT_NE(none.err.find("scripts/run-multi"), std::string::npos) << none.err;
}

}  // namespace
}  // namespace dkv::e2e
