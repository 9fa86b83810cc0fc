// A simulated file system of limited size, which a node's logs, stores and keeper share.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>

namespace dkv::sim {

struct Volume {
  std::uint64_t capacity = 0;
  std::function<std::uint64_t()> node_bytes{};
  std::uint64_t foreign_bytes = 0;  // of other programs
  std::uint64_t failed_writes = 0;  // for lack of space

  std::uint64_t free_bytes() const { return capacity - std::min(capacity, node_bytes() + foreign_bytes); }
  /// Another program takes all but `bytes`.
  void leave_free(std::uint64_t bytes) { foreign_bytes += free_bytes() - std::min(free_bytes(), bytes); }
};

}  // namespace dkv::sim
