// When a request thread began the turn that it is in. Other threads read it to notice that it hangs.
#pragma once

#include <atomic>

#include "actors/runtime/time.hpp"

namespace dkv::runtime {

/// On a cache line of its own, because its thread writes it twice in each turn.
struct alignas(64) CurrentTurn {
  std::atomic<TimePoint> began_at{kNever};  // kNever while its thread waits
};

}  // namespace dkv::runtime
