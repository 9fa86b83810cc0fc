// A thread that fails to run or to stop makes these tests hang. None measures time.
#include "gateway/server/node/periodic_thread.hpp"

#include <future>
#include <gtest/gtest.h>
#include <memory>
#include <new>
#include <stdexcept>
#include <string>
#include <vector>

namespace dkv {
namespace {

constexpr std::chrono::hours kEndlessPause{24};

void expect_no_line(LogLevel, std::string_view line) { ADD_FAILURE() << line; }

/// Returns once the thread has ended by itself, and so has destroyed its job.
void repeat_until_finished(const std::function<PeriodicThread::Next()>& job,
                           const JobFailures::Log& log = expect_no_line) {
  auto owned = std::make_shared<std::promise<void>>();
  const std::future<void> destroyed = owned->get_future();
  const PeriodicThread thread({.name = "test", .pause = 1ms}, log,
                              [&job, held = std::move(owned)](const std::stop_token&) { return job(); });
  destroyed.wait();
}

TEST(PeriodicThread, RepeatsAJobUntilItFinishes) {
  int runs = 0;
  repeat_until_finished(
      [&] { return ++runs < 3 ? PeriodicThread::Next::repeat : PeriodicThread::Next::finish; });
  EXPECT_EQ(runs, 3);
}

TEST(PeriodicThread, RepeatsAJobThatThrows) {
  int runs = 0;
  repeat_until_finished(
      [&] {
        if (++runs == 1) throw std::bad_alloc();
        return PeriodicThread::Next::finish;
      },
      [](LogLevel, std::string_view) { throw std::bad_alloc(); });
  EXPECT_EQ(runs, 2);
}

TEST(PeriodicThread, LogsOneWarningForAJobThatKeepsThrowing) {
  int runs = 0;
  std::vector<std::string> lines;
  repeat_until_finished(
      [&] {
        if (++runs < 5) throw std::runtime_error("Too many open files");
        return PeriodicThread::Next::finish;
      },
      [&](LogLevel level, std::string_view line) {
        EXPECT_EQ(level, LogLevel::warning);
        lines.emplace_back(line);
      });
  EXPECT_EQ(lines, std::vector<std::string>{"the background job test failed; retrying: Too many open files"});
}

TEST(PeriodicThread, DestructionInterruptsTheFirstPause) {
  const auto job = [](const std::stop_token&) {
    ADD_FAILURE() << "the job ran before the first pause ended";
    return PeriodicThread::Next::finish;
  };
  const PeriodicThread thread({.name = "test", .pause = kEndlessPause}, expect_no_line, job);
}

TEST(PeriodicThread, DestructionStopsARunningJobAndWaitsForIt) {
  std::promise<void> started;
  const std::future<void> running = started.get_future();
  bool was_stopped = false;
  const auto job = [&](const std::stop_token& stop) {
    started.set_value();
    was_stopped = !sleep_unless_stopped(kEndlessPause, stop);
    return PeriodicThread::Next::repeat;
  };
  {
    const PeriodicThread thread({.name = "test", .pause = kEndlessPause, .first_pause = 0s}, expect_no_line,
                                job);
    running.wait();
  }
  EXPECT_TRUE(was_stopped);
}

}  // namespace
}  // namespace dkv
