// Counts the keys that a command has treated alike, and names the first few.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "gateway/cli/console.hpp"
#include "gateway/cli/data/printable.hpp"

namespace dkv::cli {

struct KeyGroup {
  static constexpr std::size_t kMostExamples = 3;
  std::uint64_t count = 0;
  std::string examples{};  // ": a, b, c, ...", or empty

  void add(std::string_view key) {
    if (++count <= kMostExamples) examples += (count == 1 ? ": " : ", ") + printable(key);
    if (count == kMostExamples + 1) examples += ", ...";
  }
};

inline std::string describe_skipped_leases(const KeyGroup& leased) {
  return "skipped " + std::to_string(leased.count) + " keys that belong to a lease" + leased.examples;
}

/// Prints nothing for an empty group.
inline void warn_of_skipped_leases(const KeyGroup& leased) {
  if (leased.count != 0) warn(describe_skipped_leases(leased));
}

}  // namespace dkv::cli
