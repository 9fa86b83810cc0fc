// Notices a request thread that stays full while cores are idle, and says what to change.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "actors/runtime/measures.hpp"
#include "gateway/server/node/threads/machine_cores.hpp"
#include "messages/status.hpp"

namespace dkv {

/// The load of each thread. `status` says which shards the node has, and which it leads.
std::vector<ThreadStatus> thread_statuses(const Measures& measures, const NodeStatus& status);

/// A node's counters at one moment.
struct ThreadSample {
  struct Shard {
    std::size_t thread = 0;
    std::uint64_t operations = 0;
  };
  TimePoint time{};
  std::vector<ThreadStatus> threads{};
  std::map<std::string, Shard> shards{};
  CoreSample cores{};
};
ThreadSample sample_threads(const Measures& measures, const MachineCores& cores, TimePoint now);

class ThreadAdvisor {
 public:
  static constexpr Duration kInterval = 5s;
  /// A thread must be full in so many intervals in a row. One long interval, as after a freeze, is not
  /// enough.
  static constexpr std::size_t kFullIntervals = 6;

  /// Whether it is time for the next sample. These two are for one thread only.
  bool is_due(TimePoint now) const { return !last_ || now - last_->time >= kInterval; }
  void add(ThreadSample sample);

  /// For NodeThreads::advice. Any thread.
  std::string advice() const;

 private:
  std::optional<ThreadSample> last_;
  std::size_t full_intervals_ = 0;
  mutable std::mutex mutex_;
  std::string advice_;  // under the mutex
};

}  // namespace dkv
