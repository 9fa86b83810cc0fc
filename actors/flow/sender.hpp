// Senders are the parties among which a node divides its time and memory.
#pragma once

#include <cstdint>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace dkv {

/// A hash of a user's name, or in an open cluster of a client's address. 0 is the node itself.
using SenderId = std::uint64_t;

/// The names of recent senders, for reports. A new sender may displace an old one. Thread-safe.
class SenderNames {
 public:
  /// Takes a lock, so call it for each connection or login, and not for each request.
  void remember(SenderId sender, std::string_view name);
  /// "unknown" if it has been displaced.
  std::string name_of(SenderId sender) const;

 private:
  mutable std::mutex mutex_;  // guards names_
  std::vector<std::pair<SenderId, std::string>> names_;
};

}  // namespace dkv
