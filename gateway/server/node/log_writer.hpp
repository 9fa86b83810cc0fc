// Writes log lines from its own thread, so that a reader that stalls cannot stop the threads that log.
//
// While the reader keeps up, a line is written before write() returns. Otherwise lines are queued, and then
// dropped and counted. The descriptor stays blocking, because other processes share that flag.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <mutex>
#include <string>
#include <thread>

namespace dkv {

/// Thread-safe once start() has returned.
class LogWriter {
 public:
  enum class Kind : std::uint8_t { ordinary, audit };
  struct Dropped {
    std::uint64_t lines = 0;
    std::uint64_t audit_lines = 0;  ///< included in `lines`
  };
  /// Returns the line that reports a gap. It must not call the writer.
  using Describe = std::function<std::string(const Dropped&)>;
  struct Limits {
    /// Nobody waits for a line once the oldest unwritten one has this age. Far below any failover timeout.
    std::chrono::milliseconds line_wait{100};
    std::chrono::milliseconds flush_wait{1'000};
    /// Ordinary lines are dropped while the queue has so many bytes.
    std::size_t ordinary_bytes = std::size_t{512} << 10;
    /// The same for audit lines.
    std::size_t audit_bytes = std::size_t{1} << 20;
  };

  /// Does not own `fd`.
  LogWriter(int fd, Limits limits, Describe describe);
  /// Waits until the reader has taken the queue, or has gone. A process that must exit never calls this.
  ~LogWriter();

  /// Starts the thread. Until then, write() writes a line itself if the descriptor is ready for it.
  void start();
  /// `text` ends with a newline. It gets a system call of its own, so that processes can share a pipe.
  void write(std::string text, Kind kind);
  /// Waits until the queue is empty, for at most `flush_wait`.
  void flush();
  /// All lines that found the queue full, or whose write failed.
  std::uint64_t dropped_lines() const;

 private:
  using Clock = std::chrono::steady_clock;
  struct Line {
    std::string text;
    Dropped if_lost;  // the line itself, or the gap that it reports
    bool is_report = false;
    Clock::time_point queued_at = Clock::now();
  };

  void run();
  void push(Line line);
  /// Releases the lock while it writes.
  void write_oldest(std::unique_lock<std::mutex>& lock);
  void count_as_lost(const Line& line);
  void queue_report();

  const int fd_;
  const Limits limits_;
  const Describe describe_;
  mutable std::mutex mutex_;  // guards all below but the thread
  std::condition_variable has_work_;
  std::condition_variable has_progress_;
  std::deque<Line> queue_;  // a line stays here while it is being written
  std::size_t queued_bytes_ = 0;
  std::uint64_t finished_lines_ = 0;
  std::uint64_t dropped_lines_ = 0;
  Dropped unreported_;
  bool has_queued_report_ = false;
  bool is_stopping_ = false;
  std::thread thread_;
};

}  // namespace dkv
