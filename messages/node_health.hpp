// What one node reports of its free space and of sick nodes, itself included. Nodes may disagree.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "messages/ids.hpp"

namespace dkv {

/// The numbers are on the wire.
enum class Ailment : std::uint8_t {
  slow_disk,  ///< writes keep waiting for its disk
  hung_disk,  ///< its disk does not answer. A node reports this only of itself
  slow,       ///< writes keep waiting for it, and the cause is not known
  bad_link,   ///< the link to it is thin or loses packets. Of the reporter itself: most of its links do
  closed_rpc  ///< it runs, but the reporter cannot connect to its rpc port
};

struct NodeVerdict {
  NodeId node;
  Ailment ailment = Ailment::slow;
  std::uint64_t percent = 0;  // of the recent time, in which it kept others waiting
  bool operator==(const NodeVerdict&) const = default;
};

inline constexpr std::size_t kMaxNodeVerdicts = 32;

struct NodeHealth {
  std::uint64_t disk_bytes = 0;  // of the file system with the data folder; 0: unknown
  std::uint64_t free_bytes = 0;
  std::vector<NodeVerdict> verdicts{};  // at most one for each node
  bool operator==(const NodeHealth&) const = default;
};

}  // namespace dkv
