// What all parts of one ZmqWorld share: its options, its counters, its clock and its way to log.
#pragma once

#include <atomic>
#include <cstdint>
#include <set>
#include <string>
#include <time.h>
#include <vector>

#include "actors/flow/active_senders.hpp"
#include "actors/runtime/zmq/backlog.hpp"
#include "actors/runtime/zmq/current_turn.hpp"
#include "actors/runtime/zmq/peer/known_founders.hpp"
#include "actors/runtime/zmq/peer/slow_links.hpp"
#include "actors/runtime/zmq_world.hpp"
#include "topology/inner.hpp"

namespace dkv::runtime {

inline TimePoint boot_now() {
  timespec time{};
  ::clock_gettime(CLOCK_BOOTTIME, &time);
  return TimePoint(std::chrono::seconds(time.tv_sec) + std::chrono::nanoseconds(time.tv_nsec));
}

class Authenticator;

struct Shared {
  ZmqWorldOptions options;
  WorldCounters counters;
  Authenticator* authenticator = nullptr;  // null if the ports are open
  std::set<std::string> unresolved{};      // host names that were reported as such; main thread only
  KnownFounders founders{};
  ActiveSenders senders{};
  SlowLinks slow_links{};
  std::vector<Backlog> backlogs = std::vector<Backlog>(options.threads);  // by Origin::thread
  std::vector<CurrentTurn> turns = std::vector<CurrentTurn>(options.threads);
  /// Request threads that have not begun to stop, or still owe replies.
  std::atomic<std::size_t> owing_threads{options.threads};

  /// Where it listens.
  NodeInfo self() const {
    const NodeInfo& node = *options.topology->find_node(options.self);
    return options.listen.empty() ? inner_addresses(node) : at_host(node, options.listen);
  }
  void log(LogLevel level, std::string_view text) const {
    if (options.log) options.log(level, text);
  }
};

/// A line that garbage from outside may trigger at any rate: shown at most once in ten seconds, with the
/// number of times it was held back.
class Complaint {
 public:
  void say(const Shared& shared, const std::string& text) {
    const TimePoint now = boot_now();
    if (now < quiet_until_) {
      ++held_back_;
      return;
    }
    const std::string more =
        held_back_ == 0 ? "" : " (" + std::to_string(held_back_) + " similar messages suppressed)";
    shared.log(LogLevel::warning, text + more);
    quiet_until_ = now + 10s;
    held_back_ = 0;
  }

 private:
  TimePoint quiet_until_{};
  std::uint64_t held_back_ = 0;
};

}  // namespace dkv::runtime
