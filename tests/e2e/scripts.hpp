// The scripts that a user types, on a small cluster in a run folder of the test's own. They use the
// programs that DISTRIKV_BIN names: building is tested by everything else.
#pragma once

#include <gtest/gtest.h>
#include <iostream>
#include <sstream>

#include "tests/e2e/cluster.hpp"
#include "tests/paths.hpp"

namespace dkv::e2e {

class Scripts : public testing::Test {
 protected:
  void SetUp() override {
    base_ = next_network();
    const Finished made = run(
        {program("distrikv"), "topology", "new", "--shards", "2", "--replicas", "1", "--base", base_ + "1"});
    ASSERT_EQ(made.code, 0) << made.err;
    topology_ = (folder_.path() / "small.toml").string();
    write_file(topology_, made.out);
    run_dir_ = folder_.path() / "run";
  }

  // Nodes that run-multi started belong to no test process: they must be stopped by hand.
  void TearDown() override {
    if (!std::filesystem::exists(run_dir_ / ".distrikv-run")) return;
    if (HasFailure()) {
      for (const std::string& node : nodes())
        std::cerr << "--- " << node << "\n" << read_file(run_dir_ / node / "log");
    }
    script("stop");
  }

  Finished script(const std::string& name, std::vector<std::string> options = {}) {
    return script_on(run_dir_, name, std::move(options));
  }
  Finished script_on(const std::filesystem::path& run_dir, const std::string& name,
                     std::vector<std::string> options = {}) {
    std::vector<std::string> command = {test::source_folder() + "/scripts/" + name, "--run-dir",
                                        run_dir.string()};
    command.insert(command.end(), options.begin(), options.end());
    return run(command,
               {.input = "", .environment = {"DISTRIKV_BIN=" + test::programs_folder()}, .timeout = 120s});
  }

  Finished run_multi() { return script("run-multi", {"--topology", topology_}); }

  std::vector<std::string> nodes() const {
    return {"shard-1", "shard-1-replica", "shard-2", "shard-2-replica"};
  }

  pid_t pid_of(const std::string& node) const {
    return std::atoi(read_file(run_dir_ / node / "pid").c_str());
  }

  // The curl lines that run-multi printed.
  static std::vector<std::string> curl_lines(const std::string& out) {
    std::vector<std::string> lines;
    std::istringstream in(out);
    for (std::string line; std::getline(in, line);) {
      if (line.rfind("  curl ", 0) == 0) lines.push_back(line);
    }
    return lines;
  }

  TemporaryFolder folder_;
  std::string base_;  // of the nodes' addresses
  std::string topology_;
  std::filesystem::path run_dir_;
};

}  // namespace dkv::e2e
