// Turns the options of layout changes into control requests, for the command line and the HTTP API.
#pragma once

#include <algorithm>

#include "messages/compat.hpp"
#include "topology/topology.hpp"

namespace dkv {

struct RebalanceOptions {
  bool pauses = false;
  bool resumes = false;
  bool stops = false;
  bool moves_copies = false;
  std::uint64_t limit_mib = 0;  // per second; 0: not given
};

/// Changes a rebalance request into what the options ask for. At most one of them may be set.
inline void apply_rebalance_options(const RebalanceOptions& options, rpc::Control& request) {
  if (options.moves_copies) {
    request.action = rpc::ControlAction::rebalance_copies;
  } else if (options.stops) {
    request.action = rpc::ControlAction::stop_moves;
  } else if (options.pauses || options.resumes || options.limit_mib != 0) {
    request.action = rpc::ControlAction::limit_moves;
    const std::uint64_t limit_kib = std::min(options.limit_mib << 10, kAnyMoveRate);  // 0 pauses
    compat::set_move_rate_kib(request, options.resumes ? kAnyMoveRate : limit_kib);
  }
}

}  // namespace dkv
