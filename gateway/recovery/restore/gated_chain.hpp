// Bounds the memory of threads that read chains at once. A block's size is known only once it has been read,
// and may exceed 16 MiB. So the threads read one at a time, and the one that got a large block keeps the
// others out until it is done with it.
#pragma once

#include <memory>
#include <mutex>

#include "gateway/recovery/backup/chain.hpp"

namespace dkv {

/// A thread may have only one base or log of such chains open at a time.
std::unique_ptr<backup::ChainSource> gate_chain(std::unique_ptr<backup::ChainSource> chain, std::mutex& gate);

}  // namespace dkv
