// What a server's event loops know of each other: their mailboxes, and which connection each would close at
// the connection limit. Loops are numbered like their threads.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <optional>
#include <vector>

#include "gateway/server/http/server/connection_table.hpp"
#include "gateway/server/http/server/mailbox.hpp"

namespace dkv::http {

/// Thread-safe.
class LoopGroup {
 public:
  /// Throws std::system_error when the system has no descriptors left.
  explicit LoopGroup(std::size_t loops) : members_(loops) {}

  std::size_t size() const { return members_.size(); }
  Mailbox& mailbox(std::size_t loop) { return members_[loop].mailbox; }

  /// Tells the others how old this loop's longest idle connection and its oldest stranger are.
  void publish(std::size_t loop, ConnectionTable& connections) {
    const Held* idle = connections.longest_idle();
    const Held* stranger = connections.oldest_stranger();
    members_[loop].idle.store(
        idle != nullptr ? static_cast<std::uint64_t>(idle->deadline.time_since_epoch().count()) : kNone,
        std::memory_order_relaxed);
    members_[loop].stranger.store(stranger != nullptr ? stranger->stranger : kNone,
                                  std::memory_order_relaxed);
  }
  /// The loop that has published the oldest of that kind, if any has one.
  std::optional<std::size_t> find_oldest(bool among_strangers) const {
    std::optional<std::size_t> found;
    std::uint64_t oldest = kNone;
    for (std::size_t loop = 0; loop < size(); ++loop) {
      const std::uint64_t rank = among_strangers ? members_[loop].stranger : members_[loop].idle;
      if (rank < oldest) found = loop;
      oldest = std::min(oldest, rank);
    }
    return found;
  }

 private:
  static constexpr std::uint64_t kNone = UINT64_MAX;

  struct alignas(kCacheLineBytes) Member {
    Mailbox mailbox;
    // The lower, the older:
    std::atomic<std::uint64_t> idle = kNone;
    std::atomic<std::uint64_t> stranger = kNone;
  };

  std::vector<Member> members_;
};

}  // namespace dkv::http
