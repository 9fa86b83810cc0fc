// Recognizes typing errors in short names.
#pragma once

#include <algorithm>
#include <cstddef>
#include <string_view>
#include <vector>

namespace dkv {

/// Counts insertions, deletions, replacements and swaps of neighbors.
inline std::size_t edit_distance(std::string_view a, std::string_view b) {
  std::vector table(a.size() + 1, std::vector<std::size_t>(b.size() + 1));
  for (std::size_t i = 0; i <= a.size(); ++i) {
    for (std::size_t k = 0; k <= b.size(); ++k) {
      std::size_t& cell = table[i][k];
      cell = i + k;
      if (i == 0 || k == 0) continue;
      const std::size_t replaced = table[i - 1][k - 1] + (a[i - 1] == b[k - 1] ? 0U : 1U);
      cell = std::min({replaced, table[i - 1][k] + 1, table[i][k - 1] + 1});
      if (i > 1 && k > 1 && a[i - 1] == b[k - 2] && a[i - 2] == b[k - 1])
        cell = std::min(cell, table[i - 2][k - 2] + 1);
    }
  }
  return table.back().back();
}

}  // namespace dkv
