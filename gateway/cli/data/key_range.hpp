// What the commands on a range of keys share: its options, and reading it page by page.
#pragma once

#include <functional>
#include <future>
#include <string>
#include <string_view>

#include "gateway/cli/usage.hpp"
#include "gateway/client/client.hpp"
#include "gateway/text/empty_bound.hpp"

namespace dkv::cli {

struct RangeOptions {
  Option prefix{nullptr};
  Option start{nullptr};
  Option end{nullptr};

  GivenBounds given() const {
    return {prefix.is_given() ? "PREFIX" : "", start.is_given() ? "--start" : "",
            end.is_given() ? "--end" : ""};
  }
};

template <class Range>
RangeOptions declare_range(Usage& usage, Range& range) {
  return {usage.argument("PREFIX", range.prefix, "Only keys with this prefix").optional(),
          usage.option("--start", "KEY", range.start, "Start of the range (inclusive)"),
          usage.option("--end", "KEY", range.end, "End of the range (exclusive)")};
}

/// Calls `take` with each page until that returns false or there is no more. With std::launch::async,
/// another thread fetches the next page meanwhile, so `take` must not use the client.
inline Result<void> for_each_page(const std::function<Result<ScanResult>(const ScanOptions&)>& scan,
                                  ScanOptions what, const std::function<bool(const ScanResult&)>& take,
                                  std::launch fetching) {
  for (auto page = scan(what);;) {
    if (!page) return page.error();
    what.cursor = page->cursor;
    std::future<Result<ScanResult>> next;
    if (!what.cursor.empty()) next = std::async(fetching, [&] { return scan(what); });
    if (!take(*page) || !next.valid()) return {};
    page = next.get();
  }
}

inline Result<void> for_each_page(Client& client, const ScanOptions& what,
                                  const std::function<bool(const ScanResult&)>& take) {
  const auto scan = [&](const ScanOptions& next) { return client.scan(next); };
  return for_each_page(scan, what, take, std::launch::deferred);
}

inline bool is_in_range(const ScanOptions& range, std::string_view key) {
  return key.starts_with(range.prefix) && key >= range.start && (range.end.empty() || key < range.end);
}

/// The longest prefix that all keys of the range have.
inline std::string shared_prefix_of(const ScanOptions& range) {
  const KeyRange keys = range_of(range);
  if (keys.high.empty() || keys.empty()) return range.prefix;
  std::string prefix = keys.low;
  const auto covers_range = [&] {
    const std::string end = behind_prefix(prefix);
    return end.empty() || end >= keys.high;
  };
  while (prefix.size() > range.prefix.size() && !covers_range()) prefix.pop_back();
  return prefix;
}

}  // namespace dkv::cli
