// G7: the one order of the candidates for a handover, a takeover or a new copy. It excludes nobody, so the
// last candidate is chosen however sick it is.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <span>
#include <utility>

#include "messages/ids.hpp"

namespace dkv {

/// Best first.
enum class Fitness : std::uint8_t {
  sound,
  doubtful,  ///< it has not reported, is waiting for its disk, or has little free space
  sick,
  drained,
  damaged,
};

struct RankedNode {
  NodeId node;
  Fitness fitness = Fitness::sound;
  std::uint64_t merit = 0;  // decides between equally fit nodes; more is better
};

/// Of equal candidates, the first.
inline std::optional<NodeId> best_candidate(std::span<const RankedNode> candidates) {
  const auto best = std::ranges::min_element(
      candidates, {}, [](const RankedNode& one) { return std::pair(one.fitness, ~one.merit); });
  return best == candidates.end() ? std::nullopt : std::optional(best->node);
}

}  // namespace dkv
