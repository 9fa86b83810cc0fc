#include "actors/watch/prefix_filter.hpp"

#include <utility>

#include "messages/limits.hpp"
#include "messages/peer/peer.hpp"
#include "messages/scan.hpp"

namespace dkv {

void PrefixFilter::add(const std::string& prefix) {
  if (counts_[prefix]++ == 0) is_stale_ = true;
}

void PrefixFilter::remove(const std::string& prefix) {
  if (--counts_.at(prefix) != 0) return;
  counts_.erase(prefix);
  is_stale_ = true;
}

std::vector<std::string> PrefixFilter::shortened_to(std::size_t length) const {
  std::vector<std::string> found;
  for (auto at = counts_.begin(); at != counts_.end() && found.size() <= peer::kMaxChangesPrefixes;) {
    const std::string behind = behind_prefix(found.emplace_back(at->first.substr(0, length)));
    at = behind.empty() ? counts_.end() : counts_.lower_bound(behind);
  }
  return found;
}

const PrefixFilter::Prefixes& PrefixFilter::prefixes() {
  if (!std::exchange(is_stale_, false)) return prefixes_;
  std::vector<std::string> best;
  // A binary search for the greatest length at which they fit. It tries the full length first.
  for (std::size_t low = 0, high = kMaxKeyBytes, length = high; low < high; length = (low + high + 1) / 2) {
    std::vector<std::string> tried = shortened_to(length);
    if (tried.size() > peer::kMaxChangesPrefixes) {
      high = length - 1;
    } else {
      low = length;
      best = std::move(tried);
    }
  }
  const bool wants_all = best.empty() || best.front().empty();
  prefixes_ = wants_all ? nullptr : std::make_shared<const std::vector<std::string>>(std::move(best));
  return prefixes_;
}

}  // namespace dkv
