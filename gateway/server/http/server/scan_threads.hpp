// A few threads for the scans of job queues, which block. They start on demand. Each awaited queue has at
// most one task here, so the limit on waits bounds their number.
#pragma once

#include <condition_variable>
#include <deque>
#include <functional>
#include <mutex>
#include <thread>
#include <vector>

namespace dkv::http {

/// Thread-safe.
class ScanThreads {
 public:
  ScanThreads() = default;
  ~ScanThreads() { end(); }

  /// `task` must not throw. Returns false if it will not run.
  bool add(std::function<void()> task);
  /// Waits for the running tasks, and drops the others. Idempotent; one thread at a time.
  void end();

 private:
  /// A silent shard keeps a thread for a second, until its outage is known.
  static constexpr std::size_t kMaxThreads = 4;

  void run();

  std::mutex mutex_;  // guards the rest
  std::condition_variable changed_;
  std::deque<std::function<void()>> tasks_;
  std::vector<std::thread> threads_;
  std::size_t idle_ = 0;
  bool has_ended_ = false;
};

}  // namespace dkv::http
