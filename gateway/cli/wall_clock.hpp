// The time of day on the machine that runs a command.
#pragma once

#include <chrono>
#include <cstdint>

#include "actors/runtime/time.hpp"

namespace dkv::cli {

inline std::uint64_t unix_time_ms() {
  return dkv::in_ms(std::chrono::system_clock::now().time_since_epoch());
}

}  // namespace dkv::cli
