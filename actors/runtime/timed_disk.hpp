// Times the syncs of a log, whose actor has no clock.
#pragma once

#include <memory>

#include "actors/runtime/copy_latency.hpp"
#include "actors/runtime/disk.hpp"

namespace dkv {

/// A Disk that behaves like `disk`, and adds the time of each File::sync() to `syncs`.
std::unique_ptr<Disk> with_timed_syncs(std::unique_ptr<Disk> disk, std::shared_ptr<CopyLatency> syncs);

}  // namespace dkv
