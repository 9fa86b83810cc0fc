// The disk's own speed: the same bytes, written by bare system calls.
#pragma once

#include <string>

#include "tests/bench/engine/outcome.hpp"
#include "tests/bench/engine/pairs.hpp"

namespace dkv::bench {

/// Repeatedly appends `batch` keys and values to a new file in the folder and calls fdatasync.
Result<Outcome> run_append(const std::string& folder, const KeySpace& space, std::size_t batch,
                           double seconds);

}  // namespace dkv::bench
