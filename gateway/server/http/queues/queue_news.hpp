// What other threads report to an event loop about a job queue: its watch's news, or the page of its scan.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "gateway/common/queue/job_window.hpp"

namespace dkv::http {

struct QueueNews {
  std::uint64_t group = 0;
  std::optional<Result<jobs::JobPage>> page{};
  // Without a page:
  WatchNews::Kind kind = WatchNews::Kind::events;
  bool is_stalled = false;
  std::vector<jobs::JobChange> changes{};
};

}  // namespace dkv::http
