#include "actors/runtime/traffic_sampler.hpp"

#include <algorithm>

#include "tests/actors/conversation.hpp"

namespace dkv::test {
namespace {

class TrafficSamplerTest : public testing::Test {
 protected:
  TrafficSamplerTest() { sampler_.learn(one_shard()); }

  void run(const Operation& operation, OperationResult result = {}, const std::string& client = "10.0.0.7") {
    SampledRequest(sampler_, shop_, client, std::span(&operation, 1))
        .finish({1, std::vector<OperationResult>{std::move(result)}});
  }
  void read(const std::string& key) { run({OpCode::get, key, {}}); }
  static Load load_of(const LoadRows& rows, const std::string& key) {
    const auto found = std::ranges::find(rows, key, [](const LoadRow& row) { return row.subject.key; });
    return found != rows.end() ? found->load : Load{};
  }

  TimePoint now_ = TimePoint{} + 1000s;
  Caller shop_ = std::make_shared<const User>(User{"shop"});
  TrafficSampler sampler_{[this] { return now_; }};
};

TEST_F(TrafficSamplerTest, SamplesOnlyFromAReportUntilReportsEnd) {
  EXPECT_FALSE(sampler_.is_on());
  read("early");
  EXPECT_EQ(sampler_.report(true), TopReport{.has_keys = true});
  now_ += TrafficSampler::kLinger - 1ms;
  read("in time");
  EXPECT_TRUE(sampler_.is_on());
  now_ += 1ms;
  read("late");
  EXPECT_FALSE(sampler_.is_on());
  EXPECT_EQ(sampler_.report(true), TopReport{.has_keys = true});
}

TEST_F(TrafficSamplerTest, CountsLightTrafficExactlyAndLeavesOutRedirects) {
  sampler_.report(true);
  run({OpCode::put, "k", "12345"});
  run({OpCode::get, "k", {}}, {.version = {}, .value = "123", .message = {}, .moved = {}}, "10.0.0.9");
  run({OpCode::get, "elsewhere", {}}, OperationResult::failed(Errc::moved, ""));
  now_ += 2s;
  const TopReport report = sampler_.report(true);
  EXPECT_EQ(report.sampled_ms, 2000U);
  const Load both{1, 1, 4, 6, 5};
  EXPECT_EQ(report.shards, (LoadRows{{{.shard = "city"}, both}}));
  EXPECT_EQ(report.keys, (LoadRows{{{.key = "k", .shard = "city"}, both}}));
  EXPECT_EQ(report.senders, (LoadRows{{{"k", "", "shop", "10.0.0.7"}, {0, 1, 0, 6, 5}},
                                      {{"k", "", "shop", "10.0.0.9"}, {1, 0, 4, 0, 3}}}));
  const auto decoded = decode_top_report(encode(report));
  ASSERT_TRUE(decoded.has_value());
  EXPECT_EQ(*decoded, report);
}

TEST_F(TrafficSamplerTest, ReportsKeysOnlyOnRequest) {
  sampler_.report(false);
  read("secret");
  const TopReport report = sampler_.report(false);
  EXPECT_EQ(report.clients.size(), 1U);
  EXPECT_EQ(encode(report).find("secret"), std::string::npos);
}

TEST_F(TrafficSamplerTest, AScanPageIsOneReadOfItsShard) {
  sampler_.report(true);
  rpc::ScanReply page;
  page.items = {{"a", {}, "12"}, {"b", {}, "34"}};
  SampledRequest(sampler_, shop_, "10.0.0.7", one_shard()->shards.front().id).finish({1, page});
  const TopReport report = sampler_.report(true);
  EXPECT_EQ(report.shards, (LoadRows{{{.shard = "city"}, {.reads = 1, .read_bytes = 6}}}));
  EXPECT_TRUE(report.keys.empty());
}

TEST_F(TrafficSamplerTest, ForgetsWhatIsOlderThanTwoPeriods) {
  sampler_.report(true);
  read("old");
  now_ += TrafficSampler::kPeriod;
  read("new");
  EXPECT_EQ(sampler_.report(true).keys.size(), 2U);
  now_ += TrafficSampler::kPeriod;
  const TopReport report = sampler_.report(true);
  ASSERT_EQ(report.keys.size(), 1U);
  EXPECT_EQ(report.keys.front().subject.key, "new");
  EXPECT_EQ(report.sampled_ms, in_ms(TrafficSampler::kPeriod));
}

TEST_F(TrafficSamplerTest, FindsAHotKeyAndOneHugeValueAmongManyKeys) {
  constexpr std::uint64_t kReads = 40'000;
  sampler_.report(true);
  for (std::uint64_t i = 0; i < kReads; ++i) {
    read(i % 20 == 0 ? "hot" : "cold/" + std::to_string(i));
    if (i == kReads / 2) run({OpCode::put, "huge", std::string(1 << 20, 'x')}, {}, "10.0.0.9");
  }
  const TopReport report = sampler_.report(true);
  EXPECT_LE(report.keys.size(), 2 * kMaxTopRows);
  EXPECT_EQ(report.keys.front().subject.key, "hot");
  EXPECT_NEAR(static_cast<double>(load_of(report.keys, "hot").reads), kReads / 20.0, kReads / 400.0);
  EXPECT_NEAR(static_cast<double>(report.shards.front().load.reads), kReads, kReads / 100.0);
  EXPECT_EQ(load_of(report.keys, "huge"), (Load{0, 1, 0, 4 + (1 << 20), 1 << 20}));
  EXPECT_EQ(load_of(report.senders, "huge").writes, 1U);
}

}  // namespace
}  // namespace dkv::test
