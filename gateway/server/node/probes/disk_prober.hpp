// G9: reads one block a second past the page cache, so that a node notices a hung disk while nobody writes.
// It has its own thread, because that read may never return.
//
// Limits: it sees nothing on a file system that answers direct reads from memory. It ignores read errors.
#pragma once

#include <memory>
#include <string>

#include "actors/member/node_verdicts.hpp"
#include "gateway/server/node/periodic_thread.hpp"

namespace dkv {

/// `file` is in the data folder, and is not empty.
[[nodiscard]] PeriodicThread start_disk_prober(std::string file, std::shared_ptr<NodeVerdicts> verdicts,
                                               JobFailures::Log log);

}  // namespace dkv
