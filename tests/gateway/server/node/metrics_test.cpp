#include "gateway/server/node/metrics.hpp"

#include <filesystem>
#include <gtest/gtest.h>
#include <unistd.h>

namespace dkv {
namespace {

rpc::Reply reply_of(std::vector<Errc> outcomes) {
  std::vector<OperationResult> results;
  results.reserve(outcomes.size());
  for (const Errc code : outcomes) results.push_back(OperationResult::failed(code, ""));
  return {1, std::move(results)};
}

class Metrics : public ::testing::Test {
 protected:
  bool shows(const std::string& line) const {
    return metrics_page(status_, measures_, levels_).find("\n" + line + "\n") != std::string::npos;
  }

  NodeStatus status_;
  Measures measures_;
  NodeLevels levels_;
};

TEST_F(Metrics, CountOperationsByDoorKindAndOutcome) {
  RequestMeasures& gets = measures_.threads[0].rpc[static_cast<std::size_t>(asked_by(OpCode::get))];
  gets.add(reply_of({Errc::ok, Errc::ok, Errc::not_found}), 3ms);
  gets.add(reply_of({Errc::ok}), 2h);
  gets.add({1, Error{Errc::overloaded, ""}}, 1us);
  EXPECT_TRUE(shows("distrikv_operations_total{door=\"rpc\",operation=\"get\",outcome=\"ok\"} 3"));
  EXPECT_TRUE(shows("distrikv_operations_total{door=\"rpc\",operation=\"get\",outcome=\"not_found\"} 1"));
  EXPECT_TRUE(shows("distrikv_operations_total{door=\"rpc\",operation=\"get\",outcome=\"overloaded\"} 1"));
  // Buckets hold what the smaller ones do.
  const std::string times = "distrikv_request_duration_seconds";
  EXPECT_TRUE(shows(times + "_bucket{door=\"rpc\",operation=\"get\",le=\"0.0001\"} 1"));
  EXPECT_TRUE(shows(times + "_bucket{door=\"rpc\",operation=\"get\",le=\"0.0025\"} 1"));
  EXPECT_TRUE(shows(times + "_bucket{door=\"rpc\",operation=\"get\",le=\"0.005\"} 2"));
  EXPECT_TRUE(shows(times + "_bucket{door=\"rpc\",operation=\"get\",le=\"5\"} 2"));
  EXPECT_TRUE(shows(times + "_bucket{door=\"rpc\",operation=\"get\",le=\"+Inf\"} 3"));
  EXPECT_TRUE(shows(times + "_sum{door=\"rpc\",operation=\"get\"} 7200.003001"));
  EXPECT_TRUE(shows(times + "_count{door=\"rpc\",operation=\"get\"} 3"));
  EXPECT_FALSE(shows("distrikv_operations_total{door=\"http\",operation=\"get\",outcome=\"ok\"} 0"));
}

TEST(ThreadMetrics, ShowEachThreadBesideTheSums) {
  Measures measures(2);
  const auto get = static_cast<std::size_t>(asked_by(OpCode::get));
  measures.threads[0].http[get].add(reply_of({Errc::ok}), 1ms);
  measures.threads[1].http[get].add(reply_of({Errc::ok, Errc::ok}), 1ms);
  measures.threads[1].rpc[get].add(reply_of({Errc::ok}), 2h);
  measures.threads[1].rpc[static_cast<std::size_t>(Asked::node)].add(reply_of({}), 1ms);
  measures.threads[1].cpu_us.set(1'500'000);
  measures.threads[1].busy_us.set(2'250'000);
  measures.threads[0].queued_calls.set(3);
  measures.threads[1].queued_calls.set(4);
  NodeStatus status;
  for (const char* shard : {"delhi", "pune"}) {
    status.members.emplace_back().shard_name = shard;
    measures.of(shard)->thread.set(1);
  }
  status.members.back().primary = true;
  status.members.emplace_back().shard_name = "starting";
  const std::string page = metrics_page(status, measures, {});
  for (const std::string line :
       {R"(operations_total{door="http",operation="get",outcome="ok"} 3)", "queued_requests 7",
        R"(thread_requests_total{thread="main"} 1)", R"(thread_requests_total{thread="requests-1"} 2)",
        R"(thread_cpu_seconds_total{thread="requests-1"} 1.5)",
        R"(thread_busy_seconds_total{thread="requests-1"} 2.25)",
        R"(thread_queued_requests{thread="requests-1"} 4)", R"(thread_shards{thread="main"} 0)",
        R"(thread_shards{thread="requests-1"} 2)", R"(thread_primaries{thread="requests-1"} 1)"})
    EXPECT_NE(page.find("\ndistrikv_" + line + "\n"), std::string::npos) << line;
}

TEST_F(Metrics, AFoldersNameCannotBreakALabel) {
  levels_.folders.push_back({"a\"} 1\n\\\xFF", 7, 0});
  EXPECT_TRUE(shows(R"(distrikv_log_bytes{shard="a\"} 1\\n\\\\xff"} 7)"));
}

TEST_F(Metrics, ShowWhetherAFailoverIsPossible) {
  MemberStatus& primary = status_.members.emplace_back();
  primary.shard_name = "delhi";
  primary.primary = true;
  primary.replicas.resize(2);
  status_.keepers = {{"a", true, 0}, {"b", false, 0}, {"c", false, 0}};
  EXPECT_TRUE(shows("distrikv_replicas{shard=\"delhi\"} 2"));
  EXPECT_TRUE(shows("distrikv_replicas_in_sync{shard=\"delhi\"} 0"));
  EXPECT_TRUE(shows("distrikv_keepers 3"));
  EXPECT_TRUE(shows("distrikv_keepers_reached 1"));
  primary.replicas.back().in_sync = true;
  EXPECT_TRUE(shows("distrikv_replicas_in_sync{shard=\"delhi\"} 1"));
}

TEST_F(Metrics, ShowEachCopyOfAShard) {
  MemberStatus replica;
  replica.shard_name = "delhi";
  replica.ready = true;
  replica.epoch = Epoch{7};
  replica.lag_events = 12;
  status_.members.push_back(replica);
  measures_.of("delhi")->led.add(2);
  EXPECT_TRUE(shows("distrikv_copy_ready{shard=\"delhi\"} 1"));
  EXPECT_TRUE(shows("distrikv_copy_primary{shard=\"delhi\"} 0"));
  EXPECT_TRUE(shows("distrikv_copy_epoch{shard=\"delhi\"} 7"));
  EXPECT_TRUE(shows("distrikv_copy_lag{shard=\"delhi\"} 12"));
  EXPECT_TRUE(shows("distrikv_led_total{shard=\"delhi\"} 2"));
  measures_.forget("delhi");
  EXPECT_FALSE(shows("distrikv_led_total{shard=\"delhi\"} 2"));
}

TEST_F(Metrics, ShowDamageScrubsAndAFailingDisk) {
  MemberStatus& copy = status_.members.emplace_back();
  copy.shard_name = "delhi";
  EXPECT_TRUE(shows("distrikv_copy_damaged{shard=\"delhi\"} 0"));
  copy.damage = "page 7 is damaged";
  copy.scrubbed_ms = 5500;
  status_.disk = DiskHealth{3, true, 1500};
  measures_.of("delhi")->scrub_bytes.add(4096);
  EXPECT_TRUE(shows("distrikv_copy_damaged{shard=\"delhi\"} 1"));
  EXPECT_TRUE(shows("distrikv_last_scrub_timestamp_seconds{shard=\"delhi\"} 5"));
  EXPECT_TRUE(shows("distrikv_scrub_bytes_total{shard=\"delhi\"} 4096"));
  EXPECT_TRUE(shows("distrikv_scrub_interval_seconds 1.5"));
  EXPECT_TRUE(shows("distrikv_recent_repairs 3"));
  EXPECT_TRUE(shows("distrikv_disk_failing 1"));
}

TEST_F(Metrics, KnowTheProcessAndItsDisk) {
  const auto path = std::filesystem::temp_directory_path() / ("metrics-" + std::to_string(::getpid()));
  auto data = DataFolder::take(path.string(), "delhi", 1);
  ASSERT_TRUE(data) << data.error().message;
  ASSERT_TRUE(data->shard_folder("delhi"));
  const NodeLevels levels = levels_of(*data);
  EXPECT_GT(levels.resident_bytes, 1'000'000U);
  EXPECT_GT(levels.disk_bytes, levels.disk_free_bytes);
  ASSERT_EQ(levels.folders.size(), 1U);
  EXPECT_EQ(levels.folders[0].shard, "delhi");
}

}  // namespace
}  // namespace dkv
