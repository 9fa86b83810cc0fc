// scripts/race in its shortest form: that it gives each store the same work.
#include "tests/e2e/bench.hpp"

namespace dkv::e2e {
namespace {

/// Each of the forms with one shard, and with three.
Names with_both_layouts(const Names& forms) {
  Names both = forms;
  for (const std::string& form : forms) both.insert(form + ", 3 shards");
  return both;
}

/// Each of the forms with WAIT, and with WAITAOF, which only an old Redis may lack.
void expect_waiting_forms(const Json& row, const std::string& system, const Names& forms) {
  const bool has_waitaof = system == "valkey" || row.dump().find("WAITAOF") != std::string::npos;
  Names waiting;
  for (const std::string& form : forms) {
    waiting.insert(form + ", WAIT");
    if (has_waitaof) waiting.insert(form + ", WAITAOF");
  }
  expect_forms(row, system, with_both_layouts(waiting));
}

TEST_F(Bench, RaceWithoutWriteChangesNoFile) {
  const auto published = [] {
    const std::filesystem::path source = test::source_folder();
    return read_file(source / "gateway/docs/benchmarks.md") + read_file(source / "tests/bench/race.svg");
  };
  const std::string before = published();
  const Finished done = quick({"race", "--only", "get-1", "--keys", "100"});
  ASSERT_EQ(done.code, 0) << done.out << done.err;
  EXPECT_EQ(published(), before);
  EXPECT_EQ(keys_of(checked_rows(found())), Names{"get-1"});
  EXPECT_NE(done.out.find("HTTP / ZeroMQ"), std::string::npos) << done.out;
}

TEST_F(Bench, RaceGivesThreeStoresTheSameWork) {
  const std::string written = written_by("race.py", {});
  const Json report = found();
  const auto rows = checked_rows(report);
  ASSERT_EQ(keys_of(rows), (Names{"get-1", "get-32", "get-32x64", "set-1", "set-32", "set-32x64", "cluster-1",
                                  "cluster-32", "cluster-32x64", "replicated-1", "replicated-32",
                                  "replicated-256", "replicated-32x64", "replicated-sessions", "get-32-json",
                                  "get-32x64-json", "set-32-json", "set-32x64-json", "sessions"}));
  const std::string redis = report["versions"].contains("valkey") ? "valkey" : "redis";
  expect_forms(rows.at("set-32x64"), redis, {"pipeline", "MSET", redis + "-benchmark"});
  expect_forms(rows.at("get-32x64"), redis, {"pipeline", "MGET", redis + "-benchmark"});
  expect_forms(rows.at("set-32x64"), "etcd", {"Put", "Txn"});
  expect_forms(rows.at("get-32x64"), "etcd", {"Range", "Txn"});
  expect_forms(rows.at("cluster-32x64"), "etcd", {"Put", "Txn"});
  expect_forms(rows.at("cluster-1"), "etcd", {"Put"});
  expect_forms(rows.at("replicated-1"), redis, {"SET, WAIT"});
  expect_waiting_forms(rows.at("replicated-32"), redis, {"SET"});
  expect_waiting_forms(rows.at("replicated-256"), redis, {"SET"});
  expect_waiting_forms(rows.at("replicated-32x64"), redis, {"pipeline", "MSET"});
  expect_waiting_forms(rows.at("replicated-sessions"), redis, {"GET, SET"});
  EXPECT_GT(rows.at("get-32x64")["systems"]["ours"]["forms"]["C++ client"]["busiest_thread_us"], 0.0);
  for (const auto& [system, figures] : report.at("latency").at("systems").items()) {
    EXPECT_GE(figures.at("checkpoints"), 1) << system;
    EXPECT_GE(figures.at("p999_ms"), figures.at("p99_ms")) << system;
  }
  EXPECT_EQ(report["latency"]["systems"].contains(redis), report["versions"].contains(redis));
  for (const char* line : {"| Operations/s |", "| GET, 32 clients |", "| p99.9 ms |",
                           "| On three disks, SET, 256 clients |", "| This disk, three nodes, SET |"})
    EXPECT_NE(written.find(line), std::string::npos) << written;

  std::size_t bars = 0;
  for (const auto& [name, row] : rows) {
    const Names apis{"HTTP", "C++ client"};
    const bool has_layouts = name.starts_with("replicated-") && name != "replicated-1";
    expect_forms(row, "ours", has_layouts ? with_both_layouts(apis) : apis);
    for (const auto& [system, figures] : row["systems"].items())
      bars += system == "ours" ? 2U : figures.is_object() ? 1U : 0U;
  }
  const std::string count_bars =
      "import sys, xml.dom.minidom as xml\n"
      "print(len(xml.parse(sys.argv[1]).getElementsByTagName('rect')))";
  const Finished drawn =
      run({"/usr/bin/python3", "-B", "-c", count_bars, (folder_.path() / "tests/bench/race.svg").string()});
  EXPECT_EQ(drawn.out, std::to_string(1 + bars) + "\n") << "the background and the bars: " << drawn.err;
}

TEST_F(Bench, RaceWritesTheDefaultLayoutAlone) {
  const std::string written = written_by("race.py", {"--only", "default-layout"});
  const Json report = found();
  const auto rows = checked_rows(report.at("layout"));
  ASSERT_EQ(keys_of(rows), (Names{"default-32", "default-32x64", "default-sessions", "slow-32", "slow-32x64",
                                  "slow-sessions", "slow-solo-32", "slow-solo-sessions"}));
  const std::string redis = report["versions"].contains("valkey") ? "valkey" : "redis";
  for (const auto& [name, row] : rows) {
    expect_forms(row, "ours", {"HTTP", "C++ client"});
    if (name.starts_with("slow-solo-") || !report["versions"].contains(redis)) continue;
    const std::string form = name.ends_with("x64") ? "MSET" : name.ends_with("32") ? "SET" : "GET, SET";
    for (const char* layout : {", WAIT, 1 primary", ", WAIT, 3 primaries"})
      EXPECT_TRUE(row["systems"][redis]["forms"].contains(form + layout)) << name << ": " << form << layout;
  }
  expect_forms(rows.at("slow-solo-32"), redis, {"SET", redis + "-benchmark"});
  const std::string version = "with distri-kv " + report["versions"]["ours"].get<std::string>();
  for (const char* line : {", 3 primaries |", "| This disk, three nodes, SET |",
                           "| 1 ms more per sync, one node, sessions |", version.c_str()})
    EXPECT_NE(written.find(line), std::string::npos) << written;
  EXPECT_EQ(written.find("Measured on"), written.rfind("Measured on")) << written;
  EXPECT_EQ(written.find("On three disks"), std::string::npos) << written;
  EXPECT_FALSE(std::filesystem::exists(folder_.path() / "tests/bench/race.svg"));
}

TEST_F(Bench, RaceDelaysEverySyncOrFails) {
  const Finished done =
      run({"/usr/bin/python3", "-B", test::source_folder() + "/tests/bench/test_slow_sync.py"},
          {.input = "", .environment = {"DISTRIKV_BIN=" + test::programs_folder()}, .timeout = 250s});
  EXPECT_EQ(done.code, 0) << done.err;
}

}  // namespace
}  // namespace dkv::e2e
