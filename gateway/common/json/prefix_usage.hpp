// Adds up the keys and bytes under each prefix, as du does for folders. `distrikv usage` and /v1/usage feed
// it the pages of one scan, which has sizes instead of values.
//
// The keys of a prefix are adjacent in a scan. So it holds only the prefixes of the latest key and the
// largest finished entries, however many names there are.
#pragma once

#include <cstddef>
#include <cstdint>
#include <nlohmann/json_fwd.hpp>
#include <string>
#include <string_view>
#include <vector>

#include "messages/quota.hpp"
#include "messages/scan.hpp"
#include "messages/status.hpp"

namespace dkv::http {

/// A cursor has a sum for each level, and must fit into a URL.
inline constexpr std::size_t kMaxUsageDepth = 16;
/// Each is looked for in every key.
inline constexpr std::size_t kMaxUsageDelimiters = 8;

struct UsageQuery {
  std::string prefix;
  std::vector<std::string> delimiters{};  // each ends a level, and is not empty; none: "/"
  std::uint64_t depth = 1;                // levels below `prefix`, from 1 to kMaxUsageDepth
  std::uint64_t limit = 50;               // of entries; at least 1
  bool sorts_by_keys = false;             // instead of bytes
};

/// A prefix that ends with a delimiter, or a key that has no further one.
struct UsageEntry {
  std::string name;
  bool is_key = false;
  std::uint64_t keys = 0;
  std::uint64_t bytes = 0;  // of keys and values, as a quota counts them
};

class PrefixUsage {
 public:
  explicit PrefixUsage(UsageQuery query);

  /// Continues where another one with the same query stopped. Call it before add(). Errors: bad_request.
  Result<void> resume(std::string_view cursor);
  /// For resume(). Requires !is_complete().
  std::string cursor() const;

  const ScanOptions& next_page() const { return scan_; }
  /// Takes the result of next_page(). Errors: bad_request if a node is too old to report sizes.
  Result<void> add(const ScanResult& page);
  bool is_complete() const { return is_complete_; }

  /// Of all keys so far, also before resume().
  const UsageEntry& total() const { return total_; }
  /// The number of finished entries, likewise.
  std::uint64_t entry_count() const { return entry_count_; }
  /// The largest entries that were finished since resume(), in descending order.
  const std::vector<UsageEntry>& largest();

 private:
  void add_key(const std::string& key, std::uint64_t bytes);
  /// The end of the first delimiter at or after `from`, or npos.
  std::size_t level_end(const std::string& key, std::size_t from) const;
  void finish(UsageEntry entry);
  void finish_deepest();

  UsageQuery query_;
  ScanOptions scan_;
  UsageEntry total_;
  std::vector<UsageEntry> open_;      // the prefixes of the latest key, shortest first
  std::vector<UsageEntry> finished_;  // fewer than twice the limit
  std::uint64_t entry_count_ = 0;
  bool is_complete_ = false;
};

/// The settings of those of `quotas` that apply to any key with this prefix.
std::vector<Quota> quotas_touching(const std::vector<QuotaStatus>& quotas, std::string_view prefix);

/// The answer of /v1/usage, with a cursor unless it is complete.
nlohmann::ordered_json usage_json(PrefixUsage& usage, const std::vector<Quota>& quotas);

}  // namespace dkv::http
