// Reads from a shard's log where a job has moved, through a short watch.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string_view>

#include "gateway/common/queue/job_names.hpp"
#include "gateway/server/coordinator/backend.hpp"

namespace dkv::http {

/// Where the key's job is stored, if it is one with this id. Requires a key of the queue.
std::optional<jobs::JobPath> job_with_id(const jobs::Queue& queue, std::string_view key, std::string_view id);

/// Thread-safe. It checks no rights.
class JobMoves {
 public:
  /// `backend` must outlive it.
  explicit JobMoves(Backend& backend) : backend_(backend) {}

  /// Where the job was last written after `from`. Blocks until it has read at least up to `upto`.
  /// Errors: repeat at the deadline; unavailable if the log has a gap.
  Result<std::optional<jobs::JobPath>> last_move(const jobs::Queue& queue, std::string_view id,
                                                 const ShardPositions& from, const ShardPositions& upto,
                                                 std::chrono::steady_clock::time_point deadline);

  /// Whether this is the number of one of its watches.
  static bool owns(std::uint64_t watch) { return watch >> kWatchNumberBits == 1; }
  /// The watcher's thread.
  void tell(const WatchNews& news);

 private:
  /// PrefixWaits has the numbers with the highest bit, and Streams counts from 1.
  static constexpr int kWatchNumberBits = 62;

  struct Reading {
    enum class State : std::uint8_t { running, done, has_gap };
    const jobs::Queue& queue;
    std::string_view id;
    State state = State::running;
    std::optional<jobs::JobPath> job{};
  };

  Backend& backend_;
  std::mutex mutex_;  // guards the rest
  std::condition_variable ended_;
  std::map<std::uint64_t, Reading> readings_;  // by watch; one for each thread that waits
  std::uint64_t last_watch_ = std::uint64_t{1} << kWatchNumberBits;
};

}  // namespace dkv::http
