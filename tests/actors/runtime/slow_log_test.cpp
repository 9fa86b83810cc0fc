#include "actors/runtime/slow_log.hpp"

#include "actors/runtime/copy_latency.hpp"
#include "tests/actors/conversation.hpp"

namespace dkv::test {
namespace {

class SlowLogTest : public testing::Test {
 protected:
  SlowLogTest() { log_.learn(one_shard()); }

  void add(Duration took, std::size_t bytes = 10, const std::string& key = "secret") {
    RequestTrace trace{.commit = {.replica = kReplicaNode}};
    trace[Stage::replica] = took;
    log_.add(trace, bytes, 0, now_, [&](SlowRequest& request) {
      request.api = "rpc";
      request.operation = "put";
      request.operations = 1;
      request.outcome = "ok";
      request.key = key;
      request.user = "shop";
      request.client = "10.0.0.7";
      return ShardId{};
    });
  }
  SlowReport report(rpc::SlowDetail detail = rpc::SlowDetail::keys) {
    return log_.report(Measures(), detail, now_);
  }

  std::vector<std::string> lines_;
  SlowLog log_{{}, [this](const std::string& line) { lines_.push_back(line); }};
  TimePoint now_ = TimePoint{} + 1000s;
};

TEST_F(SlowLogTest, RecordsOnlySlowAndLargeRequestsAndLogsNoKey) {
  add(99ms);
  add(400ms);
  add(1ms, std::size_t{2} << 20);
  const std::string who = "rpc put on shard city by user shop from 10.0.0.7: ok, request ";
  EXPECT_EQ(lines_, (std::vector<std::string>{
                        "slow request: " + who + "10 bytes, reply 0 bytes, took 400 ms (replica beta 400 ms)",
                        "large request: " + who + "2.0 MiB, reply 0 bytes"}));
}

TEST_F(SlowLogTest, ReportsKeysOnlyOnRequestAndCutsThem) {
  add(400ms, 10, std::string(400, 'k'));
  EXPECT_EQ(report().requests.at(0).key, std::string(kMaxSlowKeyBytes, 'k'));
  EXPECT_EQ(report(rpc::SlowDetail::requests).requests.at(0).key, "");
  EXPECT_TRUE(report(rpc::SlowDetail::copies).requests.empty());
}

TEST_F(SlowLogTest, AFloodIsBoundedAndHidesNoLargeRequest) {
  for (int i = 0; i < 1000; ++i) add(400ms);
  add(1ms, std::size_t{2} << 20);
  EXPECT_EQ(lines_.size(), SlowLog::kBurst + 1U);
  EXPECT_EQ(report().omitted, 1000U - SlowLog::kBurst);
  EXPECT_EQ(log_.slow_count(), 1000U);
  for (int i = 0; i < 1000; ++i) {
    now_ += 100ms;
    add(400ms);
  }
  EXPECT_EQ(lines_.size(), SlowLog::kBurst + 101U);
  ASSERT_EQ(report().requests.size(), SlowLog::kKept + 1);
  EXPECT_TRUE(report().requests.back().is_large);
}

TEST(SlowLogLimits, ZeroTurnsAKindOff) {
  const SlowLog log({Duration::zero(), 0});
  EXPECT_FALSE(log.is_slow(1h));
  EXPECT_FALSE(log.is_large(std::size_t{1} << 30));
}

class CopyLatencyTest : public testing::Test {
 protected:
  /// Whether it is slow after these samples.
  bool add(int count, Duration took) {
    for (int i = 0; i < count; ++i) latency_.add(took, now_ += took);
    return latency_.slowness(now_).has_value();
  }

  CopyLatency latency_{1ms};
  TimePoint now_ = TimePoint{} + 1000s;
};

TEST_F(CopyLatencyTest, NeitherOneStallNorAShortRunIsSlow) {
  EXPECT_FALSE(add(1, 20s));
  EXPECT_FALSE(add(1, 1ms));
  EXPECT_FALSE(add(10, 400ms));
}

TEST_F(CopyLatencyTest, ABusyDiskIsNotSlow) {
  EXPECT_FALSE(add(100, 200ms));
  for (int i = 0; i < 100; ++i) {
    EXPECT_FALSE(add(2, 600ms));
    add(1, 20ms);
  }
}

TEST_F(CopyLatencyTest, ItIsSlowUntilItRecoversOrIdles) {
  EXPECT_TRUE(add(14, 400ms));
  EXPECT_TRUE(add(1, 1ms));
  EXPECT_FALSE(add(1, 1ms));
  EXPECT_TRUE(add(4, 400ms));
  EXPECT_EQ(latency_.slowness(now_ + CopyLatency::kReportedFor), std::nullopt);
}

}  // namespace
}  // namespace dkv::test
