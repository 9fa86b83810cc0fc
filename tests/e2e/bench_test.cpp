// scripts/bench in its shortest form: that it measures what it says, not how fast anything is.
#include <fstream>
#include <gtest/gtest.h>
#include <map>
#include <nlohmann/json.hpp>
#include <set>
#include <signal.h>

#include "tests/e2e/bench.hpp"
#include "tests/e2e/process.hpp"
#include "tests/paths.hpp"

namespace dkv::e2e {
namespace {

TEST_F(Bench, MeasuresEveryRowAndKeepsNothing) {
  const Finished done = quick({"bench", "engine"});
  ASSERT_EQ(done.code, 0) << done.out << done.err;
  const Json report = found();
  const auto rows = checked_rows(report);
  ASSERT_EQ(keys_of(rows), (Names{"set-32", "set-32-connections", "set-32x64", "set-32x64-connections",
                                  "get-32", "get-32x64", "log-1000", "sustained", "mixed", "get-many"}));
  for (const auto& [name, row] : rows) EXPECT_NE(done.out.find(row["title"]), std::string::npos) << done.out;
  expect_forms(rows.at("sustained"), "redis", {"pipeline", "MSET"});
  expect_forms(rows.at("get-many"), "redis", {"pipeline", "MGET"});
  expect_forms(rows.at("get-32"), "redis", {"pipeline", "GET"});
  const Json& log = rows.at("log-1000");
  expect_ratio(log["append"]["ratio"], log["systems"]["ours"]["forms"]["C++ client"], log["append"]);
  EXPECT_GT(report["restart"]["memory_bytes"], 1'000'000);
  EXPECT_GT(report["restart"]["disk_bytes"], 1'000'000);
  EXPECT_NE(done.out.find("after kill -9"), std::string::npos) << done.out;
}

TEST_F(Bench, TimesTheSameReplayWithABaseline) {
  const Finished done = quick({"bench", "engine", "--only", "replay", "--baseline", test::programs_folder()});
  ASSERT_EQ(done.code, 0) << done.out << done.err;
  const Json replay = found().at("replay");
  expect_ratio(replay.at("ratio"), replay.at("this build"), replay.at("baseline"), "seconds");
}

TEST_F(Bench, WithoutRedisTheOtherFiguresAreThere) {
  // The launcher's last step, with only setpriv on PATH.
  std::filesystem::create_symlink("/usr/bin/setpriv", folder_.path() / "setpriv");
  const Finished done = run(
      {"/usr/bin/python3", "-B", test::source_folder() + "/tests/bench/engine.py", "--programs",
       test::programs_folder(), "--run-dir", run_dir(), "--quick", "--only", "get-32", "--json", json_file()},
      {.input = "", .environment = {"PATH=" + folder_.path().string()}, .timeout = 60s});
  ASSERT_EQ(done.code, 0) << done.out << done.err;
  EXPECT_EQ(checked_rows(found()).at("get-32")["systems"]["redis"], "not installed");
  EXPECT_NE(done.out.find("not installed"), std::string::npos) << done.out;
}

TEST_F(Bench, OperationsThatAreCountedAreDone) {
  for (const char* operation : {"get", "put", "replicate"}) {
    const Finished done = run({test::programs_folder() + "/distrikv-operations", operation, "100"});
    EXPECT_EQ(done.code, 0) << operation << done.err;
  }
}

TEST_F(Bench, InterruptedItEndsItsServerAndDeletesItsData) {
  Process bench({"/usr/bin/python3", "-B", test::source_folder() + "/tests/bench/engine.py", "--programs",
                 test::programs_folder(), "--run-dir", run_dir(), "--only", "get-32"},
                folder_.path() / "log");
  const std::filesystem::path lock = folder_.path() / "run/ours/data/lock";  // holds the node's pid
  ASSERT_TRUE(eventually(30s, [&] { return !read_file(lock).empty(); })) << read_file(folder_.path() / "log");
  const pid_t node = std::atoi(read_file(lock).c_str());
  ASSERT_GT(node, 1);
  bench.signal(SIGINT);
  EXPECT_EQ(bench.wait(30s), 130) << read_file(folder_.path() / "log");
  EXPECT_EQ(::kill(node, 0), -1);
  EXPECT_FALSE(std::filesystem::exists(run_dir()));
}

TEST_F(Bench, FailoverKillsPrimariesAndTimesTheNext) {
  const Finished done = quick({"bench", "failover", "--fast"});
  ASSERT_EQ(done.code, 0) << done.out << done.err;
  const Json report = found();
  EXPECT_EQ(report["failover"], "fast");
  const Json rounds = report["killed"]["rounds"];
  ASSERT_EQ(rounds.size(), 2U);
  // Who leads may have changed before: with so short a lease a busy machine is enough for that.
  for (const Json& round : rounds) {
    EXPECT_TRUE(round["killed"] == "node-1" || round["killed"] == "node-2") << report.dump();
    EXPECT_GT(round["seconds"], 0) << report.dump();
  }
  EXPECT_GT(report["killed"]["writes"]["acknowledged"], 1);
  EXPECT_NE(done.out.find("kill -9 to the first acknowledged write"), std::string::npos) << done.out;
}

TEST_F(Bench, CalmLoadsTheClusterAndKillsNobody) {
  const Finished done = quick({"bench", "failover", "--calm", "0.05"});
  ASSERT_EQ(done.code, 0) << done.out << done.err;
  const Json calm = found()["calm"];
  // A busy machine may cause a failover. The report must then say so.
  const bool was_calm = calm["take_overs"] == 0 && calm["epochs_begun"] == 0 && calm["problems"].empty();
  EXPECT_EQ(calm["met"], was_calm) << calm.dump();
  EXPECT_TRUE(!was_calm || calm["operations_per_second"] > 1.0) << calm.dump();
}

TEST_F(Bench, CitiesComparesWithTheNodesOfAnotherBuild) {
  // A baseline that counts its starts.
  const auto node = folder_.path() / "distrikvd";
  const auto starts = folder_.path() / "starts";
  std::ofstream(node) << "#!/bin/sh\n[ $1 != --topology ] || echo >>" << starts << "\nexec '" << test::programs_folder()
                      << "/distrikvd' \"$@\"\n";
  std::filesystem::permissions(node, std::filesystem::perms::owner_all);
  const Finished done = quick({"bench", "cities", "--baseline", folder_.path().string()});
  ASSERT_EQ(done.code, 0) << done.out << done.err;
  EXPECT_EQ(read_file(starts), std::string(8, '\n'));
  const Json rows = found()["rows"];
  ASSERT_EQ(rows.size(), 5U);
  for (const Json& row : rows)
    expect_ratio(row["ratio"], row["builds"]["this build"], row["builds"]["baseline"]);
}

TEST_F(Bench, LatencyComparesEachClientWithABareRoundTripInAlternatingTurns) {
  const Finished done = quick({"bench", "latency", "--rounds", "2"});
  ASSERT_EQ(done.code, 0) << done.out << done.err;
  const Json rows = found()["rows"];
  ASSERT_EQ(rows.size(), 2U);
  for (const Json& row : rows) {
    expect_load_figures(row["get"]);
    expect_load_figures(row["bare"]);
    expect_ratio(row["ratio"], row["get"], row["bare"]);
  }
  const auto position = [&](const char* turn) { return done.err.find(turn); };
  EXPECT_LT(position("1 of 2] C++, get"), position("1 of 2] C++, bare")) << done.err;
  EXPECT_GT(position("2 of 2] C++, get"), position("2 of 2] C++, bare")) << done.err;
}

TEST_F(Bench, ClientsComparesEachCallWithItsPeer) {
  const std::string written =
      written_by("clients.py", {"--only=three-nodes", "--only=get,put,large,one-node",
                                "--only=node,go,put,one-shard,tls,balancer",
                                "--only=node,go,put,three-nodes,no-stream,0.9.0"});
  const Json rows = found()["rows"];
  ASSERT_EQ(rows.size(), 42U + 10U + 6U + 4U);
  for (const Json& row : rows) {
    SCOPED_TRACE(row["title"].dump() + row["setup"].dump());
    EXPECT_EQ(row["best"].size(), row["library"] == "cpp" || row["work"] == "scan" ? 0U : 3U);
    const bool only_reads = row["work"] == "get" || row["work"] == "batch";
    for (const auto& [figure, best] : row["best"].items()) {
      const auto peer = best.get<std::string>();
      EXPECT_EQ(peer.contains("WAIT"), row["layout"] != "one-node" && !only_reads) << peer;
      expect_ratio(row["ratios"][figure], row["ours"], row["peers"][peer], figure.c_str());
    }
    EXPECT_TRUE(row["client"] != "no-stream" || row["to_released"].is_object());
  }
  for (const char* text : {"| **Three nodes with TLS** |", "| Go: web service, 50 connections |"})
    EXPECT_TRUE(written.contains(text)) << written;
}

TEST_F(Bench, ReplicationComparesWithAShardWithoutAReplica) {
  const Finished done = quick({"bench", "replication"});
  ASSERT_EQ(done.code, 0) << done.out << done.err;
  const Json rows = found()["rows"];
  ASSERT_EQ(rows.size(), 2U);
  for (const Json& row : rows) {
    EXPECT_EQ(keys_of(row["modes"]), (Names{"unreplicated", "committed", "local", "once"}));
    for (const auto& [mode, summary] : row["modes"].items()) {
      expect_load_figures(summary);
      EXPECT_EQ(summary["replicas"], mode == "unreplicated" ? 0 : 1) << mode;
      expect_ratio(summary["ratio"], summary, row["modes"]["unreplicated"]);
    }
    EXPECT_NE(done.out.find(row["title"]), std::string::npos) << done.out;
  }
}

TEST_F(Bench, TransactionsCompareWithEtcdAndABaseline) {
  const Finished done = quick({"bench", "transactions", "--baseline", test::programs_folder()});
  ASSERT_EQ(done.code, 0) << done.out << done.err;
  const Json report = found();
  ASSERT_EQ(report["rows"].size(), 6U);
  for (const Json& row : report["rows"]) {
    const Json& ours = row["systems"]["ours"];
    const bool is_plain = ours.contains("C++ client");
    EXPECT_EQ(row["systems"].size(), is_plain || !report["etcd"].is_null() ? 2U : 1U);
    for (const auto& [system, forms] : row["systems"].items()) {
      for (const Json& summary : forms) {
        expect_load_figures(summary);
        if (system != "ours")
          expect_ratio(summary["ratio"], ours[is_plain ? "C++ client" : "batch"], summary);
      }
    }
    EXPECT_NE(done.out.find(row["title"]), std::string::npos) << done.out;
  }
  EXPECT_LE(report["rows"].back()["systems"]["ours"]["batch"]["slowest_share"].get<double>(), 1.0);
}

TEST_F(Bench, CoordinationMeasuresTheSelectedRows) {
  const Finished done = quick({"bench", "coordination", "--only", "locks,wakeups,waiters"});
  ASSERT_EQ(done.code, 0) << done.out << done.err;
  const Json report = found();
  EXPECT_EQ(keys_of(report["rows"]), (Names{"locks", "wakeups", "waiters"}));
  for (const Json& row : report["rows"]) {
    for (const Json& summary : row) expect_load_figures(summary);
  }
  const Json& waiters = report["rows"]["waiters"];
  expect_ratio(waiters["ours, HTTP"]["ratio"], waiters["ours, HTTP"], waiters["ours, none"]);
}

TEST_F(Bench, CoordinationCountsTheLeasedKeysAfterAFailover) {
  const Finished done = quick({"bench", "coordination", "--only", "leases"});
  ASSERT_EQ(done.code, 0) << done.out << done.err;
  const Json ours = found()["leases"]["ours"];
  EXPECT_GT(ours["keys_left"].get<int>(), 0);
  EXPECT_GT(ours["server_memory_bytes"].get<double>(), 0);
}

TEST_F(Bench, SickMeasuresTheSelectedRows) {
  const Finished done = quick({"bench", "sick", "--only", "follower-hangs,calm"});
  if (done.err.find("need root") != std::string::npos) GTEST_SKIP() << done.err;
  ASSERT_EQ(done.code, 0) << done.out << done.err;
  const Json report = found();
  EXPECT_EQ(keys_of(report["rows"]), Names{"follower-hangs"});
  for (const Json& summary : report["rows"]["follower-hangs"]) {
    EXPECT_GT(summary["healthy_per_second"].get<double>(), 0);
    EXPECT_GT(summary["longest_stall_seconds"].get<double>(), 0);
  }
  EXPECT_GT(report["calm"]["writes_per_second"].get<double>(), 0);
}

TEST_F(Bench, SickMeasuresARebuild) {
  const Finished done = quick({"bench", "sick", "--only", "rebuild"});
  ASSERT_EQ(done.code, 0) << done.out << done.err;
  EXPECT_GT(found()["healing"]["rebuild"]["before"].get<double>(), 0);
}

TEST_F(Bench, IdempotentComparesWithPlainWritesBeforeAndAfter) {
  const Finished done = quick({"bench", "idempotent"});
  ASSERT_EQ(done.code, 0) << done.out << done.err;
  const Json phases = found()["phases"];
  EXPECT_EQ(keys_of(phases), (Names{"before", "idempotent", "after"}));
  for (const Json& phase : phases) {
    for (const char* name : {"ops_per_second", "p999_ms", "longest_ms", "disk_bytes"})
      EXPECT_GT(phase.at(name).get<double>(), 0) << name;
    EXPECT_EQ(phase.at("minutes").size(), 1U);
  }
  EXPECT_NE(done.out.find("No outcome expired"), std::string::npos) << done.out;
}

TEST_F(Bench, HttpComparesTheApiWithAnEmptyHandler) {
  const Finished done = quick({"bench", "http"});
  if (done.err.find("wrk is not installed") != std::string::npos) GTEST_SKIP() << done.err;
  ASSERT_EQ(done.code, 0) << done.out << done.err;
  const Json report = found();
  const Json& measured = report["measured"];
  for (const char* name : {"floor", "get", "get-1000", "get-calm", "get-busy", "put", "forward"})
    expect_load_figures(measured.at(name));
  ASSERT_EQ(report["rows"].size(), measured.contains("etcd") ? 5U : 4U);
  expect_ratio(report["rows"][0]["ratio"], measured["get"], measured["floor"]);
}

TEST_F(Bench, WatchComparesWritesWithAndWithoutWatchers) {
  const Finished done = quick({"bench", "watch"});
  ASSERT_EQ(done.code, 0) << done.out << done.err;
  const Json rows = found()["rows"];
  ASSERT_EQ(rows.size(), 2U);
  for (const Json& row : rows) {
    for (const char* mode : {"unwatched", "watched"}) expect_load_figures(row[mode]);
    expect_ratio(row["ratio"], row["watched"], row["unwatched"]);
  }
}

TEST_F(Bench, BackupComparesWithExportAndRestoreWithFill) {
  const Finished done = quick({"bench", "backup"});
  ASSERT_EQ(done.code, 0) << done.out << done.err;
  const Json size = found()["sizes"][0];
  expect_ratio(size["backup"]["ratio"], size["backup"], size["export"]);
  expect_ratio(size["restore"]["ratio"], size["restore"], size["fill"]);
  const Json& followed = size["clients"]["under --follow"];
  expect_ratio(followed["ratio"], followed, size["clients"]["alone"]);
  EXPECT_EQ(keys_of(found()["reads"][0]["rows"]),
            (Names{"get-newest", "get-oldest", "history", "export-from"}));
}

TEST_F(Bench, LargeMeasuresEveryRowOnOneStore) {
  const Finished done = quick({"bench", "large", "--baseline", test::programs_folder()});
  ASSERT_EQ(done.code, 0) << done.out << done.err;
  const Json rows = found()["rows"];
  ASSERT_EQ(keys_of(rows), (Names{"get", "latency", "scan", "export", "cached", "memory", "delete"}));
  const Json& gets = rows["get"];
  EXPECT_GT(gets["frames of 64"]["ops_per_second"], 0.0);
  if (gets["fio"].is_object()) expect_ratio(gets["frames of 64"]["ratio"], gets["frames of 64"], gets["fio"]);
  expect_ratio(rows["latency"]["busy"]["ratio"], rows["latency"]["busy"], rows["latency"]["idle"], "p99_ms");
  expect_ratio(rows["scan"]["count"]["ratio"], rows["scan"]["count"], rows["scan"]["file"]);
  expect_ratio(rows["export"]["this build"]["ratio"], rows["export"]["this build"],
               rows["export"]["baseline"]);
  EXPECT_GT(rows["delete"]["before"]["disk_bytes"], 5'000'000);
  EXPECT_GT(rows["delete"]["after"]["memory_bytes"], 100'000);
}

TEST_F(Bench, ChecksComparesHitsMissesAndWritesWithABaseline) {
  const Finished done = quick({"bench", "checks", "--baseline", test::programs_folder()});
  ASSERT_EQ(done.code, 0) << done.out << done.err;
  const Json rows = found()["rows"];
  ASSERT_EQ(rows.size(), 7U);
  for (const Json& row : rows) expect_ratio(row["this build"]["ratio"], row["this build"], row["baseline"]);
}

TEST_F(Bench, RebalanceAddsAShardUnderLoad) {
  const Finished done = quick({"bench", "rebalance", "--keys", "5000"});
  ASSERT_EQ(done.code, 0) << done.out << done.err;
  const Json report = found();
  EXPECT_EQ(report["keys"], 5000);
  EXPECT_NEAR(report["moved_keys"], 1000, 1) << "a fifth";
  EXPECT_GT(report["during"]["ops_per_second"], 0.0);
  for (const char* phase : {"during", "after"})
    expect_ratio(report[phase]["ratio"], report[phase], report["before"]);
  EXPECT_NE(done.out.find("longest write"), std::string::npos) << done.out;
}

TEST_F(Bench, RebalanceCountsAStallInItsThroughput) {
  const Finished done = run(
      {"/usr/bin/python3", "-B", "-c",
       "import sys; sys.path.insert(0, sys.argv[1]); import rebalance\n"
       "course = [{'ops': ops, 'longest_ms': 1} for ops in (900, 40, 40, 0, 40, 900)]\n"
       "print(round(rebalance.phase_of({'began_ns': 0, 'course': course}, 0.15, 0.45)['ops_per_second']))",
       test::source_folder() + "/tests/bench"});
  EXPECT_EQ(done.out, "300\n") << done.err;
}

TEST_F(Bench, ShardsComparesFourNodesWithOne) {
  const Finished done = quick({"bench", "shards"});
  ASSERT_EQ(done.code, 0) << done.out << done.err;
  const Json rows = found()["rows"];
  ASSERT_EQ(rows.size(), 2U);
  for (const Json& row : rows) {
    for (const char* nodes : {"1", "4"}) expect_load_figures(row[nodes]);
    expect_ratio(row["ratio"], row["4"], row["1"], "server_cpu_us");
  }
}

TEST_F(Bench, SecureComparesWithAnOpenNode) {
  const Finished done = quick({"bench", "secure"});
  if (done.err.find("wrk is not installed") != std::string::npos) GTEST_SKIP() << done.err;
  ASSERT_EQ(done.code, 0) << done.out << done.err;
  const Json rows = found()["rows"];
  ASSERT_EQ(rows.size(), 2U);
  for (const Json& row : rows) expect_ratio(row["ratio"], row["secure"], row["open"]);
}

TEST_F(Bench, NodesMeasuresIdleClusters) {
  const Finished done = quick({"bench", "nodes", "--nodes", "2"});
  ASSERT_EQ(done.code, 0) << done.out << done.err;
  const Json rows = found()["rows"];
  ASSERT_EQ(rows.size(), 1U);
  EXPECT_EQ(rows[0]["nodes"], 2);
  for (const char* figure : {"idle_cpu", "packets_per_second", "write_cpu_us"})
    EXPECT_GT(rows[0].at(figure).get<double>(), 0.0) << figure;
}

TEST_F(Bench, ManyShardsComparesWithOneShardAndABaseline) {
  const std::string printed = printed_by({"bench", "many-shards", "--keys", "1000", "--baseline", test::programs_folder()});
  const Json rows = found()["rows"];
  ASSERT_EQ(rows.size(), 11U);
  for (const Json& row : rows) {
    const bool is_alone = row.at("nodes") == 1;
    expect_ratio(row["ratio"], row.at(is_alone ? "16 shards" : "12 shards"), row["1 shard"]);
    for (const char* size : {"1 shard", is_alone ? "16 shards" : "3 shards"}) {
      const Json& summary = row.at(size);
      expect_ratio(summary.at("ratio"), summary, row.at("1 shard"));
      expect_ratio(summary.at("baseline").at("ratio"), summary, summary.at("baseline"));
    }
    EXPECT_NE(printed.find(row["title"].get<std::string>()), std::string::npos) << printed;
  }
}

TEST_F(Bench, WritesComparesWithABaselineAndAControl) {
  const Finished done =
      quick({"bench", "writes", "--only", "fast,slow-solo,fast-one", "--baseline", test::programs_folder()});
  ASSERT_EQ(done.code, 0) << done.out << done.err;
  const Json rows = found()["rows"];
  ASSERT_EQ(rows.size(), 16U);
  for (const Json& row : rows) {
    const double baseline = row.at("medians").at("baseline");
    for (const char* build : {"this build", "control"})
      EXPECT_DOUBLE_EQ(row.at("ratios").at(build), row["medians"].at(build).get<double>() / baseline) << row;
  }
}

TEST_F(Bench, FeaturesComparesEachWithANodeThatUsesNone) {
  const std::string printed = printed_by({"bench", "features"});
  const Json rows = found()["rows"];
  ASSERT_EQ(rows.size(), 12U);
  for (const auto& [name, loads] : rows.items()) {
    for (const auto& [load, summary] : loads.items()) {
      expect_load_figures(summary);
      if (name != "none") expect_ratio(summary.at("ratio"), summary, rows["none"][load]);
    }
  }
  EXPECT_NE(printed.find("A mass delete"), std::string::npos) << printed;
}

TEST_F(Bench, KvrocksGetsTheSameDataAndWork) {
  if (run({"/bin/sh", "-c", "command -v kvrocks"}).code != 0) GTEST_SKIP() << "needs kvrocks";
  const std::string printed = printed_by({"bench", "kvrocks"});
  const auto rows = checked_rows(found());
  ASSERT_EQ(rows.size(), 7U);
  expect_forms(rows.at("cold-get-64"), "kvrocks", {"pipeline", "MGET"});
  expect_forms(rows.at("cold-set-64"), "kvrocks", {"MSET"});
  const Json disk = found()["json"];
  EXPECT_GT(disk.at("ours"), disk.at("data_bytes")) << "all records are in the store";
  EXPECT_LT(disk.at("kvrocks"), disk.at("data_bytes")) << "its compression is on";
  EXPECT_NE(printed.find("MB of JSON records"), std::string::npos) << printed;
}

TEST_F(Bench, QueueComparesWithBullMqAndAShortQueue) {
  const std::string written = written_by("job_queue.py", {});
  const Json rows = found()["rows"];
  ASSERT_EQ(rows.size(), 18U);
  for (const Json& row : rows) {
    const std::string figure = row.at("figure");
    if (figure == "claims_per_job")
      EXPECT_GE(row.at("ours").at(figure), 1.0) << row;
    else
      expect_ratio(row.at("ratio"), row.at("ours"), row.at("other"), figure.c_str());
  }
  for (const char* text : {"| Jobs/s, 200 workers |", "| BullMQ", "| A short queue: "})
    EXPECT_NE(written.find(text), std::string::npos) << written;
}

TEST_F(Bench, ValuesComparesWithABaselineAndWithoutCompression) {
  const std::string printed = printed_by({"bench", "values", "--baseline", test::programs_folder()});
  for (const char* row : {"HTTP batch reads of JSON", "Three copies, 1 MB", "Compressed JSON: disk"})
    EXPECT_NE(printed.find(row), std::string::npos) << printed;
}

TEST_F(Bench, GatewayComparesForwardedAndHttpsGetsWithABaseline) {
  const std::string printed = printed_by({"bench", "gateway", "--baseline", test::programs_folder()});
  const Json rows = found()["rows"];
  ASSERT_EQ(rows.size(), 3U);
  for (const Json& row : rows) {
    expect_load_figures(row["this build"]);
    expect_ratio(row["ratio"], row["this build"], row["baseline"]);
  }
  EXPECT_NE(printed.find("Forwarded"), std::string::npos) << printed;
}

TEST_F(Bench, ThreadsMeasuresSharesInstructionsAndThroughput) {
  if (run({"/bin/sh", "-c", "command -v valgrind"}).code != 0) GTEST_SKIP() << "needs valgrind";
  const std::string printed = printed_by({"bench", "threads", "--baseline", test::programs_folder()});
  const Json report = found();
  for (const char* load : {"HTTP GET", "HTTP PUT", "HTTPS GET", "ZeroMQ batches"}) {
    const Json& summary = report["loads"][load]["4"];
    expect_load_figures(summary);
    EXPECT_GT(summary["thread_us"]["requests"].get<double>(), 0.0) << load;
    EXPECT_LT(summary["busiest_share"].get<double>(), 1.0) << load;
    for (const char* build : {"many", "one", "baseline"})
      EXPECT_GT(report["instructions"][build][load], 1000);
  }
  const Json& batches = report["loads"]["JSON batches"];
  expect_ratio(report["throughput"]["JSON batches"], batches["2"], batches["1"]);
  EXPECT_NE(printed.find("2 threads: throughput"), std::string::npos) << printed;
}

TEST_F(Bench, SharedMeasuresOverloadFloodsAndTurns) {
  const std::string printed = printed_by({"bench", "shared"});
  const Json rows = found()["rows"];
  ASSERT_EQ(rows.size(), 15U);
  for (const auto& [name, row] : rows.items()) {
    SCOPED_TRACE(name + " " + row.dump());
    EXPECT_GT(row.at("longest_turn_ms").get<double>(), 0.0);
    if (name.starts_with("overload")) {
      EXPECT_GT(row.at("after").get<double>(), 0.0);
    } else if (name.starts_with("flood")) {
      EXPECT_GT(row.at("flood").at("per_second").get<double>(), 0.0);
      for (const char* api : {"http", "zeromq"}) EXPECT_GT(row.at(api).at("p99_ms").get<double>(), 0.0);
    } else if (name != "idle") {
      EXPECT_TRUE(row.at("refusals").empty());
    }
  }
  EXPECT_NE(printed.find("Values of 16 MiB"), std::string::npos) << printed;
}

TEST_F(Bench, EnginePrintsItsTable) {
  const std::string printed = printed_by({"bench", "engine", "--only", "sustained"});
  EXPECT_NE(printed.find("durable SET, 100,000 keys"), std::string::npos) << printed;
  EXPECT_NE(printed.find("after kill -9"), std::string::npos) << printed;
}

TEST_F(Bench, TheHttpLoadDoesNotCountMissingKeys) {
  const Finished done =
      run({"/usr/bin/python3", "-B", "-c",
           "import pathlib, subprocess, sys; sys.path.insert(0, sys.argv[1]); import engine_servers\n"
           "with engine_servers.Ours(*map(pathlib.Path, sys.argv[2:])) as node:\n"
           "  node.fill(100)\n"
           "  for keys, batch in (100, 1), (100, 64), (200, 1), (200, 64):\n"
           "    load = node.bench('http', '--gets', '--keys', keys, '--batch', batch, '--seconds', 0.01)\n"
           "    print(subprocess.run(load, stdout=subprocess.DEVNULL).returncode, end='')",
           test::source_folder() + "/tests/bench", run_dir(), test::programs_folder()});
  EXPECT_EQ(done.out, "0011") << done.err;
  EXPECT_NE(done.err.find("unexpected reply: HTTP 404"), std::string::npos) << done.err;
}

TEST_F(Bench, TheCeilingIsThatOfTheBusiestThread) {
  const Finished done = run(
      {"/usr/bin/python3", "-B", "-c",
       "import sys; sys.path.insert(0, sys.argv[1]); import threads\n"
       "one = {'thread_us': {'main': 4, 'log': 6, 'zap': 0.1}, 'busiest_thread_us': 4, 'server_cpu_us': 10}\n"
       "for line in threads.thread_lines([('', one, True), ('', one, False)]): print(*line[1:], sep='|')",
       test::source_folder() + "/tests/bench"});
  EXPECT_EQ(done.out, "log|main|other|Ceiling, keys/s\n6.0|4.0|0.10|250,000\n6.0|4.0|0.10|\n") << done.err;
}

TEST_F(Bench, RefusesWrongUsageAndNamesTheCause) {
  const std::map<std::string, std::vector<std::string>> commands = {
      {"--write cannot be combined with --quick", {"race", "--quick", "--write"}},
      {"--write cannot be combined with --only", {"race", "--only", "get-1", "--write"}},
      {"except with --only default-layout", {"race", "--only", "slow-32", "--write"}},
      {"cannot be combined with --quick", {"bench", "queue", "--quick", "--write"}},
      {"kvrocks has no option --write", {"bench", "kvrocks", "--write"}},
      {"--baseline is required", {"bench", "checks"}},
      {"unknown row set-33", {"bench", "engine", "--only", "set-33"}},
      {"engine has no option --fast", {"bench", "engine", "--fast"}},
      {"--rounds: must be a number above 0", {"bench", "shards", "--rounds", "0"}},
      {"there is no distrikvd", {"bench", "cities", "--baseline", folder_.path().string()}}};
  for (const auto& [cause, command] : commands) {
    const Finished done = script(command);
    EXPECT_EQ(done.code, 2) << cause;
    EXPECT_NE(done.err.find(cause), std::string::npos) << done.err;
  }
}

}  // namespace
}  // namespace dkv::e2e
