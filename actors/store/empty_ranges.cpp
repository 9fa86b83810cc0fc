#include "actors/store/empty_ranges.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include "messages/reserved/keys.hpp"

namespace dkv {

/// Reserved records are written without split(), so no range may include them.
void EmptyRanges::add(std::string low, std::string high) {
  if (low >= high || (low < kReservedEnd && high > kReservedPrefix)) return;
  auto at = ranges_.upper_bound(low);
  if (at != ranges_.begin() && std::prev(at)->second >= low) low = (--at)->first;
  for (; at != ranges_.end() && at->first <= high; at = ranges_.erase(at)) high = std::max(high, at->second);
  if (ranges_.size() == kMaxRanges) ranges_.clear();
  ranges_.emplace(std::move(low), std::move(high));
}

void EmptyRanges::split_range(std::string_view key) {
  auto at = ranges_.upper_bound(key);
  if (at == ranges_.begin() || (--at)->second <= key) return;
  std::string high = std::exchange(at->second, std::string(key));
  if (at->first == key) ranges_.erase(at);
  std::string low = std::string(key) + '\0';
  if (low < high && ranges_.size() < kMaxRanges) ranges_.emplace(std::move(low), std::move(high));
}

EmptyRanges::Scan::Scan(EmptyRanges& known, std::string_view from, bool is_up)
    : known_(known), is_up_(is_up), seek_(from), first_{from} {
  seek_past(from);
}

bool EmptyRanges::Scan::add_removed(std::string_view key) {
  if (first_.key.empty()) first_ = {key, !is_up_};
  last_ = {key, is_up_};
  return ++removed_ % kKeysPerSeek != 0 || !seek_past(key);
}

/// Returns whether a known range lies directly ahead of `from`.
bool EmptyRanges::Scan::seek_past(std::string_view from) {
  auto at = is_up_ ? known_.ranges_.upper_bound(from) : known_.ranges_.lower_bound(from);
  if (at == known_.ranges_.begin()) return false;
  const auto& [low, high] = *--at;
  if (is_up_ ? high <= from : high < from) return false;
  last_ = {is_up_ ? high : low};
  seek_ = last_.key;
  removed_ += kKeysPerSeek;
  return true;
}

void EmptyRanges::Scan::keep_range() {
  found_.emplace_back((is_up_ ? first_ : last_).text(), (is_up_ ? last_ : first_).text());
}

void EmptyRanges::Scan::finish() {
  add_record();
  for (auto& [low, high] : found_) known_.add(std::move(low), std::move(high));
}

}  // namespace dkv
