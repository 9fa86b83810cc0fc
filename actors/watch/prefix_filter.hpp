// The prefixes that a node asks a primary for. A question carries few, so many are shortened until they fit.
// The primary then sends more than is needed, but never less.
#pragma once

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace dkv {

/// Requires that `prefixes` are sorted, and that none starts with another.
inline bool has_any_prefix(std::string_view key, const std::vector<std::string>& prefixes) {
  const auto after = std::upper_bound(prefixes.begin(), prefixes.end(), key);
  return after != prefixes.begin() && key.starts_with(*std::prev(after));
}

class PrefixFilter {
 public:
  using Prefixes = std::shared_ptr<const std::vector<std::string>>;

  void add(const std::string& prefix);
  /// Undoes one add().
  void remove(const std::string& prefix);
  /// For ChangesRequest::prefixes. Null if all keys are wanted.
  const Prefixes& prefixes();

 private:
  /// Stops when there are too many.
  std::vector<std::string> shortened_to(std::size_t length) const;

  std::map<std::string, std::size_t> counts_;
  Prefixes prefixes_;
  bool is_stale_ = false;
};

}  // namespace dkv
