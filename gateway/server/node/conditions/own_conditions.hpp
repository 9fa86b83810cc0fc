// Finds the conditions that a node can see in its own status, without asking another node. Does no I/O.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "actors/runtime/measures.hpp"
#include "messages/status.hpp"
#include "topology/topology.hpp"

namespace dkv {

/// What the status lacks.
struct NodeCircumstances {
  NodeId self;
  TopologyPtr topology;  // null until the node has read the register
  SecurityStatus security;
  const Measures& measures;
  std::uint64_t now_ms = 0;       // Unix time
  std::string memory_shortage{};  // MemoryBudget::shortage()
};

/// A running `backup --follow` reports a point at least once a minute.
inline constexpr std::uint64_t kBackupStallMs = 180'000;

/// All but those of NodeStatus::problems, which their owners report. A condition never hides another, because
/// the log would then say that the hidden one has ended.
std::vector<NodeCondition> find_conditions(const NodeStatus& status, const NodeCircumstances& node);

}  // namespace dkv
