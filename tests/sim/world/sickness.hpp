// The faults of a simulated machine that still runs.
#pragma once

#include <cstddef>
#include <cstdint>

#include "actors/runtime/time.hpp"

namespace dkv::sim {

struct Sickness {
  Duration sync_time{};                      // added to each sync of its logs and its keeper
  TimePoint hangs_until{};                   // no such sync returns earlier
  Duration time_per_byte{};                  // on its link, in each direction
  std::size_t largest_message = SIZE_MAX;    // larger ones are lost, in both directions
  std::uint64_t fast_syncs_per_million = 0;  // these are spared sync_time
  std::uint64_t lost_per_million = 0;        // of the packets that it sends. TCP repeats them
  bool has_closed_rpc = false;               // to the other nodes
  Duration subscribe_time{};                 // added to each new subscription of its replicas
};

}  // namespace dkv::sim
