// Recognizes the keys of job queues, which a restore of some keys leaves alone: a finished job that returns
// runs again. gateway/common/queue/README.md has their format.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "gateway/cli/data/key_group.hpp"
#include "gateway/common/queue/job_names.hpp"

namespace dkv::cli {

/// The prefix of all keys of the key's queue, such as "shop/{mail}.queue/". Empty for any other key.
inline std::string_view queue_base_of(std::string_view key) {
  constexpr std::string_view kEnd = jobs::Queue::kBaseEnd;
  const std::size_t end = key.find(kEnd);
  if (end == std::string_view::npos) return {};
  const std::string_view base = key.substr(0, end + kEnd.size());
  return jobs::Queue::with_base(base) ? base : std::string_view();
}

/// Counts keys of queues, and remembers the first few queues.
struct QueueKeys {
  std::uint64_t count = 0;
  std::vector<std::string> bases{};
  bool has_more_queues = false;

  /// Requires the key of a queue.
  void add(std::string_view key) {
    ++count;
    const std::string_view base = queue_base_of(key);
    if (std::ranges::find(bases, base) != bases.end()) return;
    if (bases.size() < KeyGroup::kMostExamples) {
      bases.emplace_back(base);
    } else {
      has_more_queues = true;
    }
  }
};

}  // namespace dkv::cli
