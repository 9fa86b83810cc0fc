// The nodes to or from which a large message has recently moved slowly. The peer port notes them, so that the
// error of a write that times out can name its likely cause. All functions are thread-safe.
#pragma once

#include <map>
#include <mutex>
#include <string>

#include "actors/runtime/time.hpp"

namespace dkv::runtime {

class SlowLinks {
 public:
  /// As long as an HTTP request waits for its reply.
  static constexpr Duration kMemory = 5s;

  void note(const std::string& node, TimePoint now) {
    const std::lock_guard lock(mutex_);
    forget_old(now);
    noted_at_[node] = now;
  }

  /// A clause to append to an error message. Empty if no link was slow.
  std::string explanation(TimePoint now) {
    const std::lock_guard lock(mutex_);
    forget_old(now);
    std::string names;
    for (const auto& [node, time] : noted_at_) names += (names.empty() ? "" : ", ") + node;
    if (names.empty()) return {};
    return noted_at_.size() == 1 ? "; this node's link to node " + names + " is slow"
                                 : "; this node's links to nodes " + names + " are slow";
  }

 private:
  void forget_old(TimePoint now) {
    std::erase_if(noted_at_, [&](const auto& one) { return now - one.second > kMemory; });
  }

  std::mutex mutex_;
  std::map<std::string, TimePoint> noted_at_;
};

}  // namespace dkv::runtime
