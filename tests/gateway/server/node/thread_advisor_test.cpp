#include "gateway/server/node/threads/thread_advisor.hpp"

#include <gtest/gtest.h>
#include <string>
#include <vector>

namespace dkv {
namespace {

/// What happens in each second.
struct SteadyLoad {
  std::vector<std::uint64_t> busy_ms;
  std::vector<std::uint64_t> requests{};  // empty: the same on all threads
  std::map<std::string, ThreadSample::Shard> shards{};
  double idle_cores = 3;
  double cgroup_used = 1;  // of eight cores
};

class ThreadAdvice : public ::testing::Test {
 protected:
  std::string after(const SteadyLoad& load, int seconds = 40) {
    sample_.threads.resize(load.busy_ms.size());
    for (int second = 0; second < seconds; ++second) {
      sample_.time += 1s;
      for (std::size_t i = 0; i < load.busy_ms.size(); ++i) {
        sample_.threads[i].busy_ms += load.busy_ms[i];
        sample_.threads[i].requests += load.requests.empty() ? 100 : load.requests[i];
      }
      for (const auto& [name, shard] : load.shards)
        sample_.shards[name] = {shard.thread, sample_.shards[name].operations + shard.operations};
      sample_.cores.idle_seconds += load.idle_cores;
      sample_.cores.limits[0].used_seconds += load.cgroup_used;
      if (advisor_.is_due(sample_.time)) advisor_.add(sample_);
    }
    return advisor_.advice();
  }

  std::string remedy(const SteadyLoad& load) {
    const std::string advice = after(load);
    return advice.substr(advice.find("idle. ") + 6);
  }

  ThreadSample sample_{.cores = {.limits = {{8, 0}}}};
  ThreadAdvisor advisor_;
};

TEST_F(ThreadAdvice, ComesAfterHalfAMinuteAndEndsWithTheLoad) {
  EXPECT_EQ(after({{980}}, 30), "");
  EXPECT_EQ(
      after({{980}}, 1),
      "thread main has been full for 30 s or more, while 3 cores are idle. Raise --threads, which is 1.");
  EXPECT_EQ(after({{500}}, 5), "");
}

TEST_F(ThreadAdvice, IgnoresBurstsAndAFreeze) {
  for (int burst = 0; burst < 5; ++burst) {
    EXPECT_EQ(after({{1000}}, 20), "");
    EXPECT_EQ(after({{100}}, 5), "");
  }
  sample_.time += 1h;
  EXPECT_EQ(after({.busy_ms = {3'600'000}, .idle_cores = 10'000}, 1), "");
}

TEST_F(ThreadAdvice, NeedsAFullThreadAndAnIdleCore) {
  EXPECT_EQ(after({{850}}), "");
  EXPECT_EQ(after({.busy_ms = {1000}, .idle_cores = 0.4}), "");
  EXPECT_EQ(after({.busy_ms = {1000}, .cgroup_used = 7.6}), "");
  EXPECT_NE(after({.busy_ms = {1000}, .idle_cores = 0.9}).find("while a core is idle"), std::string::npos);
}

TEST_F(ThreadAdvice, NamesWhatFillsTheThread) {
  const std::vector<std::uint64_t> second_is_full{300, 1000, 300};
  EXPECT_EQ(remedy({{900, 1000, 800}}), "Raise --threads, which is 3.");
  EXPECT_EQ(remedy({second_is_full, {}, {{"a", {0, 10}}, {"b", {1, 900}}, {"c", {1, 10}}}}),
            "Shard b fills it: add shards, unless distrikv top shows one hot key.");
  EXPECT_EQ(remedy({second_is_full, {}, {{"b", {1, 500}}, {"c", {1, 500}}}}),
            "It has several busy shards: raise --threads.");
  EXPECT_EQ(remedy({second_is_full, {0, 900, 5}, {{"a", {0, 300}}, {"b", {1, 300}}, {"d", {2, 300}}}}),
            "One or a few connections bring it most requests: use more connections.");
  EXPECT_EQ(remedy({{1000, 300, 300}}),
            "It also moves all ZeroMQ messages: use larger batches, or add a node.");
}

}  // namespace
}  // namespace dkv
