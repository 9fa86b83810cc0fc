// Recognizes the keys of job queues, which a restore of some keys leaves alone: a finished job that returns
// runs again. gateway/common/queue/README.md has their format.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "gateway/cli/data/key_group.hpp"

namespace dkv::cli {

/// The prefix of all keys of the key's queue, such as "shop/{mail}.queue/". Empty for any other key.
inline std::string_view queue_base_of(std::string_view key) {
  constexpr std::string_view kEnd = "}.queue/";
  const std::size_t open = key.find_first_of("{}");
  if (open == std::string_view::npos || key[open] != '{' || (open != 0 && key[open - 1] != '/')) return {};
  const std::size_t close = key.find_first_of("{}/", open + 1);
  if (close == std::string_view::npos || close == open + 1 || !key.substr(close).starts_with(kEnd)) return {};
  return key.substr(0, close + kEnd.size());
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
