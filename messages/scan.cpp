#include "messages/scan.hpp"

#include <algorithm>
#include <iterator>

#include "messages/limits.hpp"
#include "messages/packed_keys.hpp"

namespace dkv {

namespace {

void lower_high(KeyRange& range, const std::string& high) {
  if (!high.empty() && (range.high.empty() || high < range.high)) range.high = high;
}

void read_all(KeyRange& range) { range.high = range.low = std::string(1, '\0'); }

/// Whether all that comes before the item is known, where pages are known up to `bound`. A group is there if
/// only one of its keys is.
bool is_known(const rpc::ScanItem& item, bool is_group, bool down, const std::string& bound) {
  if (!down) return item.key < bound;
  if (!is_group) return item.key >= bound;
  const std::string end = behind_prefix(item.key);
  return end.empty() || end > bound;
}

/// The range goes on behind the group, whose keys may lie on both sides of where pages end.
void pass_group(const std::string& group, bool down, KeyRange& range) {
  if (down) return lower_high(range, group);
  std::string end = behind_prefix(group);
  if (end.empty()) return read_all(range);
  range.low = std::max(range.low, std::move(end));
}

/// Null if all have ended. What lies beyond the end of one page may be on the next page of that shard.
const std::string* nearest_end(const std::vector<rpc::ScanReply>& pages, bool down) {
  const std::string* bound = nullptr;
  for (const rpc::ScanReply& page : pages) {
    if (page.ended) continue;
    const bool is_nearer = bound == nullptr || (down ? page.next > *bound : page.next < *bound);
    if (is_nearer) bound = &page.next;
  }
  return bound;
}

}  // namespace

std::string behind_prefix(std::string prefix) {
  while (!prefix.empty() && prefix.back() == '\xff') prefix.pop_back();
  if (!prefix.empty()) prefix.back() = static_cast<char>(static_cast<unsigned char>(prefix.back()) + 1);
  return prefix;
}

rpc::Grouping grouping_of(const ScanOptions& options) { return {options.prefix.size(), options.delimiter}; }

KeyRange range_of(const ScanOptions& options) {
  KeyRange range{std::max(options.prefix, options.start), {}};
  lower_high(range, behind_prefix(options.prefix));
  lower_high(range, options.end);
  if (options.reverse) {
    lower_high(range, options.cursor);
  } else {
    range.low = std::max(range.low, options.cursor);
  }
  return range;
}

void merge_pages(std::vector<rpc::ScanReply> pages, bool down, std::size_t most, KeyRange& range,
                 std::vector<rpc::ScanItem>& items, const rpc::Grouping& grouping) {
  const std::string* bound = nearest_end(pages, down);
  std::vector<rpc::ScanItem> known;
  known.reserve(std::min(most, kMaxScanItems));
  const auto is_before = [down](const rpc::ScanItem& a, const rpc::ScanItem& b) {
    return down ? a.key > b.key : a.key < b.key;
  };
  for (rpc::ScanReply& page : pages) {
    const std::ptrdiff_t merged = std::ssize(known);
    for (rpc::ScanItem& item : page.items) {
      const std::string group(grouping.of(item.key));
      if (!group.empty()) item = {group, {}, {}};
      if (bound == nullptr || is_known(item, !group.empty(), down, *bound)) known.push_back(std::move(item));
    }
    std::inplace_merge(known.begin(), known.begin() + merged, known.end(), is_before);
  }
  const auto is_group = [&](const rpc::ScanItem& item) { return !grouping.of(item.key).empty(); };
  const auto is_same = [&](const auto& a, const auto& b) { return a.key == b.key && is_group(a); };
  known.erase(std::unique(known.begin(), known.end(), is_same), known.end());
  if (known.size() > most) {
    // Downwards the range ends before its high end, which is to be behind what has been left.
    if (down) {
      range.high = is_group(known[most]) ? behind_prefix(known[most].key) : known[most].key + '\0';
    } else {
      range.low = known[most].key;
    }
    known.resize(most);
  } else if (bound != nullptr) {
    (down ? range.high : range.low) = *bound;
    if (!known.empty() && is_group(known.back())) pass_group(known.back().key, down, range);
  } else {
    read_all(range);
  }
  items.insert(items.end(), std::move_iterator(known.begin()), std::move_iterator(known.end()));
}

Result<std::uint64_t> count_pages(const std::vector<rpc::ScanReply>& pages, bool down, KeyRange& range) {
  const std::string* bound = nearest_end(pages, down);
  std::uint64_t count = 0;
  const auto add = [&](std::string_view key) {
    if (bound == nullptr || (down ? key >= *bound : key < *bound)) ++count;
  };
  for (const rpc::ScanReply& page : pages) {
    for (const rpc::ScanItem& item : page.items) {
      if (!item.key.empty()) {
        add(item.key);
      } else if (!for_each_packed_key(item.value, add)) {
        return Error{Errc::internal, "a node sent a malformed page of keys"};
      }
    }
  }
  if (bound == nullptr) {
    read_all(range);
  } else {
    (down ? range.high : range.low) = *bound;
  }
  return count;
}

}  // namespace dkv
