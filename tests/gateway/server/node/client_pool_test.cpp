#include "gateway/server/coordinator/client_pool.hpp"

#include <atomic>
#include <gtest/gtest.h>
#include <thread>

namespace dkv {
namespace {

using namespace std::chrono_literals;

/// Of a cluster in which nobody answers.
class DeadPool : public testing::Test {
 protected:
  void ask(int threads) {
    for (int i = 0; i < threads; ++i) {
      threads_.emplace_back([this] {
        const Errc code = pool_.scan({}).error().code;
        ++(code == Errc::overloaded ? refused_ : asked_);
      });
    }
  }
  void join() {
    for (std::thread& thread : threads_) thread.join();
    threads_.clear();
  }

  std::atomic<int> calls_ = 0;
  ClientPool pool_{{.seeds = {"127.0.0.1:1"}, .deadline = 5s}, {.endpoint = "127.0.0.1:1", .submit = [this](CallPtr) { ++calls_; }}, 1};
  std::vector<std::thread> threads_;
  std::atomic<int> refused_ = 0;
  std::atomic<int> asked_ = 0;
};

TEST_F(DeadPool, NobodyWaitsOnceItIsStopped) {
  ask(40);
  const auto end = std::chrono::steady_clock::now() + 30s;
  while (calls_ == 0 && std::chrono::steady_clock::now() < end) std::this_thread::yield();
  pool_.stop();
  while (refused_ < 40 - 1 && std::chrono::steady_clock::now() < end) std::this_thread::yield();
  EXPECT_EQ(refused_, 40 - 1);
  EXPECT_EQ(asked_, 0) << "the one that asks is the last";
  join();
}

}  // namespace
}  // namespace dkv
