// The allowance for large writes in every judgement of a copy's speed.
#pragma once

#include <cstdint>

#include "actors/runtime/time.hpp"

namespace dkv {

/// What a healthy but busy machine may need to receive and store so many bytes: a link with 80 Mbit/s.
constexpr Duration time_to_store(std::uint64_t bytes) { return static_cast<Duration::rep>(bytes) * 100ns; }

}  // namespace dkv
