// When a store is scrubbed, and how fast.
#include "actors/store/checkpoint/scrubber.hpp"

#include <algorithm>
#include <array>
#include <functional>
#include <gtest/gtest.h>
#include <thread>
#include <utility>

#include "actors/store/memory_store.hpp"

namespace dkv {
namespace {

/// A pass takes 100 steps of 1 MiB.
class SteppedStore : public MemoryStore {
 public:
  Result<ScrubStep> scrub(std::string_view resume_at, ScrubReads reads) override {
    if (error) return *error;
    if (during_step) std::thread(std::exchange(during_step, nullptr)).join();
    ++(reads == ScrubReads::direct ? direct_steps : cached_steps);
    return ScrubStep{std::string((resume_at.size() + 1) % 100, '.'), std::uint64_t{1} << 20};
  }
  ScrubProgress load_scrub_progress() override { return saved; }
  void save_scrub_progress(const ScrubProgress& progress) override { saved = progress; }

  std::optional<Error> error;
  std::function<void()> during_step;  // runs once, on another thread
  ScrubProgress saved;
  int direct_steps = 0;
  int cached_steps = 0;
};

class Scrubbing : public testing::Test {
 protected:
  Scrubbing() {
    options_.interval = 24h;
    options_.bytes_per_second = std::uint64_t{1} << 20;
  }
  void restart(std::size_t shards = 1) {
    scrubbers_.clear();
    while (scrubbers_.size() < shards) {
      scrubbers_.push_back(
          std::make_unique<Scrubber>(Address{}, stores_.at(scrubbers_.size()), options_, measures_));
      scrubbers_.back()->on_start(now_);
    }
  }
  void pass(Duration time) {
    const TimePoint end = now_ + time;
    for (;;) {
      Scrubber& next = **std::ranges::min_element(scrubbers_, {}, &Scrubber::wake_at);
      if (next.wake_at() > end) break;
      now_ = std::max(now_, next.wake_at());
      next.tick(now_, out_);
    }
    now_ = end;
  }

  std::array<SteppedStore, 4> stores_;
  SteppedStore& store_ = stores_.front();
  ScrubOptions options_;
  std::shared_ptr<ShardMeasures> measures_ = std::make_shared<ShardMeasures>();
  std::vector<std::unique_ptr<Scrubber>> scrubbers_;
  TimePoint now_ = TimePoint{} + 1000h;
  Effects out_;
};

TEST_F(Scrubbing, RunsOncePerIntervalAcrossRestarts) {
  restart();
  pass(1h);
  EXPECT_EQ(store_.direct_steps, 100);
  const std::uint64_t scrubbed_ms = measures_->scrubbed_ms.value();
  EXPECT_EQ(scrubbed_ms, dkv::in_ms(1000h + 109s));
  measures_->scrubbed_ms.set(0);
  restart();
  EXPECT_EQ(measures_->scrubbed_ms.value(), scrubbed_ms);
  pass(22h);
  EXPECT_EQ(store_.direct_steps, 100);
  pass(26h);
  EXPECT_EQ(store_.direct_steps, 300);
  EXPECT_TRUE(out_.sends.empty());
}

TEST_F(Scrubbing, ResumesAfterARestart) {
  restart();
  pass(55s);
  EXPECT_GE(store_.saved.resume_at.size(), 35U) << "a crash would repeat too much";
  restart();
  pass(1h);
  EXPECT_EQ(store_.direct_steps, 100);
}

TEST_F(Scrubbing, TheShardsOfANodeShareTheRate) {
  restart(stores_.size());
  pass(10s + 100s);
  for (const SteppedStore& store : stores_) EXPECT_NEAR(store.direct_steps, 26, 1);
}

TEST_F(Scrubbing, OneShardOfANodeReadsAtATime) {
  restart(2);
  now_ += 10s;
  store_.during_step = [&] { scrubbers_.back()->tick(now_, out_); };
  scrubbers_.front()->tick(now_, out_);
  EXPECT_EQ(stores_[0].direct_steps, 1);
  EXPECT_EQ(stores_[1].direct_steps, 0);
  pass(1h);
  EXPECT_EQ(stores_[1].direct_steps, 100);
}

TEST_F(Scrubbing, RequestedPassesTakeTurnsToo) {
  restart(2);
  for (const auto& scrubber : scrubbers_) scrubber->on_request(1);
  store_.during_step = [&] { scrubbers_.back()->tick(now_, out_); };
  scrubbers_.front()->tick(now_, out_);
  EXPECT_EQ(stores_[0].cached_steps, 1);
  EXPECT_EQ(stores_[1].cached_steps, 0);
  pass(1s);
  EXPECT_EQ(stores_[0].cached_steps, 100);
  EXPECT_EQ(stores_[1].cached_steps, 100);
}

TEST_F(Scrubbing, APassFromTheFutureDoesNotDelayTheNext) {
  store_.saved.completed_ms = dkv::in_ms(9000h);
  restart();
  EXPECT_EQ(measures_->scrubbed_ms.value(), 0U);
  pass(1h);
  EXPECT_EQ(store_.direct_steps, 100);
}

TEST_F(Scrubbing, ARequestGetsAWholePassAtOnce) {
  restart();
  pass(55s);
  scrubbers_.front()->on_request(7);
  pass(0s);
  EXPECT_EQ(store_.cached_steps, 100);
  ASSERT_EQ(out_.sends.size(), 1U);
  EXPECT_EQ(std::get<StoreScrubbed>(out_.sends.front().second).token, 7U);
}

TEST_F(Scrubbing, WithoutAnIntervalOnlyRequestsRun) {
  options_.interval = {};
  restart();
  scrubbers_.front()->on_request(7);
  pass(1000h);
  EXPECT_EQ(store_.cached_steps, 100);
  EXPECT_EQ(store_.direct_steps, 0);
}

TEST_F(Scrubbing, RetriesOtherErrorsButReportsDamageOnce) {
  store_.error = Error{Errc::io_error, "too many open files"};
  restart();
  pass(1min);
  EXPECT_TRUE(out_.sends.empty());
  store_.error = Error{Errc::corrupt, "wrong checksum"};
  pass(1000h);
  ASSERT_EQ(out_.sends.size(), 1U);
  EXPECT_EQ(std::get<StoreDamaged>(out_.sends.front().second).error.message, "wrong checksum");
  EXPECT_EQ(measures_->scrubbed_ms.value(), 0U);
}

}  // namespace
}  // namespace dkv
