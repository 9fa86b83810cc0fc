// The rule that restores, exports and range deletes share: they spare a job queue, unless they select it
// alone or ask for queues. Otherwise finished jobs would run again, or waiting ones would be lost.
// gateway/common/queue/README.md has the format of the keys.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace dkv {

inline constexpr std::string_view kQueueBaseEnd = "}.queue/";

/// The prefix of all keys of the key's queue, such as "shop/{mail}.queue/". Empty for any other key.
/// Only the shape counts, so the result need not be UTF-8.
inline std::string_view queue_base_of(std::string_view key) {
  const std::size_t open = key.find('{');
  if (open == std::string_view::npos || key.find('}') < open || (open > 0 && key[open - 1] != '/')) return {};
  const std::size_t close = key.find_first_of("{}/", open + 1);
  if (close == std::string_view::npos || close == open + 1 || !key.substr(close).starts_with(kQueueBaseEnd))
    return {};
  return key.substr(0, close + kQueueBaseEnd.size());
}

/// "shop/mail" for "shop/{mail}.queue/". Requires a result of queue_base_of() that is not empty.
inline std::string queue_name_of(std::string_view base) {
  return std::string(base.substr(0, base.size() - kQueueBaseEnd.size())).erase(base.find('{'), 1);
}

/// The inverse of that.
inline std::string queue_base_named(std::string name) {
  name.insert(name.rfind('/') + 1, 1, '{');  // at 0 without a slash
  return name.append(kQueueBaseEnd);
}

/// What a command has selected. Empty parts set no limit. The caller keeps the strings alive.
struct QueueRule {
  std::string_view prefix{};
  std::string_view start{};
  std::string_view end{};
  bool with_queues = false;

  /// Whether the key belongs to a queue that the selection does not lie within.
  bool spares(std::string_view key) const {
    std::string_view base = with_queues ? std::string_view() : queue_base_of(key);
    if (base.empty()) return false;
    base.remove_suffix(1);  // a queue is named even without its last slash
    return !prefix.starts_with(base) && !(start.starts_with(base) && end.starts_with(base));
  }
};

/// Counts the keys that were spared, and remembers their first queues.
struct QueueKeys {
  /// A prefix may cover a queue for each of a million tenants.
  static constexpr std::size_t kMostQueues = 100;
  std::uint64_t count = 0;
  std::vector<std::string> bases{};
  bool has_more_queues = false;

  /// Requires the key of a queue, or its base.
  void add(std::string_view key) {
    ++count;
    const std::string_view base = queue_base_of(key);
    if (std::ranges::find(bases, base) != bases.end()) return;
    if (bases.size() < kMostQueues) {
      bases.emplace_back(base);
    } else {
      has_more_queues = true;
    }
  }

  std::vector<std::string> names() const {
    std::vector<std::string> all;
    all.reserve(bases.size());
    for (const std::string& base : bases) all.push_back(queue_name_of(base));
    return all;
  }
};

}  // namespace dkv
